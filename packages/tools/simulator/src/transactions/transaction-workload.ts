/**
 * Transactions across a plain topic, a compacted topic and a group's offsets. Producers crash and
 * become zombies, while partitions are reassigned and records are deleted.
 */
import type { SeededRandom } from '@naru/fakes'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { InternalSegments, movePartition } from '../replication/partition-changes.ts'
import { deleteRecords } from '../replication/record-deletion.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { Workload } from '../replication/workload.ts'
import { CommittedConsumer } from './committed-consumer.ts'
import { IdleProducer } from './idle-producer.ts'
import { TransactionOracle } from './transaction-oracle.ts'
import { TransactionalProducer } from './transactional-producer.ts'

const plain = {
  topic: fixedTopic.name,
  topicId: fixedTopic.topicId,
  partition: 0,
  isCompacted: false,
}
const compacted = {
  topic: 'balances',
  topicId: 'YmFsYW5jZXMtdG9waWMtAA',
  partition: 0,
  isCompacted: true,
}
const partitions = [plain, compacted]
const compactionConfigs = [
  { name: 'cleanup.policy', value: 'compact' },
  { name: 'delete.retention.ms', value: '100' },
]
/** The first id must commit after the faults. The other is abandoned, and must time out. */
const transactionalIds = ['survivor', 'abandoned'] as const
const idleIds = ['idle0', 'idle1']

export class TransactionWorkload implements Workload {
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #oracle: TransactionOracle
  readonly #consumers: readonly CommittedConsumer[]
  readonly #producers: TransactionalProducer[] = []
  /** The newest instance of each transactional id. */
  readonly #newest = new Map<string, TransactionalProducer>()
  readonly #idleProducers: readonly IdleProducer[]
  readonly #segments: InternalSegments
  readonly #reassigns: boolean
  #violation: unknown
  #isDone = false

  constructor(cluster: ReplicationCluster, { reassigns = true } = {}) {
    this.#reassigns = reassigns
    this.#cluster = cluster
    this.#random = cluster.random.split()
    this.#segments = new InternalSegments(cluster, this.#random)
    this.#oracle = new TransactionOracle(cluster)
    this.#consumers = partitions.map((name) => new CommittedConsumer(cluster, this.#oracle, name))
    this.#idleProducers = idleIds.map((id) => new IdleProducer(cluster, this.#random.split(), id))
  }

  /** Until the internal topics exist, faults would hit no transaction. */
  get isWarmingUp(): boolean {
    return this.#oracle.transactionCount === 0
  }

  step(): void {
    const random = this.#random
    this.check()
    if (!this.#ensureTopics()) return
    for (const consumer of this.#consumers)
      if (this.#isDone || random.chance(0.2)) consumer.poll(random)
    for (const producer of this.#idleProducers) producer.step({ isFinishing: this.#isDone })
    if (this.#isDone) {
      if (!this.#hasCommittedAgain) this.#ensureProducer(transactionalIds[0]).isFinishing = true
      return
    }
    for (const id of transactionalIds) {
      const producer = this.#ensureProducer(id)
      if (random.chance(0.005)) producer.close()
      else if (random.chance(0.015)) this.#startProducer(id)
    }
    const consumer = random.pick(this.#consumers)
    if (random.chance(0.1)) consumer.position = BigInt(random.below(Number(consumer.position) + 1))
    if (this.#reassigns && random.chance(0.03)) movePartition(this.#cluster, random)
    if (this.#cluster.dataOptions.deletesRecords && random.chance(0.02))
      deleteRecords(this.#cluster, random, plain)
    this.#segments.shrink()
  }

  finish(): void {
    this.#isDone = true
    this.#cluster.transport.lossChance = 0
    for (const producer of this.#producers) producer.close()
    for (const consumer of this.#consumers) consumer.position = 0n
  }

  close(): void {
    for (const producer of [...this.#producers, ...this.#idleProducers]) producer.close()
  }

  *problems(): Generator<string> {
    const cluster = this.#cluster
    const states = cluster.committedMetadata.image.topics
      .values()
      .flatMap((topic) => topic.partitions)
    if (states.some((state) => cluster.isOffline(state))) return
    if (!this.#hasCommittedAgain) yield 'no transaction has committed since the faults'
    for (const { transactionalId, isVerified } of this.#idleProducers)
      if (!isVerified) yield `${transactionalId} has not been initialized since the faults`
    for (const { topic, openRecords } of this.#models()) {
      if (openRecords[0]) yield `hanging transaction at ${topic}@${openRecords[0].offset}`
    }
    for (const broker of cluster.brokers) {
      for (const { log, lastStableOffset } of broker.partitions?.all() ?? []) {
        if (lastStableOffset === log.logEndOffset) continue
        yield `${log.name} on broker ${broker.incarnation.node.id} is stable to ${lastStableOffset} of ${log.logEndOffset}`
      }
    }
    for (const { name, position } of this.#consumers) {
      const { endOffset } = this.#oracle.modelOf(name).log
      if (position < endOffset) yield `consumer of ${name.topic} is at ${position} of ${endOffset}`
    }
  }

  /** The models check the committed logs as they read them. */
  check(): void {
    if (this.#violation !== undefined) throw this.#violation
    this.#models()
  }

  get #hasCommittedAgain(): boolean {
    return this.#producers.some(({ hasFinished }) => hasFinished)
  }

  #models() {
    const oracle = this.#oracle
    return partitions.map((name) => oracle.modelOf(name)).concat(oracle.offsetsModel ?? [])
  }

  #ensureProducer(transactionalId: string): TransactionalProducer {
    const producer = this.#newest.get(transactionalId)
    return producer?.isClosed === false ? producer : this.#startProducer(transactionalId)
  }

  #startProducer(transactionalId: string): TransactionalProducer {
    const producer = new TransactionalProducer(this.#cluster, this.#random.split(), {
      transactionalId,
      transactionVersion: this.#random.pick([1, 2] as const),
      transactionTimeoutMs: this.#random.pick([700, 2_000]),
      partitions,
      oracle: this.#oracle,
    })
    this.#producers.push(producer)
    this.#newest.set(transactionalId, producer)
    producer.run().catch((error: unknown) => {
      this.#violation ??= error
    })
    return producer
  }

  #ensureTopics(): boolean {
    const { topics } = this.#cluster.committedMetadata.image
    const missing = partitions.filter(({ topic }) => !topics.has(topic))
    for (const { topic: name, topicId, isCompacted } of missing) {
      const configs = isCompacted ? compactionConfigs : []
      const topic = { name, partitions: 1, replicationFactor: 3, assignments: [], configs }
      this.#cluster.submit(
        { type: 'createTopic', topic, topicId, validateOnly: false },
        this.#random,
      )
    }
    return missing.length === 0
  }
}
