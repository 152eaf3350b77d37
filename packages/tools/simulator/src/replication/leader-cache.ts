/** A client's cached, possibly stale leader for one partition. */

import type { SeededRandom } from '@naru/fakes'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { ClientConnection } from './client-connection.ts'
import type { ReplicationCluster } from './replication-cluster.ts'

export interface TopicIdPartition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

export class LeaderCache {
  readonly name: TopicIdPartition
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  #connection: ClientConnection | undefined
  leaderEpoch = -1

  constructor(cluster: ReplicationCluster, random: SeededRandom, name: TopicIdPartition) {
    this.#cluster = cluster
    this.#random = random
    this.name = name
  }

  /** Forces a metadata refresh before the next request. */
  invalidate(): void {
    this.#connection?.close()
    this.#connection = undefined
  }

  /** The connection to the last known leader. */
  get connection(): ClientConnection | undefined {
    if (this.#connection?.isClosed === false) return this.#connection
    const node = this.#lookUp()
    this.#connection = node === undefined ? undefined : new ClientConnection(this.#cluster, node)
    return this.#connection
  }

  /**
   * Guards a request that identifies the topic by name, which the workload reuses. Call it when
   * sending; the result tells whether the response is certain to refer to this topic id.
   */
  watchTopicId(): () => boolean {
    const { topicId } = this.name
    const replicas = this.#cluster.brokerOf(this.#connection?.node.id ?? -1)?.partitions?.all()
    const wasLoaded = [...(replicas ?? [])].some((replica) => replica.topicId === topicId)
    return () => wasLoaded && this.#cluster.committedMetadata.image.topicsById.has(topicId)
  }

  #lookUp(): ClusterNode | undefined {
    const { ready, nodes } = this.#cluster
    if (ready.length === 0) return undefined
    const image = this.#random.pick(ready).runtime?.image
    const state = image?.topicsById.get(this.name.topicId)?.partitions[this.name.partition]
    // Like Kafka's clients, ignores metadata of an earlier leader epoch.
    if (state === undefined || state.leaderEpoch < this.leaderEpoch) return undefined
    this.leaderEpoch = state.leaderEpoch
    return nodes.find(({ id }) => id === state.leader)
  }
}
