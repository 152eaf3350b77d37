import { SerialQueue } from '@naru/async'
import { assert } from '@naru/base'
import {
  type Client,
  type ConsumerGroupMetadata,
  formatPartition,
  type Producer,
  type ProducerRecord,
  type RecordMetadata,
  type TopicPartition,
  type Transaction,
} from '@naru/client'
import { type LogOffset, withoutActiveSpan } from '@naru/client/internal'
import { checkPartition } from '../errors.ts'
import type {
  OutputRecord,
  ProposedRecord,
  RecordCollector,
  TaskOffset,
} from '../processor/ports.ts'
import type { StreamsConfig } from './config.ts'
import type { Deployment } from './deployment.ts'
import { StaleLimitsError } from './failures.ts'
import type { TaskConsumer } from './task-consumer.ts'
import { asRejection, sizeOf, type TopicLimits } from './topic-limits.ts'

const maxCollectedBytes = 256 << 10

/** Sends the output of all tasks in bulk, and commits it with their offsets. */
export class StreamsProducer implements RecordCollector {
  readonly isTransactional: boolean
  readonly #bufferMemory: number
  readonly #client: Client
  readonly #consumer: TaskConsumer
  readonly #producer: Producer
  readonly #limits: TopicLimits
  readonly #outputCounts: Deployment['outputCounts']
  readonly #lookup: { readonly create: boolean }
  readonly #endOffsets = new Map<string, LogOffset>()
  #collected: OutputRecord[] = []
  #collectedBytes = 0
  #transaction: Transaction | undefined
  readonly #drains = new SerialQueue({ stopsOnFailure: true })
  #sends: Promise<void>[] = []
  #failure: unknown
  /** The records of the sends that failed. */
  readonly #undelivered: OutputRecord[][] = []

