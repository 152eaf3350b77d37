import type { Failover, FailoverStep } from '../../../src/api-types.ts'
import { Card, Empty } from '../../components/layout.tsx'
import { Badge, State } from '../../components/status.tsx'
import { formatMs, formatTime, plural } from '../../lib/format.ts'
import { setParams } from '../../lib/router.ts'
import { durationText } from './duration.ts'

const causes = { exit: 'exited', shutdown: 'stopped as planned', failure: 'failed' } as const

interface BreakdownProps {
  failovers: readonly Failover[]
  selected: Failover | undefined
  canKill: boolean
}

export function Breakdown({ failovers, selected, canKill }: BreakdownProps) {
  if (selected === undefined) {
    return (
      <div class="card">
        <Empty icon="timeline" title="No failovers in the last 24 hours">
          <p>
            {canKill
              ? 'Kill a broker above, and watch the others take over.'
              : 'When a broker fails or stops, the steps are shown here.'}
          </p>
        </Empty>
      </div>
    )
  }
  const { nodeId, kind, durationMs, steps, offlinePartitions } = selected
  const duration = durationText(selected)
  const isPlanned = kind === 'shutdown'
  const outcome = isPlanned ? '' : `: failover ${duration ? `in ${duration}` : 'on detection'}`
  const stage = (name: FailoverStep['stage']) => steps.filter((step) => step.stage === name)
  return (
    <div class="columns with-aside">
      <Card
        title={`Broker ${nodeId} ${causes[kind]}${outcome}`}
        actions={
          <>
            {offlinePartitions > 0 && (
              <Badge tone="bad">{plural(offlinePartitions, 'partition')} went offline</Badge>
            )}
            <State value={isPlanned ? restartOf(selected) : recoveryOf(selected)} />
          </>
        }
      >
        <Waterfall
          title={isPlanned ? 'Handover' : 'Failover'}
          steps={stage('failover')}
          startMs={0}
        />
        <Waterfall
          title={isPlanned ? 'Restart' : 'Recovery'}
          steps={stage('recovery')}
          startMs={durationMs}
        />
        {kind === 'failure' && (
          <p class="footnote">
            Times count from the detection. The cluster cannot know when the broker stopped
            responding.
          </p>
        )}
      </Card>
      <Card title="Failovers and stops">
        <div class="choices">
          {failovers.map((failover) => (
            <button
              key={failover.id}
              type="button"
              aria-pressed={failover === selected}
              onClick={() => setParams({ failover: failover.id })}
            >
              <span>
                Broker {failover.nodeId} {causes[failover.kind]}
                <small>{`${formatTime(failover.startMs)} · ${plural(failover.movedLeaders, 'leader')} moved`}</small>
              </span>
              <strong>{durationText(failover)}</strong>
            </button>
          ))}
        </div>
      </Card>
    </div>
  )
}

function recoveryOf({ isRecovered, isInterrupted }: Failover): string {
  if (isInterrupted) return 'failed again'
  return isRecovered ? 'recovered' : 'recovering'
}

function restartOf({ isRecovered, isInterrupted, steps }: Failover): string {
  if (isRecovered || isInterrupted) return 'restarted'
  return steps.some(({ stage }) => stage === 'recovery') ? 'starting' : 'stopped'
}

/** Each bar is the wait for its step. A stage has its own scale. */
function Waterfall({
  title,
  steps,
  startMs,
}: {
  title: string
  steps: readonly FailoverStep[]
  startMs: number
}) {
  if (steps.length === 0) return null
  const totalMs = Math.max(1, (steps.at(-1)?.elapsedMs ?? 0) - startMs)
  return (
    <div class={`waterfall ${title.toLowerCase()}`}>
      <h3>{title}</h3>
      <ol>
        {steps.map(({ label, detail, elapsedMs }, index) => {
          const previousMs = steps[index - 1]?.elapsedMs ?? startMs
          const style = {
            left: `min(${((previousMs - startMs) / totalMs) * 100}%, 100% - 3px)`,
            width: `${((elapsedMs - previousMs) / totalMs) * 100}%`,
          }
          return (
            <li key={label}>
              <strong>{formatMs(elapsedMs)}</strong>
              <span>
                {label} <small>{detail}</small>
              </span>
              <div aria-hidden="true">
                <i style={style} />
              </div>
              <small>{elapsedMs > previousMs && `+${formatMs(elapsedMs - previousMs)}`}</small>
            </li>
          )
        })}
      </ol>
    </div>
  )
}
