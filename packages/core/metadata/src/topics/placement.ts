import type { NodeId } from '@naru/model'

interface Broker {
  readonly nodeId: NodeId
  readonly rack: string | null
}

/**
 * Assigns leaders round-robin, from the broker at index `start`. Each partition spans as many racks
 * as it can (KIP-36). The followers shift in each round, so that the partitions of a failed broker
 * move to all the others instead of to one neighbor.
 */
export function placeReplicas(
  brokers: readonly Broker[],
  options: { firstPartition: number; count: number; replicationFactor: number; start: number },
): NodeId[][] {
  const { firstPartition, count, replicationFactor, start } = options
  const ring = alternateRacks(brokers.toSorted((a, b) => a.nodeId - b.nodeId))
  return Array.from({ length: count }, (_, index) => {
    const partition = firstPartition + index
    const round = Math.floor(start / ring.length) + Math.floor(partition / ring.length)
    const [leader, ...others] = rotate(ring, start + partition) as [Broker, ...Broker[]]
    return alternateRacks([leader, ...rotate(others, round)])
      .slice(0, replicationFactor)
      .map(({ nodeId }) => nodeId)
  })
}

/** The first broker of each rack, then the second of each, and so on. Otherwise keeps the order. */
function alternateRacks(brokers: readonly Broker[]): Broker[] {
  const seen = new Map<string | null, number>()
  const tiers: Broker[][] = []
  for (const broker of brokers) {
    const tier = seen.get(broker.rack) ?? 0
    seen.set(broker.rack, tier + 1)
    tiers[tier] ??= []
    tiers[tier].push(broker)
  }
  return tiers.flat()
}

function rotate<T>(items: readonly T[], steps: number): T[] {
  const at = steps % Math.max(items.length, 1)
  return [...items.slice(at), ...items.slice(0, at)]
}
