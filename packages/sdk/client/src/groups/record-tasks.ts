/** Processes records concurrently, preserving order per partition or key. */
import type { Cluster } from '../cluster.ts'
import { formatPartition } from '../partition-views.ts'
import { Producer, type ProducerRecord } from '../producer/index.ts'
import type { GroupRecord, SubscribeOptions } from './group-record.ts'

export interface ProcessOptions extends SubscribeOptions {
  /** Maximum number of records in flight. Default: 16. */
  readonly concurrency?: number
  /** Records of the same partition, or of the same key in it, are processed in order. */
  readonly orderBy?: 'partition' | 'key'
  /** Maximum attempts per record, with exponential backoff. Default: 1. */
  readonly attempts?: number
  /** Receives records that exhaust their attempts. If unset, such a record stops processing. */
  readonly deadLetterTopic?: string
}

const defaults = { concurrency: 16, orderBy: 'partition', attempts: 1 } as const

export class RecordTasks {
  readonly #cluster: Cluster
  readonly #handle: (record: GroupRecord) => unknown
  readonly #options: ProcessOptions & typeof defaults
  readonly #producer: Producer
  readonly #running = new Set<Promise<void>>()
  /** The most recent task of each ordering key. */
  readonly #last = new Map<string, Promise<void>>()
  readonly #failing = new AbortController()

  constructor(cluster: Cluster, handle: (record: GroupRecord) => unknown, options: ProcessOptions) {
    this.#cluster = cluster
    this.#handle = handle
    this.#options = { ...defaults, ...options } as ProcessOptions & typeof defaults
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
  async add(record: GroupRecord, end: () => void): Promise<void> {
    const orderingKey = this.#orderingKeyOf(record)
    const task = (this.#last.get(orderingKey) ?? Promise.resolve()).then(async () => {
      // After a failure, the remaining records stay uncommitted and are redelivered.
      if (!this.failed.aborted && (await this.#tryProcess(record))) end()
      this.#running.delete(task)
      if (this.#last.get(orderingKey) === task) this.#last.delete(orderingKey)
    })
    this.#running.add(task)
    this.#last.set(orderingKey, task)
    while (this.#running.size >= this.#options.concurrency) await Promise.race(this.#running)
  }

  async idle(): Promise<void> {
    await Promise.all(this.#running)
  }

  #orderingKeyOf(record: GroupRecord): string {
    const partition = formatPartition(record)
    if (this.#options.orderBy === 'partition') return partition
    // Records without a key have no ordering constraint.
    return `${partition} ${record.key === null ? `@${record.offset}` : record.key.toString('latin1')}`
  }

  async #tryProcess(record: GroupRecord): Promise<boolean> {
    const { attempts, deadLetterTopic } = this.#options
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#handle(record)
        return true
      } catch (error) {
        if (attempt < attempts) await this.#cluster.backOff(attempt)
        else if (deadLetterTopic !== undefined)
          return this.#sendToDeadLetterTopic(record, error, deadLetterTopic)
        else return this.#fail(error)
      }
    }
  }

  async #sendToDeadLetterTopic(
    record: GroupRecord,
    error: unknown,
    topic: string,
  ): Promise<boolean> {
    const { key, value, headers, offset } = record
    const errorHeaders = [
      { key: 'naru-origin', value: Buffer.from(`${formatPartition(record)}@${offset}`) },
      { key: 'naru-error', value: Buffer.from(String(error)) },
    ]
    const failedRecord: ProducerRecord = {
      topic,
      key,
      value,
      headers: [...headers, ...errorHeaders],
    }
    return this.#producer.send(failedRecord).then(
      () => true,
      (failure: unknown) => this.#fail(failure),
    )
  }

  #fail(error: unknown): false {
    this.#failing.abort(error)
    return false
  }
}
