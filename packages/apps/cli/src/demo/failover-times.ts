/**
 * Derives the duration of each failover phase from cluster events and producer acknowledgements.
 */
import type { ClusterEvent } from '@naru/client'
import type { Acknowledgement } from './numbered-load.ts'

export interface Stall {
  /** Time of the acknowledgement that ended the stall. */
  readonly endMs: number
  readonly durationMs: number
}

/**
 * Returns the longest write stall around a kill at `atMs`. Undefined until a record sent after the
 * kill is acknowledged, which proves that a live broker accepted it.
 */
export function stallAfter(
  atMs: number,
  acknowledged: readonly Acknowledgement[],
): Stall | undefined {
  const last = acknowledged.findIndex(({ sentMs }) => sentMs > atMs)
  if (last < 0) return undefined
  const before = acknowledged.findLastIndex((ack, index) => index < last && ack.atMs <= atMs)
  return longestStall(acknowledged.slice(Math.max(0, before), last + 1))
}

/** Returns the longest gap between consecutive acknowledgements. */
export function longestStall(acknowledged: readonly Acknowledgement[]): Stall {
  let stall: Stall = { endMs: 0, durationMs: 0 }
  for (const [index, { atMs: endMs }] of acknowledged.entries()) {
    const durationMs = endMs - (acknowledged[index - 1]?.atMs ?? endMs)
    if (durationMs > stall.durationMs || index === 0) stall = { endMs, durationMs }
  }
  return stall
}

/** Returns the durations of stalls above `thresholdMs`. The last may be ongoing at `endMs`. */
export function stallsUntil(
  endMs: number,
  acknowledged: readonly Acknowledgement[],
  thresholdMs: number,
): number[] {
  const times = [...acknowledged.map(({ atMs }) => atMs), endMs]
  return times
    .slice(1)
    .map((atMs, index) => atMs - (times[index] as number))
    .filter((durationMs) => durationMs > thresholdMs)
}

type EventOf<T extends ClusterEvent['type']> = ClusterEvent & { readonly type: T }

/** Returns the first event of the given type that matches `predicate`. */
export function findEvent<T extends ClusterEvent['type']>(
  type: T,
  events: readonly ClusterEvent[],
  predicate: (event: EventOf<T>) => boolean = () => true,
): EventOf<T> | undefined {
  return events.find(
    (event): event is EventOf<T> => event.type === type && predicate(event as EventOf<T>),
  )
}

/** Returns the time at which all brokers were unfenced and the partition's ISR was full. */
export function recoveryTime(
  events: readonly ClusterEvent[],
  { nodeIds, topic, replicas }: { nodeIds: readonly number[]; topic: string; replicas: number },
): number | undefined {
  const missing = new Set(nodeIds)
  let inSync = replicas
  for (const event of events) {
    if (event.type === 'brokerUnfenced') missing.delete(event.nodeId)
    const isIsr = event.type === 'isrShrunk' || event.type === 'isrExpanded'
    if (isIsr && event.topic === topic) inSync = event.isrIds.length
    if (missing.size === 0 && inSync === replicas) return event.timestampMs
  }
  return undefined
}

interface KillContext {
  readonly atMs: number
  readonly killed: readonly number[]
  readonly topic: string
  /** The partition leader and the quorum leader at the time of the kill. */
  readonly leader: number
  readonly controller: number
}

/** Extracts the fencing and leader elections that followed a kill. */
export function failoverTimeline(events: readonly ClusterEvent[], kill: KillContext) {
  const { atMs, killed, leader, controller, topic } = kill
  const fenced = findEvent('brokerFenced', events, ({ nodeId }) => nodeId === killed[0])
  const elected = killed.includes(leader)
    ? findEvent('leaderElected', events, (event) => event.topic === topic && hasLeader(event))
    : undefined
  // The killed controller may have been elected just before the kill, so ignore its election. After
  // a full outage any broker may win.
  const isSuccessor = ({ nodeId }: { readonly nodeId: number }) =>
    killed.length > 1 || nodeId !== controller
  const quorum = killed.includes(controller)
    ? findEvent('quorumLeaderElected', events, isSuccessor)
    : undefined
  // Docker may record a container's exit after the cluster has detected it.
  const elapsed = ({ timestampMs = atMs }: ClusterEvent) => Math.max(0, timestampMs - atMs)
  return {
    controller: quorum?.nodeId,
    controllerMs: quorum && elapsed(quorum),
    fencedMs: fenced && elapsed(fenced),
    fenceReason: fenced?.cause ?? '',
    electedMs: elected && elapsed(elected),
    leader: elected?.leaderId ?? leader,
  }
}

function hasLeader({ leaderId }: { readonly leaderId?: number }): boolean {
  return leaderId !== undefined
}
