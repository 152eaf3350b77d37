/** A light, steady load: every broker leads a partition, which gets about one batch per second. */
import type { SeededRandom } from '@naru/fakes'
import type { PartitionImage } from '@naru/metadata'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { SimulatedProducer } from '../replication/simulated-producer.ts'
import type { Workload } from '../replication/workload.ts'

const produceIntervalMs = 1_000

export class SteadyWorkload implements Workload {
  /** By partition. */
  readonly producers: SimulatedProducer[] = []
  readonly description: string
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #replicationFactor: number
  readonly #minIsr: number
  readonly #dueMs: number[] = []
  #isDone = false

  constructor(cluster: ReplicationCluster) {
    this.#cluster = cluster
    this.#random = cluster.random.split()
    this.#replicationFactor = this.#random.pick([2, 3, 3, 3])
    this.#minIsr = this.#random.pick([1, 2, 2])
    this.description = `${this.#replicationFactor} replicas, min ISR ${this.#minIsr}`
  }

  get partitions(): readonly PartitionImage[] {
    return (
      this.#cluster.committedMetadata.image.topicsById.get(fixedTopic.topicId)?.partitions ?? []
    )
  }

  get isWarmingUp(): boolean {
    const { producers } = this
    return producers.length === 0 || producers.some(({ acknowledged }) => acknowledged === 0)
  }

  step(): void {
    if (this.#isDone) return
    if (this.partitions.length === 0) this.#createTopic()
    else if (this.producers.length === 0) this.#startProducers()
    const nowMs = this.#cluster.clock.monotonic()
    for (const [partition, producer] of this.producers.entries()) {
      if (nowMs < (this.#dueMs[partition] ?? 0)) continue
      this.#dueMs[partition] = nowMs + this.#random.below(2 * produceIntervalMs)
      producer.produce()
    }
  }

  finish(): void {
    this.#isDone = true
  }

  close(): void {
    for (const producer of this.producers) producer.abandon()
  }

  *problems(): Generator<string> {
    for (const { options, isIdle } of this.producers)
      if (!isIdle) yield `producer ${options.id} has pending batches`
  }

  check(topicId: string, partition: number): void {
    const { oracle, invariants } = this.#cluster
    oracle.check(invariants.committedOf(topicId, partition))
  }

  #createTopic(): void {
    const { brokerNodes, committedMetadata } = this.#cluster
    const ids = brokerNodes.map(({ id }) => id)
    if (ids.some((id) => committedMetadata.image.brokers.get(id)?.isFenced !== false)) return
    const assignments = ids.map((_, partition) => ({
      partition,
      replicas: [...ids, ...ids].slice(partition, partition + this.#replicationFactor),
    }))
    const { name, topicId } = fixedTopic
    const configs = [{ name: 'min.insync.replicas', value: String(this.#minIsr) }]
    const topic = { name, partitions: -1, replicationFactor: -1, assignments, configs }
    this.#cluster.submit({ type: 'createTopic', topic, topicId, validateOnly: false }, this.#random)
  }

  #startProducers(): void {
    // Some or all batches exceed the size of a packet.
    const minPaddingBytes = this.#random.pick([600, 1_500])
    for (const { topicId, partition } of this.partitions) {
      const name = { topic: fixedTopic.name, topicId, partition }
      const options = {
        id: partition + 1,
        acks: -1,
        isIdempotent: true,
        maxInFlight: this.#random.pick([1, 5]),
        minPaddingBytes,
        retryBackoffMs: 500,
      } as const
      this.#cluster.oracle.idempotent.add(options.id)
      this.producers.push(
        new SimulatedProducer(this.#cluster, this.#random.split(), { name, options }),
      )
    }
  }
}
