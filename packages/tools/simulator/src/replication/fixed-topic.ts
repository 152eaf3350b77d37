import type { SeededRandom } from '@naru/fakes'
import type { ReplicationCluster } from './replication-cluster.ts'

/** The topic of the workloads that need only one, and never delete it. */
export const fixedTopic = { name: 'orders', topicId: 'b3JkZXJzLXRvcGljLWlkAA' } as const

/** Returns whether the topic exists. Until it does, some calls request its creation. */
export function ensureFixedTopic(
  cluster: ReplicationCluster,
  random: SeededRandom,
  partitions: number,
): boolean {
  const { name, topicId } = fixedTopic
  if (cluster.committedMetadata.image.topicsById.has(topicId)) return true
  const topic = { name, partitions, replicationFactor: 3, assignments: [], configs: [] }
  if (random.chance(0.5))
    cluster.submit({ type: 'createTopic', topic, topicId, validateOnly: false }, random)
  return false
}
