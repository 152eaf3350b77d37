import { SerialQueue } from '@naru/async'
import { NaruError } from '../errors.ts'
import { type ConsumerGroupMetadata, isGroupMetadata } from '../group-metadata.ts'
import { isOffsetList } from '../groups/committed-offsets.ts'
import type { TopicPartition } from '../partition-views.ts'
import type { TypedRecord, TypedTopic } from '../typed/index.ts'
import { checkArguments, is, rejectSurplus } from '../validation.ts'
import type { Bytes, ProducerRecord, RecordContent, RecordMetadata } from './producer-record.ts'
import type { RecordSink } from './record-intake.ts'
import type { TracedIntake } from './traced-intake.ts'
import type { TransactionOffset } from './transaction-requests.ts'
import type { TransactionalSession } from './transactional-session.ts'
import { WaitGroup } from './wait-group.ts'

/**
 * One transaction. Its sends need not be awaited: `commit` waits for them and fails if any has
 * failed, even if the caller caught the error. `await using` aborts it unless it has ended.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await using producer = client.producer({ transactionalId: 'transfers-1' })
 * await using transaction = await producer.beginTransaction()
 * await transaction.send({ topic: 'debits', key: 'ada', value: '5' })
 * await transaction.send({ topic: 'credits', key: 'bob', value: '5' })
 * await transaction.commit()
 * ```
 */
export class Transaction<K = Bytes, V = Bytes> implements RecordSink<K, V>, AsyncDisposable {
  readonly #session: TransactionalSession
  readonly #intake: TracedIntake<K, V>
  readonly #writes = new WaitGroup()
  readonly #offsetSends = new SerialQueue({ stopsOnFailure: true })
  /** Resolves when the latest `commit` or `abort` call has settled. */
  #ending: Promise<unknown> | undefined
  #result: 'committed' | 'aborted' | undefined
  #isAbortRequested = false

  /** @internal */
  constructor(session: TransactionalSession, intake: TracedIntake<K, V>) {
    session.state.transition('open')
    this.#session = session
    this.#intake = intake
  }

  /**
   * Like `Producer.send`, but `read_committed` consumers see the record only after the commit. A
   * failure makes `commit` fail too. Rejects with NARU_CLOSED once `commit` or `abort` was called.
   */
  send<T extends TypedTopic = never>(
    record: ProducerRecord<K, V> | TypedRecord<T>,
  ): Promise<RecordMetadata> {
    const count = arguments.length
    return this.#write(() => rejectSurplus('send', count, 'record') ?? this.#intake.send(record))
  }

  /** Like `Producer.sendAll`, within the transaction; see `send`. */
  sendAll<T extends TypedTopic = never>(
    records: readonly (ProducerRecord<K, V> | TypedRecord<T>)[],
  ): Promise<RecordMetadata[]> {
    const count = arguments.length
    return this.#write(
      () => rejectSurplus('sendAll', count, 'records') ?? this.#intake.sendAll(records),
    )
  }

  /** Like `Producer.sendBatch`, within the transaction; see `send`. */
  sendBatch(target: TopicPartition, records: readonly RecordContent<K, V>[]): Promise<bigint> {
    const count = arguments.length
    return this.#write(
      () =>
        rejectSurplus('sendBatch', count, 'target', 'records') ??
        this.#intake.sendBatch(target, records),
    )
  }

  /**
   * Commits consumer offsets with the transaction. Pass `consumer.groupMetadata`, so that a member
   * that has lost its partitions cannot commit (KIP-447), or the id of a group without members.
   * Calls apply in order, and fail as `send` does, with NARU_INVALID if an offset is negative.
   */
  sendOffsets(
    offsets: readonly TransactionOffset[],
    group: ConsumerGroupMetadata | string,
  ): Promise<void> {
    const member =
      typeof group === 'string'
        ? { groupId: group, generationId: -1, memberId: '', groupInstanceId: null }
        : group
    return this.#write(async () => {
      const isGroup = typeof group === 'string' ? is.name : isGroupMetadata
      checkArguments('sendOffsets', arguments, { offsets: isOffsetList, group: isGroup })
      const copy = [...offsets]
      // One at a time, so that a retry cannot overwrite later offsets.
      await this.#offsetSends.run(() => this.#session.sendOffsets(copy, member))
    })
  }

  /**
   * Waits for all sends, commits, and resolves when the commit is durable. Consumers may see the
   * records slightly later. Repeating a successful commit does nothing.
   *
   * Rejects with a `TransactionError`, whose `kind` tells how to recover, or with NARU_INVALID if
   * the transaction was aborted.
   */
  commit(): Promise<void> {
    const commit = async () => {
      await this.#settleWrites()
      await this.#session.commit()
    }
    return rejectSurplus('commit', arguments.length) ?? this.#end('committed', commit)
  }

  /**
   * Aborts the transaction: unsent records fail, and those in flight are awaited. Repeating a
   * successful abort does nothing.
   *
   * Rejects with a `TransactionError` if the producer is fenced or a commit has an unknown outcome,
   * and with NARU_INVALID if the transaction was committed. After a retriable `NaruError`, the next
   * transaction repeats the abort first.
   */
  abort(): Promise<void> {
    const rejection = rejectSurplus('abort', arguments.length)
    if (rejection !== undefined) return rejection
    this.#isAbortRequested = true
    return this.#end('aborted', () => this.#session.abort(() => this.#settleWrites()))
  }

  /** Aborts the transaction unless it has ended. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#ending
    const { name } = this.#session.state
    if (this.#result === undefined && (name === 'open' || name === 'abortable')) await this.abort()
  }

  #write<T>(start: () => Promise<T>): Promise<T> {
    if (this.#ending !== undefined) return this.#rejectWrite()
    this.#writes.add()
    const write = start()
    write.then(this.#onWritten, this.#onFailed)
    return write
  }

  /**
   * Closing the producer aborts a transaction whose body may still be sending without awaiting,
   * which must not crash the process. After a commit, only the rejection reveals a lost record.
   */
  #rejectWrite(): Promise<never> {
    const message = 'Cannot write to a transaction after commit() or abort()'
    const rejection = Promise.reject(new NaruError('NARU_CLOSED', message))
    if (this.#isAbortRequested && this.#result !== 'committed') rejection.catch(() => {})
    return rejection
  }

  readonly #onWritten = () => this.#writes.done()

  readonly #onFailed = (error: unknown) => {
    this.#session.writeFailed(error)
    this.#writes.done()
  }

  async #settleWrites(): Promise<void> {
    await this.#intake.flush()
    await this.#writes.wait()
  }

  /** Runs one call at a time. After a success, the session belongs to the next transaction. */
  #end(result: 'committed' | 'aborted', end: () => Promise<void>): Promise<void> {
    const run = async () => {
      if (this.#result === result) return
      if (this.#result !== undefined)
        throw new NaruError('NARU_INVALID', `The transaction is already ${this.#result}`)
      await this.#intake.traceEnd(result === 'committed' ? 'commit' : 'abort', end)
      this.#result = result
    }
    const ended = this.#ending?.then(run) ?? run()
    this.#ending = ended.catch(() => {})
    return ended
  }
}
