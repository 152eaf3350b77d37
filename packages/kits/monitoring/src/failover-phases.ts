/** Derives the phases of a failover from cluster events. */
import type { ClusterEvent } from '@naru/client'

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
