import { useState } from 'preact/hooks'
import type { Failover, Timeline } from '../../../src/api-types.ts'
import { Card, Empty, Page } from '../../components/layout.tsx'
import { RangeChoice } from '../../components/range-choice.tsx'
import { Loaded, Notice } from '../../components/status.tsx'
import { mutate } from '../../lib/query.ts'
import { setParams, useParam } from '../../lib/router.ts'
import { Breakdown } from './breakdown.tsx'
import { EventTable } from './event-table.tsx'
import { type BrokerAction, type Span, Tracks } from './tracks.tsx'
import { useTimeline } from './use-timeline.ts'

const minute = 60_000
const ranges: Readonly<Record<string, number>> = {
  '1m': minute,
  '15m': 15 * minute,
  '1h': 60 * minute,
  '24h': 1440 * minute,
}
const choices = ['auto', 'failover', ...Object.keys(ranges)]

export function FailoverTimeline() {
  const query = useTimeline()
  const range = useParam('range', 'auto')
  const selectedId = useParam('failover')
  const [failure, setFailure] = useState('')
  const act: BrokerAction = (nodeId, action) => {
    setFailure('')
    setParams({ failover: '' })
    mutate('POST', `/brokers/${nodeId}/${action}`).catch(({ message }: Error) =>
      setFailure(message),
    )
  }
  return (
    <Page
      title="Failover timeline"
      description="Leaders, in-sync replicas and the controller over time, from the metadata log."
      actions={query.data !== 'unavailable' && <RangeChoice ranges={choices} current={range} />}
    >
      {failure && <Notice>{failure}</Notice>}
      <Loaded query={query}>
        {(timeline) => {
          if (timeline === 'unavailable') return <Unavailable />
          const selected =
            timeline.failovers.find(({ id }) => id === selectedId) ?? timeline.failovers[0]
          return (
            <>
              <Tracks
                timeline={timeline}
                span={spanOf(range, timeline, selected)}
                selected={selected}
                onAction={act}
              />
              <Breakdown
                failovers={timeline.failovers}
                selected={selected}
                canKill={timeline.running !== undefined}
              />
              <Card title="Events">
                <EventTable events={timeline.events} />
              </Card>
            </>
          )
        }}
      </Loaded>
    </Page>
  )
}

function Unavailable() {
  return (
    <div class="card">
      <Empty icon="timeline" title="The timeline is unavailable for this cluster">
        <p>
          Apache Kafka keeps no record of its failovers. With Naru, the brokers need a gRPC
          listener.
        </p>
      </Empty>
    </div>
  )
}

/** `auto` fits the failovers of the last 15 minutes, and `failover` the selected one. */
function spanOf(
  range: string,
  { nowMs, failovers }: Timeline,
  selected: Failover | undefined,
): Span {
  if (range === 'failover' && selected !== undefined) {
    const lengthMs = Math.max(100, selected.steps.at(-1)?.elapsedMs ?? 0)
    return { fromMs: selected.startMs - lengthMs / 5, toMs: selected.startMs + lengthMs * 1.2 }
  }
  const oldest = failovers.findLast(({ startMs }) => startMs > nowMs - 15 * minute)
  const fittedMs = Math.max(minute / 2, (nowMs - (oldest?.startMs ?? nowMs)) * 1.2)
  return { fromMs: nowMs - (ranges[range] ?? fittedMs), toMs: nowMs }
}
