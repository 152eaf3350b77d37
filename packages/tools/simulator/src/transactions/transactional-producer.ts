/**
 * One instance of a transactional producer. It runs until it is fenced, and the network delays some
 * of its requests past the end of their transaction.
 */
import type { SeededRandom } from '@naru/fakes'
import { isError, kafkaErrors, type Result } from '@naru/model'
import { encodeBatch, type ProducerIdAndEpoch } from '@naru/records'
import type { TopicIdPartition } from '../replication/leader-cache.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { Transaction } from './transaction.ts'
import { type ClientOptions, TransactionClient } from './transaction-client.ts'
import type { TransactionOracle } from './transaction-oracle.ts'

interface ProducerOptions extends ClientOptions {
  readonly partitions: readonly TopicIdPartition[]
  readonly oracle: TransactionOracle
}

type Request<T> = (client: TransactionClient) => Promise<Result<T>>

const retryBackoffMs = 40
const keyCount = 6

export class TransactionalProducer {
  isClosed = false
  /** Makes the producer stop after its next commit. */
  isFinishing = false
  hasFinished = false
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #options: ProducerOptions
  readonly #client: TransactionClient
  readonly #sequences = new Map<TopicIdPartition, number>()
  #producer: ProducerIdAndEpoch = { producerId: -1n, producerEpoch: -1 }
  /** In version 1, only an epoch bump keeps a stray request out of the next transaction. */
  #hasStrayRequest = false

  constructor(cluster: ReplicationCluster, random: SeededRandom, options: ProducerOptions) {
    this.#cluster = cluster
    this.#random = random
    this.#options = options
    this.#client = new TransactionClient(cluster, random, options)
  }

  close(): void {
    this.isClosed = true
    this.#client.close()
  }

  /** Rejects on a violation. */
  async run(): Promise<void> {
    let isUsable = await this.#initialize()
    while (isUsable && !this.isClosed && !this.hasFinished) {
      const hasEnded = await this.#transact()
      if (this.#random.chance(0.4)) await this.#checkStableOffset()
      await this.#sleep(30)
      const needsBump = !hasEnded || (this.#isVersion1 && this.#hasStrayRequest)
      if (needsBump) isUsable = await this.#initialize()
    }
    this.close()
  }

  get #isVersion1(): boolean {
    return this.#options.transactionVersion === 1
  }

  async #initialize(): Promise<boolean> {
    const producer = await this.#retry((client) => client.initProducerId(this.#producer))
    if (isError(producer)) return false
    this.#options.oracle.onInitialized(producer)
    this.#beginEpoch(producer)
    return true
  }

  #beginEpoch({ producerId, producerEpoch }: ProducerIdAndEpoch): void {
    this.#producer = { producerId, producerEpoch }
    this.#sequences.clear()
    this.#hasStrayRequest = false
  }

  /** Returns whether the coordinator acknowledged the end of the transaction. */
  async #transact(): Promise<boolean> {
    const { oracle, partitions } = this.#options
    const random = this.#random
    const producer = this.#producer
    const transaction = oracle.begin()
    let isComplete = true
    for (let writes = 1 + random.below(3); writes > 0 && isComplete; writes--) {
      isComplete = await (random.chance(0.25)
        ? this.#commitOffset(transaction)
        : this.#produce(transaction, random.pick(partitions)))
    }
    if (random.chance(0.03)) await this.#sleep(1_500)
    const isCommit = isComplete && (this.isFinishing || random.chance(0.7))
    if (isCommit) transaction.commitRequest = oracle.isFenced(producer) ? 'fenced' : 'valid'
    const end = (client: TransactionClient) => client.endTransaction(producer, isCommit)
    if (random.chance(0.1)) this.#sendLate(end)
    const next = await this.#retry(end)
    if (isError(next)) return false
    transaction.observe(isCommit, 'EndTxn')
    transaction.isCommitAcknowledged = isCommit
    this.hasFinished = this.isFinishing && isCommit
    if (!this.#isVersion1) this.#beginEpoch(next)
    return true
  }

  async #produce(transaction: Transaction, name: TopicIdPartition): Promise<boolean> {
    const producer = this.#producer
    const records = Array.from({ length: 1 + this.#random.below(2) }, () => ({
      key: Buffer.from(`k${this.#random.below(keyCount)}`),
      value: Buffer.from(String(transaction.id)),
      headers: [],
      timestamp: BigInt(this.#cluster.clock.now()),
    }))
    const baseSequence = this.#sequences.get(name) ?? 0
    this.#sequences.set(name, baseSequence + records.length)
    const batch = encodeBatch(records, { ...producer, baseSequence, isTransactional: true })
    const offset = await this.#write(
      (client) => client.addPartition(producer, name),
      (client) => client.produce(name, batch),
    )
    if (!isError(offset)) this.#options.oracle.modelOf(name).checkAcknowledged(transaction, offset)
    return !isError(offset)
  }

  async #commitOffset({ id }: Transaction): Promise<boolean> {
    const producer = this.#producer
    const result = await this.#write(
      (client) => client.addOffsets(producer),
      (client) => client.commitOffset(id, producer),
    )
    if (this.#random.chance(0.2)) {
      const plain = this.#options.oracle.begin()
      plain.commitRequest = 'valid'
      plain.isCommitAcknowledged = !isError(await this.#client.commitOffset(plain.id))
    }
    return !isError(result)
  }

  async #checkStableOffset(): Promise<void> {
    const check = this.#options.oracle.expectStableOffset()
    const response = await this.#client.fetchStableOffset()
    if (!isError(response))
      check(response.groups[0]?.topics[0]?.partitions[0]?.committedOffset ?? -1n)
  }

  async #write<T>(add: Request<unknown>, write: Request<T>): Promise<Result<T>> {
    const added = this.#isVersion1 ? await this.#retry(add) : undefined
    if (isError(added)) return added
    if (this.isFinishing || this.#random.chance(0.92)) return this.#retry(write)
    this.#sendLate(write)
    return kafkaErrors.REQUEST_TIMED_OUT
  }

  #sendLate(request: Request<unknown>): void {
    const { clock } = this.#cluster
    const client = new TransactionClient(this.#cluster, this.#random, this.#options)
    this.#hasStrayRequest = true
    clock.setTimer(this.#random.below(this.#random.pick([10, 400])), () => void request(client))
    clock.setTimer(1_500, () => client.close())
  }

  async #retry<T>(request: Request<T>): Promise<Result<T>> {
    for (let attempt = 1; ; attempt++) {
      const result = await request(this.#client)
      if (!isError(result)) return result
      this.#hasStrayRequest ||= !isError(result, kafkaErrors.CONCURRENT_TRANSACTIONS)
      if (!result.retriable || this.isClosed) return result
      await this.#cluster.clock.sleep(retryBackoffMs * Math.min(attempt, 5))
    }
  }

  #sleep(maxMs: number): Promise<void> {
    return this.#cluster.clock.sleep(this.#random.below(maxMs))
  }
}
