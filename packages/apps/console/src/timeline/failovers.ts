/**
 * Turns the cluster's events into the failovers that the timeline page shows. Each fencing of a
 * broker is one failover, with steps such as "Process exited" and "Leaders elected". An event
 * becomes a step only if its recorded cause, or the known time of the failure, ties it to the
 * fencing: an election shortly before may be unrelated. Exit times come from the launcher of a
 * local cluster.
 */
import { pluralize } from '@naru/base'
import { type ClusterEvent, formatPartition } from '@naru/client'
import { cleanRestartCause } from '@naru/model'
import { findEvent } from '@naru/monitoring'
import type { BrokerTrack, Failover, FailoverStep } from '../api-types.ts'
import type { BrokerExit } from '../context.ts'
import { isUserTopic } from '../internal-names.ts'
import type { TimedEvent } from './tracks.ts'

type Fencing = TimedEvent & { readonly type: 'brokerFenced' }
type Step = [label: string, detail: string, elapsedMs: number | undefined]

const maxFailovers = 50
/** The launcher may notice an exit after the controller has. */
const maxExitDelayMs = 1000
/** The causes of a fencing which show that the process had already exited. */
const exitCauses = ['connection lost', 'registerBroker']

/** Derives the failovers and planned stops from the events, newest first. */
export function failoversOf(
  events: readonly TimedEvent[],
  exits: readonly BrokerExit[],
  tracks: readonly BrokerTrack[],
  planned: ReadonlySet<ClusterEvent>,
): Failover[] {
  const fencings = events.filter((event): event is Fencing => event.type === 'brokerFenced')
  return fencings
    .slice(-maxFailovers)
    .flatMap((fencing) => {
      const failover = failoverOf(fencing, events, exits, planned.has(fencing))
      return failover.kind === 'shutdown' && isClusterShutdown(fencing, tracks) ? [] : failover
    })
    .reverse()
}

/**
 * Whether a controlled shutdown ended without an active broker to fail over to, or without a
 * controller to record its end. The fencing then waits for the restart, however late that is.
 */
function isClusterShutdown({ cause, timestampMs }: Fencing, tracks: readonly BrokerTrack[]) {
  const isActive = ({ phases }: BrokerTrack) => {
    const phase = phases.findLast(({ atMs }) => atMs <= timestampMs)?.phase
    return phase === 'active' || phase === 'demoted'
  }
  return cause === 'registerBroker' || cause === cleanRestartCause || !tracks.some(isActive)
}

