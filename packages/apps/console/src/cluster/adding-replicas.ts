import { type Client, formatPartition, type TopicView } from '@naru/client'
import type { ClusterState } from '@naru/monitoring'

/**
 * Omits the replicas that a reassignment is still copying, which do not make a partition
 * under-replicated (KIP-352).
 */
export async function withoutAddingReplicas(
  { admin }: Client,
  { cluster, quorum, topics }: ClusterState,
): Promise<readonly TopicView[]> {
  // During an outage, the request could delay the sample, and the cluster is unhealthy anyway.
  const isOutage = 'reason' in quorum || cluster.brokers.some(({ isFenced }) => isFenced)
  const isInSync = topics.every(({ partitions }) =>
    partitions.every(({ isr, replicas }) => isr.length === replicas.length),
  )
  if (isOutage || isInSync) return topics
  const moves = await admin.partitions.reassignments().catch(() => [])
  const originals = new Map(moves.map((move) => [formatPartition(move), move.replicas]))
  return topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((entry) => {
      const { partition, replicas, isr } = entry
      const original = originals.get(formatPartition({ topic: topic.name, partition })) ?? replicas
      return {
        ...entry,
        replicas: replicas.filter((id) => original.includes(id) || isr.includes(id)),
      }
    }),
  }))
}
