import type { NodeId } from '@naru/model'

/**
 * Places replicas round-robin: partition p starts at broker p, which spreads leaders evenly.
 * `start` offsets this per topic. Brokers are ordered so that racks alternate.
 */
export function placeReplicas(
  brokers: readonly { nodeId: NodeId; rack: string | null }[],
  options: { firstPartition: number; count: number; replicationFactor: number; start: number },
): NodeId[][] {
  const ring = alternateRacks(brokers)
  const assignments: NodeId[][] = []
  for (let i = 0; i < options.count; i++) {
    const from = options.start + options.firstPartition + i
    const replicas: NodeId[] = []
    for (let r = 0; r < options.replicationFactor; r++) {
      replicas.push(ring[(from + r) % ring.length] as NodeId)
    }
    assignments.push(replicas)
  }
  return assignments
}

function alternateRacks(brokers: readonly { nodeId: NodeId; rack: string | null }[]): NodeId[] {
  const racks = new Map<string, NodeId[]>()
  for (const { nodeId, rack } of [...brokers].sort((a, b) => a.nodeId - b.nodeId)) {
    const members = racks.get(rack ?? '') ?? []
    members.push(nodeId)
    racks.set(rack ?? '', members)
  }
  const ring: NodeId[] = []
  const columns = [...racks.values()]
  for (let i = 0; ring.length < brokers.length; i++) {
    for (const column of columns) {
      const nodeId = column[i]
      if (nodeId !== undefined) ring.push(nodeId)
    }
  }
  return ring
}
