/** Breaks each fencing of a broker down into steps. */
import { pluralize } from '@naru/base'
import { formatPartition } from '@naru/client'
import { failoverTimeline, findEvent } from '@naru/monitoring'
import type { Failover, FailoverStep } from '../api-types.ts'
import type { BrokerExit } from '../context.ts'
import type { TimedEvent } from './tracks.ts'

type Fencing = TimedEvent & { readonly type: 'brokerFenced' }
type Step = [label: string, detail: string, elapsedMs: number | undefined]

const maxFailovers = 50
/** An earlier change of the controller is unrelated to the fencing. */
const maxElectionAgeMs = 30_000
/** The launcher may notice an exit after the controller has. */
const maxExitDelayMs = 1000

/** Derives the failovers from the events, newest first. */
export function failoversOf(
  events: readonly TimedEvent[],
  exits: readonly BrokerExit[],
): Failover[] {
  const fencings = events.filter((event): event is Fencing => event.type === 'brokerFenced')
  return fencings
    .slice(-maxFailovers)
    .map((fencing) => failoverOf(fencing, events, exits))
    .reverse()
}

function failoverOf(
  fencing: Fencing,
  events: readonly TimedEvent[],
  exits: readonly BrokerExit[],
): Failover {
  const { nodeId, index } = fencing
  const before = events.filter((event) => event.index <= index)
  const { kind, startMs, wasController } = startOf(fencing, before, exits)
  const during = before.filter(({ timestampMs }) => timestampMs >= startMs)
  const elections = during.flatMap((event) =>
    event.type === 'leaderElected' && event.previousLeaderId === nodeId ? [event] : [],
  )
  const moved = elections.filter(({ leaderId }) => leaderId !== undefined)
  const times = failoverTimeline(during, {
    atMs: startMs,
    killed: [nodeId],
    topic: moved.at(-1)?.topic ?? '',
    leader: nodeId,
    controller: wasController ? nodeId : -1,
  })
  const leaders = [...new Set(moved.map(({ leaderId }) => leaderId))].sort()
  const failover = stepsOf('failover', [
    ['Process exited', 'Killed or crashed', kind === 'exit' ? 0 : undefined],
    ['Shutdown requested', 'Controlled shutdown', kind === 'shutdown' ? 0 : undefined],
    ['Controller elected', `Broker ${times.controller} leads the quorum`, times.controllerMs],
    [
      'Broker fenced',
      times.fenceReason.replace(/^./, (first) => first.toUpperCase()),
      times.fencedMs,
    ],
    [
      'Leaders elected',
      `${pluralize(moved.length, 'partition')} moved to ${leaders.length === 1 ? `broker ${leaders[0]}` : pluralize(leaders.length, 'broker')}`,
      times.electedMs,
    ],
  ])
  const recovery = recoveryOf(nodeId, during, events.slice(before.length))
  const since = (atMs: number | undefined) => atMs && atMs - startMs
  return {
    id: String(index),
    nodeId,
    kind,
    startMs,
    durationMs: failover.at(-1)?.elapsedMs ?? 0,
    movedLeaders: moved.length,
    offlinePartitions: elections.length - moved.length,
    isRecovered: recovery.inSyncMs !== undefined,
    steps: [
      ...failover,
      ...stepsOf('recovery', [
        ['Registered again', 'The process has restarted', since(recovery.registeredMs)],
        ['Broker unfenced', 'Its metadata is current', since(recovery.unfencedMs)],
        [
          'Back in sync',
          `${pluralize(recovery.replicas, 'replica')} rejoined the ISR`,
          since(recovery.inSyncMs),
        ],
      ]),
    ],
  }
}

function stepsOf(stage: FailoverStep['stage'], steps: readonly Step[]): FailoverStep[] {
  return steps
    .flatMap(([label, detail, elapsedMs]) =>
      elapsedMs === undefined ? [] : [{ stage, label, detail, elapsedMs: Math.round(elapsedMs) }],
    )
    .sort((a, b) => a.elapsedMs - b.elapsedMs)
}

/** The earliest evidence of the failure since the broker was last unfenced. */
function startOf(
  { nodeId, timestampMs: fencedMs }: Fencing,
  before: readonly TimedEvent[],
  exits: readonly BrokerExit[],
) {
  const lastMs = (type: TimedEvent['type']) =>
    before.findLast((event) => event.type === type && 'nodeId' in event && event.nodeId === nodeId)
      ?.timestampMs
  const upMs = lastMs('brokerUnfenced') ?? 0
  const sinceUp = (atMs: number | undefined) =>
    atMs !== undefined && atMs > upMs ? atMs : undefined
  const shutdownMs = sinceUp(lastMs('brokerShuttingDown'))
  const exitMs = sinceUp(
    exits.findLast((exit) => exit.nodeId === nodeId && exit.atMs <= fencedMs + maxExitDelayMs)
      ?.atMs,
  )
  const [previous, latest] = before
    .filter((event) => event.type === 'quorumLeaderElected')
    .slice(-2)
  const wasController =
    previous?.nodeId === nodeId &&
    latest !== undefined &&
    latest.nodeId !== nodeId &&
    latest.timestampMs > Math.max(upMs, fencedMs - maxElectionAgeMs)
  const kind: Failover['kind'] = shutdownMs ? 'shutdown' : exitMs ? 'exit' : 'failure'
  const evidenceMs = shutdownMs ?? exitMs ?? (wasController ? latest.timestampMs : fencedMs)
  return { kind, startMs: Math.min(evidenceMs, fencedMs), wasController }
}

function recoveryOf(nodeId: number, during: readonly TimedEvent[], after: readonly TimedEvent[]) {
  const isOwn = (event: { readonly nodeId: number }) => event.nodeId === nodeId
  const unfenced = findEvent('brokerUnfenced', after, isOwn)
  const registeredMs = findEvent(
    'brokerRegistered',
    after,
    (event) => isOwn(event) && event.index <= (unfenced ?? event).index,
  )?.timestampMs
  const missing = new Map<string, string>()
  for (const event of during)
    if (event.type === 'isrShrunk' && event.leftIds.includes(nodeId))
      missing.set(formatPartition(event), event.topic)
  const replicas = missing.size
  const inSyncMs = after.find((event) => {
    if (event.type === 'isrExpanded' && event.joinedIds.includes(nodeId))
      missing.delete(formatPartition(event))
    if (event.type === 'topicDeleted')
      for (const [key, topic] of missing) if (topic === event.topic) missing.delete(key)
    return missing.size === 0 && unfenced !== undefined && event.index >= unfenced.index
  })?.timestampMs
  return { replicas, registeredMs, unfencedMs: unfenced?.timestampMs, inSyncMs }
}