  constructor(
    client: Client,
    consumer: TaskConsumer,
    config: StreamsConfig,
    processId: string,
    { plan, limits, outputCounts }: Deployment,
  ) {
    this.isTransactional = config.processingGuarantee === 'exactly_once'
    this.#client = client
    this.#consumer = consumer
    this.#limits = limits
    this.#outputCounts = outputCounts
    const stores = plan.subtopologies.flatMap(({ stores }) => stores)
    const changelogs = new Set(stores.map(({ topic }) => topic))
    this.#lookup = { create: config.producer?.allowAutoTopicCreation ?? true }
    this.#bufferMemory = config.producer?.bufferMemory ?? 4 << 20
    this.#producer = client.producer({
      ...config.producer,
      bufferMemory: this.#bufferMemory,
      transactionalId: this.isTransactional ? `${config.applicationId}-${processId}` : undefined,
      transactionTimeoutMs: config.transactionTimeoutMs,
      // The rows of a block have their own trace contexts.
      tracing: (topic) => !changelogs.has(topic) && !plan.repartitionTopics.has(topic),
    })
  }

  /** Completes the transaction that this instance left open, if any. */
  async initialize(): Promise<void> {
    if (this.isTransactional) await this.#producer.initTransactions()
  }

  get isFull(): boolean {
    return this.#collectedBytes >= maxCollectedBytes
  }

  rejectionOf(record: ProposedRecord): string | undefined {
    const bytes = sizeOf(record)
    if (bytes <= this.#bufferMemory) return this.#limits.rejectionOf(record)
    // The producer would reject it too late for the error policy to apply to its input.
    return `A record for ${record.topic} must fit in producer.bufferMemory (${this.#bufferMemory}), got ${bytes} bytes`
  }

  maxBytesOf(topic: string): number {
    return Math.min(this.#bufferMemory, this.#limits.maxBytesOf(topic))
  }

  send(record: OutputRecord): void {
    this.#limits.checkRetention(record)
    this.#collected.push(record)
    this.#collectedBytes += sizeOf(record)
  }

  /**
   * Returns the error with which to end the session. If a broker has rejected a record because of a
   * topic's limit, the limit is learned (topic-limits.ts) and the error becomes recoverable. The
   * next session then fails that record before sending it, so that the error policy can skip it.
   */
  async diagnose(error: unknown): Promise<unknown> {
    const rejection = asRejection(error)
    if (rejection === undefined) return error
    await Promise.all(this.#sends)
    const isExplained = await this.#limits.learn(this.#client, rejection, this.#undelivered.flat())
    return isExplained ? new StaleLimitsError((error as Error).message, { cause: error }) : error
  }

  drain(): Promise<void> {
    return this.#drains.run(() => this.#sendCollected())
  }

  async barrier(): Promise<void> {
    if (this.isTransactional) return
    await this.drain()
    await this.#flush()
  }

  /**
   * The offsets fence an instance that has lost its tasks (KIP-447), so every commit needs some.
   * @param offsetsOf Receives the end of the commit's records in each partition.
   * @returns A lookup of the offset after the last record that this commit wrote to a partition.
   */
  async commit(
    offsetsOf: (written: Iterable<LogOffset>) => Promise<readonly TaskOffset[]>,
    member: ConsumerGroupMetadata,
  ) {
    const { groupId, generationId } = member
    await this.drain()
    await this.#flush()
    const offsets = await offsetsOf(this.#endOffsets.values())
    assert(
      offsets.length > 0 && generationId >= 0,
      `A commit of ${groupId} needs offsets and a generation to be fenced, got ${offsets.length} offsets in generation ${generationId}`,
    )
    const transaction = await this.#currentTransaction()
    await transaction?.sendOffsets(offsets, member)
    assert(
      this.#collected.length === 0,
      `A commit of ${groupId} must include all output, got ${this.#collected.length} unsent records`,
    )
    await withoutActiveSpan(() => transaction?.commit() ?? this.#consumer.commit(offsets, member))
    const endOffsets = new Map(this.#endOffsets)
    this.#endOffsets.clear()
    this.#transaction = undefined
    this.#sends = []
    return (partition: TopicPartition) => endOffsets.get(formatPartition(partition))?.offset
  }

  /** Aborts the open transaction. */
  close(): Promise<void> {
    return this.#producer.close()
  }

  async #flush(): Promise<void> {
    await Promise.all([this.#producer.flush(), ...this.#sends])
    if (this.#failure !== undefined) throw this.#failure
  }

  async #currentTransaction(): Promise<Transaction | undefined> {
    if (this.isTransactional) this.#transaction ??= await this.#producer.beginTransaction()
    return this.#transaction
  }

  async #sendCollected(): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    const collected = this.#collected
    if (collected.length === 0) return
    this.#collected = []
    this.#collectedBytes = 0
    const counts = new Map(this.#outputCounts)
    for (const { topic, partition } of collected) {
      if (typeof partition !== 'function' || counts.has(topic)) continue
      counts.set(topic, (await this.#client.topic(topic, this.#lookup)).partitions.length)
    }
    const sink = (await this.#currentTransaction()) ?? this.#producer
    let records: ProducerRecord[]
    try {
      records = collected.map((record) => toProducerRecord(record, counts))
    } catch (error) {
      // No later commit may cover the input of the records that were not sent.
      this.#failure ??= error
      throw error
    }
    const sent = withoutActiveSpan(() => sink.sendAll(records))
    this.#sends.push(sent.then(this.#onSent, (error) => this.#onFailed(error, collected)))
    await this.#producer.ready()
  }

  readonly #onSent = (lastRecords: readonly RecordMetadata[]) => {
    for (const last of lastRecords) {
      const name = formatPartition(last)
      // Sends that span several partitions can settle out of order.
      if (last.offset >= (this.#endOffsets.get(name)?.offset ?? 0n))
        this.#endOffsets.set(name, { ...last, offset: last.offset + 1n })
    }
  }

  #onFailed(error: unknown, records: OutputRecord[]): void {
    this.#failure ??= error
    this.#undelivered.push(records)
  }
}

function toProducerRecord(
  { topic, partition, key, value, headers, timestamp }: OutputRecord,
  partitionCounts: ReadonlyMap<string, number>,
): ProducerRecord {
  if (typeof partition === 'function') {
    const count = partitionCounts.get(topic) as number
    partition = checkPartition(topic, partition(count), count)
  }
  return { topic, partition, key, value, headers, timestamp: BigInt(timestamp) }
}
