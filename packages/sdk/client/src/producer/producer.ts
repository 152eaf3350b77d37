import type { Logger } from '@naru/base'
import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import type { TopicPartition } from '../partition-views.ts'
import { Accumulator } from './accumulator.ts'
import { type ProducerOptions, resolveSettings } from './producer-options.ts'
import type { Bytes, ProducerRecord, RecordContent, RecordMetadata } from './producer-record.ts'
import { RecordIntake, type RecordSink } from './record-intake.ts'
import { Sender } from './sender.ts'
import { Transaction } from './transaction.ts'
import { TransactionalSession } from './transactional-session.ts'

/**
 * An idempotent producer: retries neither duplicate nor reorder records. With a `transactionalId`,
 * it runs one transaction at a time, and records are sent through that transaction.
 */
export class Producer<K = Bytes, V = Bytes> implements RecordSink<K, V>, AsyncDisposable {
  readonly #intake: RecordIntake<K, V>
  readonly #session: TransactionalSession | undefined
  readonly #logger: Logger
  #lastTransaction: Transaction<K, V> | undefined
  #isClosed = false

  constructor(cluster: Cluster, options: ProducerOptions<K, V> = {}) {
    const settings = resolveSettings(options)
    if (options.transactionalId !== undefined)
      this.#session = new TransactionalSession(cluster, options.transactionalId, settings)
    const sender = new Sender(cluster, settings, this.#session)
    const accumulator = new Accumulator(cluster.clock, settings, (target, batch) =>
      sender.deliver(target, batch),
    )
    this.#intake = new RecordIntake(cluster, accumulator, options)
    this.#logger = cluster.logger
  }

  send(record: ProducerRecord<K, V>): Promise<RecordMetadata> {
    return this.#rejectSend() ?? this.#intake.send(record)
  }

  sendAll(records: readonly ProducerRecord<K, V>[]): Promise<RecordMetadata[]> {
    return this.#rejectSend() ?? this.#intake.sendAll(records)
  }

  sendBatch(target: TopicPartition, records: readonly RecordContent<K, V>[]): Promise<bigint> {
    return this.#rejectSend() ?? this.#intake.sendBatch(target, records)
  }

  /**
   * Resolves when no send is waiting to enter the buffer. A caller that does not await its sends
   * must await this between them to keep its memory within `bufferMemory`.
   */
  ready(): Promise<void> {
    return this.#intake.ready()
  }

  /**
   * Sends buffered records without lingering. Resolves when every earlier send has been
   * acknowledged or has failed; failures reject that send, not the flush.
   */
  flush(): Promise<void> {
    return this.#intake.flush()
  }

  /**
   * Fences older producers with the same transactional id and completes their open transaction.
   * Implicit in the first transaction; call it before reading state that they may have written.
   */
  async initTransactions(): Promise<void> {
    await this.#requireSession().initialize()
  }

  /** Begins a transaction that the caller must commit or abort. */
  async beginTransaction(): Promise<Transaction<K, V>> {
    if (this.#requireSession().state.name === 'aborting') await this.#lastTransaction?.abort()
    await this.initTransactions()
    this.#lastTransaction = new Transaction(this.#requireSession(), this.#intake)
    return this.#lastTransaction
  }

  /**
   * Runs `body` in a transaction, commits it and resolves with the result of `body`. On failure it
   * aborts if possible, and rejects with a `TransactionError` or the error that `body` raised.
   */
  async transaction<T>(body: (transaction: Transaction<K, V>) => T | Promise<T>): Promise<T> {
    const { state } = this.#requireSession()
    const transaction = await this.beginTransaction()
    try {
      const result = await body(transaction)
      await transaction.commit()
      return result
    } catch (error) {
      // An awaited send rejects with a plain error, which the state has classified.
      const classified =
        NaruError.is(error) || state.error?.cause === error ? state.error : undefined
      await this.#abandon(transaction)
      throw state.error ?? classified ?? error
    }
  }

  /** Flushes, or aborts the open transaction. Later sends reject with NARU_CLOSED. */
  async close(): Promise<void> {
    this.#isClosed = true
    if (this.#lastTransaction !== undefined) await this.#abandon(this.#lastTransaction)
    await this.flush()
    await this.#session?.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** If the abort fails, the next transaction or the coordinator's timeout completes it. */
  async #abandon(transaction: Transaction<K, V>): Promise<void> {
    try {
      await transaction[Symbol.asyncDispose]()
    } catch (err) {
      this.#logger.warn('client-abort-failed', { err })
    }
  }

  #rejectSend(): Promise<never> | undefined {
    if (this.#isClosed) return Promise.reject(closedError())
    if (this.#session === undefined) return undefined
    const message = 'A producer with a transactionalId must send through a transaction'
    return Promise.reject(new NaruError('NARU_INVALID', message))
  }

  #requireSession(): TransactionalSession {
    if (this.#isClosed) throw closedError()
    if (this.#session !== undefined) return this.#session
    throw new NaruError('NARU_INVALID', 'Transactions require the transactionalId option')
  }
}

function closedError(): NaruError {
  return new NaruError('NARU_CLOSED', 'The producer is closed')
}
