import type { BrokerTrack, Failover, Timeline } from '../../../src/api-types.ts'
import { Button } from '../../components/controls.tsx'
import { State } from '../../components/status.tsx'
import { formatCount, formatTime, formatTimestamp, localIso } from '../../lib/format.ts'
import { setParams } from '../../lib/router.ts'
import { durationText } from './duration.ts'

export interface Span {
  readonly fromMs: number
  readonly toMs: number
}

export type BrokerAction = (nodeId: number, action: 'kill' | 'restart') => void

interface TracksProps {
  timeline: Timeline
  span: Span
  selected: Failover | undefined
  onAction: BrokerAction
}

const ticks = [0.1, 0.3, 0.5, 0.7, 0.9]
const legend = {
  active: 'Active',
  demoted: 'Demoted',
  starting: 'Starting or stopping',
  stopped: 'Stopped as planned',
  down: 'Down',
  controller: 'Controller',
  leaders: 'Partitions led',
  'in-sync': 'Replicas in sync',
}

function percentOf(atMs: number, { fromMs, toMs }: Span): number {
  return Math.max(0, Math.min(100, ((atMs - fromMs) / (toMs - fromMs)) * 100))
}

/** Positions each entry from its own time to that of the next, and drops the invisible ones. */
function intervals<Entry extends { readonly atMs: number }>(entries: readonly Entry[], span: Span) {
  return entries.flatMap((entry, index) => {
    const [left, right] = [
      percentOf(entry.atMs, span),
      percentOf(entries[index + 1]?.atMs ?? Infinity, span),
    ]
    return right > left
      ? [{ ...entry, left, right, style: { left: `${left}%`, width: `${right - left}%` } }]
      : []
  })
}

export function Tracks(props: TracksProps) {
  const { timeline, span } = props
  const lengthMs = span.toMs - span.fromMs
  const timeAt = (ms: number) =>
    lengthMs < 10_000 ? localIso(Math.round(ms)).slice(11) : formatTime(ms)
  return (
    <section class="card tracks" aria-label="Brokers over time">
      {timeline.tracks.map((track) => (
        <Track key={track.nodeId} track={track} {...props} />
      ))}
      <ControllerTrack {...props} />
      <div class="axis">
        {ticks.map((fraction) => (
          <span key={fraction}>{timeAt(span.fromMs + fraction * lengthMs)}</span>
        ))}
      </div>
      <ul class="legend">
        {Object.entries(legend).map(([name, label]) => (
          <li key={name}>
            <i class={name} /> {label}
          </li>
        ))}
      </ul>
    </section>
  )
}

/** The terms of the quorum leaders that have no track, as a dedicated controller is no broker. */
function ControllerTrack({ timeline: { controllers, tracks }, span }: TracksProps) {
  const terms = intervals(controllers, span).filter(
    ({ nodeId }) => nodeId >= 0 && !tracks.some((track) => track.nodeId === nodeId),
  )
  if (terms.length === 0) return null
  return (
    <div class="track">
      <div class="track-label">
        <h2>Controller</h2>
        <small>{`node ${terms.at(-1)?.nodeId}`}</small>
      </div>
      <div class="track-plot terms">
        {terms.map(({ atMs, nodeId, style }) => (
          <div
            key={atMs}
            class="term controller"
            style={style}
            title={`Node ${nodeId} leads the metadata quorum`}
          />
        ))}
      </div>
    </div>
  )
}

function Track({
  track,
  timeline,
  span,
  selected,
  onAction,
}: TracksProps & { track: BrokerTrack }) {
  const { nodeId, phases, counts } = track
  const { leaders = 0, inSync = 0 } = counts.at(-1) ?? {}
  const isRunning = timeline.running?.includes(nodeId)
  const failovers = timeline.failovers.filter(
    (failover) =>
      failover.nodeId === nodeId &&
      failover.startMs >= span.fromMs &&
      failover.startMs <= span.toMs,
  )
  return (
    <div class="track">
      <div class="track-label">
        <h2>Broker {nodeId}</h2>
        <State value={phases.at(-1)?.phase ?? 'down'} />
        <small>{`leads ${formatCount(leaders)} · ${formatCount(inSync)} in sync`}</small>
        {isRunning !== undefined && (
          <Button
            label={isRunning ? 'Kill' : 'Restart'}
            description={`${isRunning ? 'Kill' : 'Restart'} broker ${nodeId}`}
            icon={isRunning ? 'bolt' : 'restart'}
            variant={isRunning ? 'small danger' : 'small primary'}
            onClick={() => onAction(nodeId, isRunning ? 'kill' : 'restart')}
          />
        )}
      </div>
      <div class="track-plot">
        <Counts track={track} timeline={timeline} span={span} />
        {intervals(phases, span).map(({ atMs, phase, style }) => (
          <div
            key={atMs}
            class={`phase ${phase}`}
            style={style}
            title={atMs === 0 ? phase : `${phase} since ${formatTimestamp(atMs)}`}
          />
        ))}
        {intervals(timeline.controllers, span)
          .filter((term) => term.nodeId === nodeId)
          .map(({ atMs, style }) => (
            <div
              key={atMs}
              class="term controller"
              style={style}
              title="Leads the metadata quorum"
            />
          ))}
        {failovers.map((failover) => (
          <Marker
            key={failover.id}
            failover={failover}
            span={span}
            isSelected={failover.id === selected?.id}
          />
        ))}
      </div>
    </div>
  )
}

function Marker({
  failover,
  span,
  isSelected,
}: {
  failover: Failover
  span: Span
  isSelected: boolean
}) {
  const left = percentOf(failover.startMs, span)
  const isPlanned = failover.kind === 'shutdown'
  return (
    <button
      type="button"
      class={`marker ${isPlanned ? 'planned' : ''} ${left > 88 ? 'flipped' : ''}`}
      style={{ left: `${left}%` }}
      aria-pressed={isSelected}
      title={`${isPlanned ? 'Planned stop' : 'Failover'} at ${formatTimestamp(failover.startMs)}`}
      onClick={() => setParams({ failover: failover.id })}
    >
      {isPlanned ? 'Stop' : (durationText(failover) ?? 'Failed')}
    </button>
  )
}

/** All brokers share one scale, so that a leader that leaves one row visibly enters another. */
function Counts({ track, timeline, span }: { track: BrokerTrack; timeline: Timeline; span: Span }) {
  const highest = timeline.tracks
    .flatMap(({ counts }) => intervals(counts, span))
    .reduce((most, { inSync }) => Math.max(most, inSync), 1)
  const outline = (name: 'leaders' | 'inSync') => {
    const steps = intervals(track.counts, span).map(
      (count) => `V${100 - (count[name] / highest) * 100}H${count.right}`,
    )
    return `M0 100${steps.join('')}V100z`
  }
  return (
    <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
      <path class="in-sync" d={outline('inSync')} />
      <path class="leaders" d={outline('leaders')} />
    </svg>
  )
}
