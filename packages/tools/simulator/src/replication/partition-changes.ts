/** Administrative changes that the workloads of coordinators make to any partition. */
import type { SeededRandom } from '@naru/fakes'
import { isInternalTopic } from '@naru/model'
import type { ReplicationCluster } from './replication-cluster.ts'
import { randomPartition, randomReplicas } from './replication-faults.ts'

/** Gives most internal topics small segments and short-lived tombstones, for compaction. */
export class InternalSegments {
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #shrunkTopics = new Set<string>()

  constructor(cluster: ReplicationCluster, random: SeededRandom) {
    this.#cluster = cluster
    this.#random = random
  }

  shrink(): void {
    for (const topic of this.#cluster.committedMetadata.image.topics.keys()) {
      if (!isInternalTopic(topic) || this.#shrunkTopics.has(topic)) continue
      this.#shrunkTopics.add(topic)
      if (this.#random.chance(0.3)) continue
      const changes = [
        { name: 'segment.bytes', operation: 'delete', value: null },
        { name: 'delete.retention.ms', operation: 'set', value: '100' },
      ] as const
      this.#cluster.submit(
        { type: 'alterTopicConfig', topic, changes, validateOnly: false },
        this.#random,
      )
    }
  }
}

/** Reassigns a random partition, and elects its preferred leader. */
export function movePartition(cluster: ReplicationCluster, random: SeededRandom): void {
  const state = randomPartition(cluster, random)
  if (state === undefined) return
  const { topicId, partition } = state
  const moves = [
    { topicId, partition, replicas: randomReplicas(cluster, random, 3), candidates: [] },
  ]
  cluster.submit(
    { type: 'reassignPartitions', allowReplicationFactorChange: true, partitions: moves },
    random,
  )
  cluster.submit(
    { type: 'electLeaders', kind: 'preferred', isManual: true, partitions: moves },
    random,
  )
}