function failoverOf(
  fencing: Fencing,
  events: readonly TimedEvent[],
  exits: readonly BrokerExit[],
  isPlanned: boolean,
): Failover {
  const { nodeId, index, cause } = fencing
  const before = events.filter((event) => event.index <= index)
  const session = before.slice(
    before.findLastIndex((event) => event.index < index && isBoundary(event, nodeId)) + 1,
  )
  const elections = session.flatMap((event) => {
    const isCaused = event.cause === cause || event.cause === 'controlledShutdown'
    const isHandover = event.type === 'leaderElected' && event.previousLeaderId === nodeId
    // The failure of a follower can raise the epoch without changing the leader.
    return isCaused && isHandover && event.leaderId !== nodeId ? [event] : []
  })
  const moved = elections.filter(
    ({ topic, leaderId }) => leaderId !== undefined && isUserTopic(topic),
  )
  const { kind, atMs } = isPlanned
    ? requestOf(fencing, session)
    : originOf(fencing, before, session, exits)
  const startMs = Math.min(atMs, elections[0]?.timestampMs ?? atMs, fencing.timestampMs)
  const successor = kind === 'failure' ? undefined : successorOf(nodeId, before, startMs)
  const since = (timeMs: number | undefined) => timeMs && timeMs - startMs
  const leaders = [...new Set(moved.map(({ leaderId }) => leaderId))].sort()
  const failover = stepsOf('failover', [
    ['Process exited', 'Killed or crashed', kind === 'exit' ? 0 : undefined],
    ['Shutdown requested', 'Controlled shutdown', kind === 'shutdown' ? 0 : undefined],
    [
      'Controller elected',
      `Broker ${successor?.nodeId} leads the quorum`,
      since(successor?.timestampMs),
    ],
    [
      'Broker fenced',
      cause.replace(/^./, (first) => first.toUpperCase()),
      since(fencing.timestampMs),
    ],
    [
      'Leaders elected',
      `${pluralize(moved.length, 'partition')} moved to ${leaders.length === 1 ? `broker ${leaders[0]}` : pluralize(leaders.length, 'broker')}`,
      since(moved.at(-1)?.timestampMs),
    ],
  ])
  const later = events.slice(events.indexOf(fencing) + 1)
  const next = later.findIndex((event) => event.type === 'brokerFenced' && event.nodeId === nodeId)
  const recovery = recoveryOf(nodeId, before, next < 0 ? later : later.slice(0, next))
  return {
    id: String(index),
    nodeId,
    kind,
    startMs,
    durationMs: failover.at(-1)?.elapsedMs ?? 0,
    movedLeaders: moved.length,
    offlinePartitions: elections.filter(({ leaderId }) => leaderId === undefined).length,
    isRecovered: recovery.inSyncMs !== undefined,
    isInterrupted: recovery.inSyncMs === undefined && next >= 0,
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

/** Whether the event starts or ends a period in which the broker is active. */
function isBoundary(event: TimedEvent, nodeId: number): boolean {
  const isChange = event.type === 'brokerUnfenced' || event.type === 'brokerFenced'
  return isChange && event.nodeId === nodeId
}

/** The start of a planned stop. A broker that has found no controller reports only its end. */
function requestOf({ nodeId, timestampMs }: Fencing, session: readonly TimedEvent[]) {
  const shutdown = findEvent('brokerShuttingDown', session, (event) => event.nodeId === nodeId)
  return { kind: 'shutdown', atMs: shutdown?.timestampMs ?? timestampMs } as const
}

/** The earliest evidence of the failure in `session`, the events since the broker was unfenced. */
function originOf(
  { nodeId, cause, timestampMs: fencedMs }: Fencing,
  before: readonly TimedEvent[],
  session: readonly TimedEvent[],
  exits: readonly BrokerExit[],
): { kind: Failover['kind']; atMs: number } {
  const upMs = before.at(-session.length - 1)?.timestampMs ?? 0
  const latestMs = fencedMs + (exitCauses.includes(cause) ? maxExitDelayMs : 0)
  const exit = exits.findLast(
    (entry) => entry.nodeId === nodeId && entry.atMs > upMs && entry.atMs <= latestMs,
  )
  return exit === undefined
    ? { kind: 'failure', atMs: fencedMs }
    : { kind: 'exit', atMs: exit.atMs }
}

/**
 * The election that replaced the broker, if it was the controller when it failed. This needs the
 * time of the failure, because the events look the same if it was replaced first and failed later.
 */
function successorOf(nodeId: number, before: readonly TimedEvent[], failedMs: number) {
  const elections = before.filter((event) => event.type === 'quorumLeaderElected')
  const last = elections.findLastIndex(({ timestampMs }) => timestampMs < failedMs)
  if (elections[last]?.nodeId !== nodeId) return undefined
  return elections.slice(last + 1).find((election) => election.nodeId !== nodeId)
}

function recoveryOf(nodeId: number, before: readonly TimedEvent[], after: readonly TimedEvent[]) {
  const isOwn = (event: { readonly nodeId: number }) => event.nodeId === nodeId
  const unfenced = findEvent('brokerUnfenced', after, isOwn)
  const registeredMs = findEvent(
    'brokerRegistered',
    after,
    (event) => isOwn(event) && event.index <= (unfenced ?? event).index,
  )?.timestampMs
  const missing = new Map<string, string>()
  const apply = (event: TimedEvent) => {
    if (event.type === 'isrShrunk' && event.leftIds.includes(nodeId))
      missing.set(formatPartition(event), event.topic)
    if (event.type === 'isrExpanded' && event.joinedIds.includes(nodeId))
      missing.delete(formatPartition(event))
    if (event.type === 'reassignmentEnded' && !event.replicaIds.includes(nodeId))
      missing.delete(formatPartition(event))
    if (event.type === 'topicDeleted')
      for (const [key, topic] of missing) if (topic === event.topic) missing.delete(key)
  }
  for (const event of before) apply(event)
  const replicas = [...missing.values()].filter(isUserTopic).length
  const inSyncMs = after.find((event) => {
    apply(event)
    return missing.size === 0 && unfenced !== undefined && event.index >= unfenced.index
  })?.timestampMs
  return { replicas, registeredMs, unfencedMs: unfenced?.timestampMs, inSyncMs }
}
