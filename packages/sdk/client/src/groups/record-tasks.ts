/** Processes records concurrently, preserving order per partition or key. */

import { KeyedQueue } from '@naru/async'
import type { StoredRecord } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { rawOf } from '../consumer/reader.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { Producer } from '../producer/index.ts'
import { requireAtLeast, requireOneOf } from '../validation.ts'
import type { GroupRecord, SubscribeOptions } from './group-record.ts'

/** The options of `GroupConsumer.process`. */
export interface ProcessOptions extends SubscribeOptions {
  /** Maximum number of records in flight. Default: 16. */
  readonly concurrency?: number
  /**
   * Records of the same partition, or of the same key in it, are processed in order. Default:
   * `partition`.
   */
  readonly orderBy?: 'partition' | 'key'
  /** Maximum attempts per record, with exponential backoff. Default: 1. */
  readonly attempts?: number
  /** Receives records that exhaust their attempts or cannot be deserialized. Default: stop. */
  readonly deadLetterTopic?: string
}

export class RecordTasks<K, V> {
  readonly #cluster: Cluster
  readonly #handle: (record: GroupRecord<K, V>) => unknown
  readonly #options: ProcessOptions & { readonly concurrency: number; readonly attempts: number }
  readonly #producer: Producer
  readonly #running = new Set<Promise<void>>()
  readonly #byOrderingKey = new KeyedQueue<string>()
  readonly #failing = new AbortController()

  constructor(
    cluster: Cluster,
    handle: (record: GroupRecord<K, V>) => unknown,
    options: ProcessOptions,
  ) {
    this.#cluster = cluster
    this.#handle = handle
    const { concurrency = 16, orderBy = 'partition', attempts = 1 } = options
    this.#options = { ...options, concurrency, orderBy, attempts }
    requireAtLeast('concurrency', concurrency, 1)
    requireAtLeast('attempts', attempts, 1)
    requireOneOf('orderBy', orderBy, ['partition', 'key'])
    this.#producer = new Producer(cluster)
  }

  /** Aborts when a record fails permanently. */
  get failed(): AbortSignal {
    return this.#failing.signal
  }

  throwIfFailed(): void {
    this.failed.throwIfAborted()
  }

  /** Schedules a record and resolves when there is capacity for another. Calls `end` on success. */
  async add(record: GroupRecord<K, V>, end: () => void): Promise<void> {
    const task = this.#byOrderingKey.run(this.#orderingKeyOf(record), async () => {
      // After a failure, the remaining records stay uncommitted and are redelivered.
      if (!this.failed.aborted && (await this.#tryProcess(record))) end()
      this.#running.delete(task)
    })
    this.#running.add(task)
    while (this.#running.size >= this.#options.concurrency) await Promise.race(this.#running)
  }

  /** Sends a record to the dead-letter topic. Rethrows `error` if there is none. */
  async reject(source: TopicPartition, record: StoredRecord, error: unknown): Promise<void> {
    const { deadLetterTopic: topic } = this.#options
    if (topic === undefined) throw error
    const headers = [
      ...record.headers,
      { key: 'naru-origin', value: Buffer.from(`${formatPartition(source)}@${record.offset}`) },
      { key: 'naru-error', value: Buffer.from(String(error)) },
    ]
    await this.#producer.send({ topic, key: record.key, value: record.value, headers })
  }

  async idle(): Promise<void> {
    await Promise.all(this.#running)
  }

  #orderingKeyOf(record: GroupRecord<K, V>): string {
    const partition = formatPartition(record)
    if (this.#options.orderBy === 'partition') return partition
    // Records without a key have no ordering constraint.
    return `${partition} ${rawOf(record).key?.toString('latin1') ?? `@${record.offset}`}`
  }

  async #tryProcess(record: GroupRecord<K, V>): Promise<boolean> {
    try {
      await this.#handleWithRetries(record)
      return true
    } catch (error) {
      this.#failing.abort(error)
      return false
    }
  }

  async #handleWithRetries(record: GroupRecord<K, V>): Promise<unknown> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#handle(record)
      } catch (error) {
        if (attempt >= this.#options.attempts) return this.reject(record, rawOf(record), error)
        await this.#cluster.backOff(attempt)
      }
    }
  }
}
