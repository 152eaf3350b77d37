import { abortable, SerialQueue } from '@naru/async'
import { type Client, NaruError, type Producer } from '@naru/client'
import type { CompactedTopic, StoreRecord } from './compacted-topic.ts'

export interface FencedWriterOptions {
  /** A record without effect. Reading it back proves that all earlier writes have been applied. */
  readonly barrier: StoreRecord
  /** Throws if this instance must not write. */
  checkLeadership(): void
}

/** Derives records from the current state. It may be called twice, and may throw. */
export type Update<T> = () => { readonly records: readonly StoreRecord[]; readonly result: T }

/**
 * Runs the read-modify-write updates of a service's state topic one at a time.
 *
 * Several instances may consider themselves the leader, so all of them write with the same
 * transactional id. To take over, an instance opens a new producer, which fences the others, and
 * then writes a *barrier* record and reads it back. Its state then includes all earlier writes. If
 * another instance takes over later, this one's next commit fails, so an update that was derived
 * from stale state never commits.
 */
export class FencedWriter implements AsyncDisposable {
  readonly #client: Client
  readonly #topic: CompactedTopic
  readonly #options: FencedWriterOptions
  /** The producer is set only while all of its writes are known to be applied. */
  #producer: Producer | undefined
  readonly #queue = new SerialQueue()

  constructor(client: Client, topic: CompactedTopic, options: FencedWriterOptions) {
    this.#client = client
    this.#topic = topic
    this.#options = options
  }

  /** Fences all other writers now, instead of at the first write. */
  async fence(): Promise<void> {
    await this.#queue.run(async () => {
      // Fails if the topic was deleted, which the producer would recreate without compaction.
      await this.#topic.catchUp()
      await this.#takeOver()
    })
  }

  /** Resolves when the records are committed and applied, which may also happen after an abort. */
  write<T>(update: Update<T>, signal?: AbortSignal): Promise<T> {
    const attempt = async () => {
      signal?.throwIfAborted()
      this.#options.checkLeadership()
      // `update` may throw or write nothing. No commit would then reveal that this instance has
      // been fenced and its state is stale, so the state is brought up to date first.
      await this.#topic.catchUp()
      const producer = this.#producer ?? (await this.#takeOver())
      signal?.throwIfAborted()
      const { records, result } = update()
      if (records.length > 0) await this.#commit(producer, records)
      return result
    }
    const retry = (error: unknown) => {
      // A former leader has fenced the producer, or its transactional id has expired.
      if (NaruError.is(error) && error.outcome === 'not-applied') return attempt()
      throw error
    }
    return abortable(
      this.#queue.run(() => attempt().catch(retry)),
      signal,
    )
  }

  /**
   * Closes the producer, which has a connection of its own, after the pending writes. A writer that
   * lives as long as its client need not be disposed of.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#queue.run(async () => this.#discardProducer())
  }

  async #takeOver(): Promise<Producer> {
    this.#options.checkLeadership()
    this.#discardProducer()
    const producer = this.#client.producer({
      transactionalId: `naru-store-${this.#topic.name}`,
      tracing: false,
    })
    this.#producer = producer
    await this.#commit(producer, [this.#options.barrier])
    return producer
  }

  async #commit(producer: Producer, records: readonly StoreRecord[]): Promise<void> {
    const { name: topic, position } = this.#topic
    try {
      const lastOffset = await producer.transaction(async (transaction) => {
        const [last] = await transaction.sendAll(
          records.map((record) => ({ ...record, topic, partition: 0 })),
        )
        if (last !== undefined && last.offset >= position) return last.offset
        throw new NaruError('NARU_INVALID', `Topic ${topic} was truncated below offset ${position}`)
      })
      await this.#topic.waitFor(lastOffset + 1n).catch((error) => {
        throw NaruError.is(error) ? error.withUnknownOutcome() : error
      })
    } catch (error) {
      this.#discardProducer()
      throw error
    }
  }

  #discardProducer(): void {
    this.#producer?.close().catch(() => {})
    this.#producer = undefined
  }
}
