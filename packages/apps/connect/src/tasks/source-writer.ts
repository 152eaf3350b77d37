import { SerialQueue } from '@naru/async'
import { assert, type Clock } from '@naru/base'
import {
  formatPartition,
  NaruError,
  type Producer,
  type ProducerRecord,
  type RecordMetadata,
  type Transaction,
} from '@naru/client'
import type { LogOffset } from '@naru/client/internal'
import { ConnectError, type SourceBatch, type SourceOffset } from '@naru/connect-api'
import { stringifyPositions } from '@naru/connect-api/internal'
import type { ConnectorOffsets } from '../storage/offset-store.ts'
import { isTransient } from './failures.ts'

export interface OffsetWriter extends Pick<ConnectorOffsets, 'records' | 'copy'> {
  /**
   * Returns the records that end a commit. These marks let the task detect a restore of the cluster
   * (source-marks.ts).
   */
  marks(written: Iterable<LogOffset>): Promise<ProducerRecord[]>
}

export interface TransactionOptions {
  readonly clock: Pick<Clock, 'monotonic'>
  /** The producer's transaction timeout. */
  readonly timeoutMs: number
}

/**
 * Writes the records of a source and commits its offsets, which never get ahead of the acknowledged
 * records. With `transactions`, both are in one transaction (KIP-618). A failure is permanent.
 */
export class SourceWriter {
  readonly #producer: Producer
  readonly #store: OffsetWriter
  readonly #transactions: TransactionOptions | undefined
  /** The latest uncommitted offset of each source partition. */
  readonly #offsets = new Map<string, SourceOffset>()
  /** The end of the uncommitted records, by partition name. */
  readonly #written = new Map<string, LogOffset>()
  #callbacks: (() => void | Promise<void>)[] = []
  #transaction: Transaction | undefined
  #transactionStartMs = 0
  readonly #sends = new SerialQueue()
  #failed: { readonly cause: unknown } | undefined
  #state: 'idle' | 'writing' | 'committing' = 'idle'
  #isDirty = false
  /** False while there are records that no offset covers. */
  #isAtOffset = true

  constructor(
    producer: Producer,
    store: OffsetWriter,
    transactions: TransactionOptions | undefined,
  ) {
    this.#producer = producer
    this.#store = store
    this.#transactions = transactions
  }

  /**
   * A transaction may end only after a batch with a source offset. A restart resumes from the last
   * offset, and would write any later records a second time.
   */
  get canCommit(): boolean {
    return this.#isDirty && (this.#isAtOffset || this.#transactions === undefined)
  }

