import type { SeededRandom } from '@naru/fakes'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { fixedTopic } from './fixed-topic.ts'
import type { ReplicationCluster } from './replication-cluster.ts'

const maxOutageMs = 60_000

/**
 * Keeps one of the topic's two replicas down, and swaps them after the other has led alone for a
 * while. Each swap causes an unclean election, and the two logs diverge further.
 */
export class AlternatingOutages {
  /** Node 1 may be the only voter. */
  readonly replicas = [2, 3]
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  #down: ClusterNode | undefined
  #swapAtMs: number | undefined

  constructor(cluster: ReplicationCluster, random: SeededRandom) {
    this.#cluster = cluster
    this.#random = random
  }

  step(): void {
    const cluster = this.#cluster
    const { topicsById } = cluster.committedMetadata.image
    const isr = topicsById.get(fixedTopic.topicId)?.partitions[0]?.isr ?? []
    if (isr.length === 0 || isr.includes(this.#down?.id ?? -1)) return
    const nowMs = cluster.clock.monotonic()
    this.#swapAtMs ??= nowMs + this.#random.below(this.#down === undefined ? 300 : 1_200)
    if (nowMs < this.#swapAtMs) return
    const nodeId = this.#random.pick(isr)
    this.end()
    this.#swapAtMs = undefined
    this.#down = cluster.nodes.find(({ id }) => id === nodeId) as ClusterNode
    cluster.keepDown(this.#down, maxOutageMs)
  }

  end(): void {
    if (this.#down === undefined) return
    this.#cluster.keepDown(this.#down, 0)
    this.#cluster.start(this.#down)
    this.#down = undefined
  }
}
