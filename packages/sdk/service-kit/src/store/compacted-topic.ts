import { sleep } from '@naru/base'
import { type Client, type ConsumedBatch, NaruError, type PartitionConsumer } from '@naru/client'
import { ConfigError, isError, kafkaErrors } from '@naru/model'
import type { ServiceContext } from '../service.ts'
import { abortable } from './abortable.ts'

export interface StoreRecord {
  readonly key: string
  /** Null for a tombstone. */
  readonly value: string | null
}

export interface CompactedTopicOptions {
  readonly name: string
  /** Used to create the topic. Limited to the number of brokers. */
  readonly replicationFactor: number
  /** Receives each committed record in order. If it throws, the record is logged and skipped. */
  apply(record: StoreRecord): void
}

type Context = Pick<ServiceContext, 'client' | 'clock' | 'logger'>

const isolationLevel = 'read_committed'
const retryBackoffMs = 1000

/** Replays a compacted topic of one partition into the caller's state, and keeps following it. */
export class CompactedTopic implements AsyncDisposable {
  readonly name: string
  readonly #context: Context
  readonly #options: CompactedTopicOptions
  readonly #topicId: string
  readonly #consumer: PartitionConsumer
  readonly #closing = new AbortController()
  /** Settles with the outcome of the current poll. */
  #polled: Promise<void> = Promise.resolve()
  /** Polled, but not yet known to be from the original topic. */
  #unapplied: readonly ConsumedBatch[] | undefined
  #position = 0n
  #isReadable = true
  #lastLookup: Promise<unknown> = Promise.resolve()
  #nextLookup: Promise<bigint> | undefined

  private constructor(context: Context, options: CompactedTopicOptions, topicId: string) {
    this.name = options.name
    this.#topicId = topicId
    this.#context = context
    this.#options = options
    this.#consumer = context.client.partitionConsumer({ isolationLevel, autoOffsetReset: 'none' })
  }

  /** Creates the topic if necessary. Resolves when its records have been applied. */
  static async open(context: Context, options: CompactedTopicOptions): Promise<CompactedTopic> {
    await ensureTopic(context.client, options).catch(async (error) => {
      // Another instance has just created the topic, and not every broker knows it yet.
      if (!NaruError.is(error) || !error.isRetriable) throw error
      await sleep(context.clock, retryBackoffMs)
      await ensureTopic(context.client, options)
    })
    // The client's cache may still hold a deleted topic of the same name.
    const { topicId } = await context.client.admin.describeTopic(options.name)
    await using onFailure = new AsyncDisposableStack()
    const topic = onFailure.use(new CompactedTopic(context, options, topicId))
    await topic.#consumer.assign([{ topic: options.name, partition: 0, offset: 'earliest' }])
    void topic.#follow()
    await topic.catchUp()
    onFailure.move()
    return topic
  }

  /** The offset of the next record to apply. */
  get position(): bigint {
    return this.#position
  }

  /** False after a failed read, until the next successful one. */
  get isReadable(): boolean {
    return this.#isReadable
  }

  /** Applies every record that any reader of the topic had seen at the time of the call. */
  catchUp(signal?: AbortSignal): Promise<void> {
    return abortable(
      this.#lastStableOffset().then((offset) => this.waitFor(offset)),
      signal,
    )
  }

  /** Rejects if a read fails before `position` is reached. */
  async waitFor(position: bigint): Promise<void> {
    while (this.#position < position) {
      if (this.#closing.signal.aborted)
        throw new NaruError('NARU_CLOSED', `The reader of ${this.name} is closed`)
      await this.#polled
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort()
    await this.#consumer.close()
  }

  /** Callers share the next lookup. The one in flight may predate a write that they know of. */
  #lastStableOffset(): Promise<bigint> {
    if (this.#nextLookup !== undefined) return this.#nextLookup
    this.#nextLookup = this.#lastLookup.then(async () => {
      this.#nextLookup = undefined
      const offsets = await this.#context.client.offsets(this.name, 'latest', [0], isolationLevel)
      await this.#checkTopicId()
      return offsets.get(0) as bigint
    })
    this.#lastLookup = this.#nextLookup.catch(() => {})
    return this.#nextLookup
  }

  /** A recreated topic has another history, which must not be merged with the caller's state. */
  async #checkTopicId(): Promise<void> {
    const { topicId } = await this.#context.client.topic(this.name, { create: false })
    if (topicId === this.#topicId) return
    this.#isReadable = false
    const message = `Topic ${this.name} was deleted and recreated; a restart discards its former contents`
    throw new NaruError('NARU_INVALID', message)
  }

  async #follow(): Promise<void> {
    const { clock, logger } = this.#context
    const { signal } = this.#closing
    while (!signal.aborted) {
      try {
        this.#polled = this.#poll(signal)
        await this.#polled
      } catch (error) {
        this.#isReadable = false
        logger.error('store-unreadable', { topic: this.name, err: error })
        await sleep(clock, retryBackoffMs, signal)
      }
    }
  }

  async #poll(signal: AbortSignal): Promise<void> {
    if (!this.#isReadable) {
      // On an idle topic, a poll that has recovered would not return.
      this.#isReadable = (await this.#lastStableOffset()) === this.#position
    }
    this.#unapplied ??= await this.#consumer.poll({ signal })
    if (signal.aborted) return
    await this.#checkTopicId()
    for (const batch of this.#unapplied) this.#apply(batch)
    this.#unapplied = undefined
    this.#position = this.#consumer.position({ topic: this.name, partition: 0 })
    this.#isReadable = true
  }

  #apply({ records }: ConsumedBatch): void {
    for (const { key, value, offset } of records) {
      try {
        this.#options.apply({
          key: String(key ?? ''),
          value: value === null ? null : String(value),
        })
      } catch (error) {
        this.#context.logger.warn('store-record-skipped', {
          topic: this.name,
          offset,
          reason: String(error),
        })
      }
    }
  }
}

async function ensureTopic(
  { admin }: Client,
  { name, replicationFactor }: CompactedTopicOptions,
): Promise<void> {
  const configs = { 'cleanup.policy': 'compact', 'unclean.leader.election.enable': 'false' }
  if ((await admin.findTopic(name)) === undefined) {
    const replicas = Math.min(replicationFactor, (await admin.cluster.describe()).brokers.length)
    try {
      await admin.createTopic(name, { partitions: 1, replicas, configs })
      return
    } catch (error) {
      if (!NaruError.is(error) || !isError(error.kafka, kafkaErrors.TOPIC_ALREADY_EXISTS))
        throw error
    }
  }
  const { length: partitions } = (await admin.describeTopic(name)).partitions
  const policy = (await admin.describeTopicConfigs(name)).find(
    (config) => config.name === 'cleanup.policy',
  )?.value
  if (partitions === 1 && policy === 'compact') return
  throw new ConfigError('NARU-CFG-002', {
    message: `The store topic must have 1 partition and cleanup.policy=compact, got ${partitions} and ${policy}`,
    where: `topic ${name}`,
    hint: 'Correct the topic or configure another one; otherwise state would be lost or reordered',
  })
}