  /** Resolves when the producer has capacity for more. `records` are those of `batch`, encoded. */
  async write(records: readonly ProducerRecord[], batch: SourceBatch): Promise<void> {
    const { offsets = [], onCommit } = batch
    await this.#guard('writing', async () => {
      if (this.#transactions !== undefined && this.#transaction === undefined) {
        this.#transactionStartMs = this.#transactions.clock.monotonic()
        this.#transaction = await this.#producer.beginTransaction()
      }
      this.#send(records)
      for (const offset of offsets) this.#offsets.set(stringifyPositions(offset.partition), offset)
      // Keep only the callback: the batch would hold its records in memory until the commit.
      if (onCommit !== undefined) this.#callbacks.push(onCommit)
      if (offsets.length > 0 || batch.records.length > 0) this.#isAtOffset = offsets.length > 0
      this.#isDirty = true
      await this.#producer.ready()
    })
  }

  /**
   * Makes everything that was written durable, and then calls the `onCommit` of its batches. Only
   * the last commit of an exhausted source may end a transaction between two offsets.
   */
  async commit({ isExhausted = false } = {}): Promise<void> {
    await this.#guard('committing', async () => {
      if (this.#transactions !== undefined) this.#assertAtomic(isExhausted)
      const offsets = [...this.#offsets.values()]
      if (this.#transaction === undefined) await this.#flush()
      this.#send(this.#store.records(offsets))
      await this.#flush()
      // Without a transaction, an exactly-once producer cannot send, and has nothing to commit.
      if (this.#isDirty) this.#send(await this.#store.marks(this.#written.values()))
      await this.#flush()
      await this.#transaction?.commit()
      this.#transaction = undefined
      this.#written.clear()
      await this.#store.copy(offsets)
      this.#offsets.clear()
      this.#isDirty = false
      for (const callback of this.#callbacks.splice(0)) await callback()
    })
  }

  /**
   * Commits only the marks, before the first write. If a restore later keeps that write but loses
   * its offsets, these marks reveal it. Does nothing after an uncommitted write, whose transaction
   * must not end early.
   */
  async commitMarks(): Promise<void> {
    if (this.#isDirty) return
    await this.#guard('committing', async () => {
      const records = await this.#store.marks([])
      if (records.length === 0) return
      const transaction = this.#transactions && (await this.#producer.beginTransaction())
      await Promise.all([(transaction ?? this.#producer).sendAll(records), this.#producer.flush()])
      await transaction?.commit()
    })
  }

  #send(records: readonly ProducerRecord[]): void {
    if (records.length === 0) return
    const sending = (this.#transaction ?? this.#producer).sendAll(records).then(
      (lastRecords) => this.#onSent(lastRecords),
      (cause) => void this.#fail(cause),
    )
    void this.#sends.run(() => sending)
  }

  #onSent(lastRecords: readonly RecordMetadata[]): void {
    for (const last of lastRecords) {
      const name = formatPartition(last)
      // Sends that span several partitions can settle out of order.
      if (last.offset >= (this.#written.get(name)?.offset ?? 0n))
        this.#written.set(name, { ...last, offset: last.offset + 1n })
    }
  }

  async #flush(): Promise<void> {
    await this.#producer.flush()
    await this.#sends.drain()
    if (this.#failed !== undefined) throw this.#failed.cause
  }

  #assertAtomic(isExhausted: boolean): void {
    const { size } = this.#offsets
    assert(
      this.#isAtOffset || isExhausted,
      `A source transaction must end at an offset, got records after its ${size} offsets`,
    )
    assert(
      this.#transaction !== undefined || size === 0,
      `Source offsets must be in the transaction of their records, got ${size} without one`,
    )
  }

  async #guard(state: 'writing' | 'committing', operation: () => Promise<void>): Promise<void> {
    if (this.#failed !== undefined) throw this.#failed.cause
    try {
      // A commit that overlapped a write would store the offsets of records that it does not cover.
      assert(
        this.#state === 'idle',
        `The source writer must be idle before ${state}, got ${this.#state}`,
      )
      this.#state = state
      await operation()
      this.#state = 'idle'
    } catch (cause) {
      throw this.#fail(cause)
    }
  }

  /** Returns the first failure. */
  #fail(cause: unknown): unknown {
    this.#failed ??= { cause: this.#explain(cause) }
    return this.#failed.cause
  }

  #explain(cause: unknown): unknown {
    if (NaruError.is(cause) && cause.kafka?.name === 'MESSAGE_TOO_LARGE') {
      const hint =
        'Run naru topic set TOPIC max.message.bytes=BYTES, and restart the task. For new topics, set topic.creation.default.max.message.bytes'
      return new ConnectError(cause.message, { cause, hint })
    }
    // A transaction timeout before the next offset must not be retried: a restart would read the
    // same records, such as a whole snapshot, and time out again.
    if (this.#transactions === undefined || this.#isAtOffset || !isTransient(cause)) return cause
    const { clock, timeoutMs } = this.#transactions
    if (clock.monotonic() - this.#transactionStartMs < timeoutMs) return cause
    return new ConnectError(
      `The transaction timed out after ${timeoutMs} ms, before the source reached an offset`,
      {
        cause,
        hint:
          "Raise producer.override.transaction.timeout.ms and the brokers' " +
          'transaction.max.timeout.ms above the duration of a snapshot',
      },
    )
  }
}
