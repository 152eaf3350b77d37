/** Partition health and reassignment states, shared by filters and tables. */
import { isUnderReplicated, type PartitionView } from '@naru/client'

export const partitionStates = ['offline', 'under-min-isr', 'under-replicated', 'moving'] as const
export type PartitionState = (typeof partitionStates)[number]

/** Returns an empty list for a healthy partition. */
export function statesOf(
  partition: Pick<PartitionView, 'leader' | 'isr' | 'minIsr' | 'replicas' | 'adding' | 'removing'>,
): PartitionState[] {
  const { leader, isr, minIsr, adding, removing } = partition
  const applies: Record<PartitionState, boolean> = {
    offline: leader < 0,
    'under-min-isr': minIsr !== undefined && isr.length < minIsr,
    'under-replicated': isUnderReplicated(partition),
    moving: adding.length + removing.length > 0,
  }
  return partitionStates.filter((state) => applies[state])
}

/**
 * `elr` lists the eligible leader replicas, which have left the ISR but have all committed records.
 * Those in `lastKnownElr` were eligible, but may have lost records since (KIP-966).
 */
export function roleOf(
  { leader, isr, elr, lastKnownElr }: PartitionView,
  nodeId: number,
): 'leader' | 'in-sync' | 'eligible' | 'last-known-eligible' | 'out-of-sync' {
  if (nodeId === leader) return 'leader'
  if (isr.includes(nodeId)) return 'in-sync'
  if (elr?.includes(nodeId) === true) return 'eligible'
  return lastKnownElr?.includes(nodeId) === true ? 'last-known-eligible' : 'out-of-sync'
}
