/** Distinguishes planned stops from failures, by what brokers have reported to the controller. */
import type { ClusterEvent } from '@naru/client'
import { cleanRestartCause } from '@naru/model'

const plannedCauses = ['controlledShutdown', 'stopped', cleanRestartCause]

/**
 * The events of planned stops. The fencing that ends a controlled shutdown is one whatever its
 * cause, because the controller may be gone before the broker's last message arrives.
 */
export function plannedEvents(events: readonly ClusterEvent[]): Set<ClusterEvent> {
  const stopping = new Set<number>()
  const plannedIndexes = new Set<bigint>()
  for (const event of events) {
    if (event.type === 'brokerShuttingDown') stopping.add(event.nodeId)
    if (event.type === 'brokerUnfenced') stopping.delete(event.nodeId)
    if (event.type === 'brokerFenced' && stopping.delete(event.nodeId))
      plannedIndexes.add(event.index)
  }
  return new Set(
    events.filter(
      ({ type, index, cause }) =>
        type === 'brokerShuttingDown' || plannedIndexes.has(index) || plannedCauses.includes(cause),
    ),
  )
}
