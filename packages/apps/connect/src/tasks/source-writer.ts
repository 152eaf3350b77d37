import type { Producer, ProducerRecord, Transaction } from '@naru/client'
import { type SourceBatch, type SourceOffset, stringifyPositions } from '@naru/connect-api'
import type { ConnectorOffsets } from '../storage/offset-store.ts'

export type OffsetWriter = Pick<ConnectorOffsets, 'records' | 'copy'>

/**
 * Writes the records of a source and commits its offsets, which never get ahead of the acknowledged
 * records. With `exactlyOnce`, both are in one transaction (KIP-618). A failure is permanent.
 */
export class SourceWriter {
  readonly #producer: Producer
  readonly #store: OffsetWriter
  readonly #exactlyOnce: boolean
  /** The latest uncommitted offset of each source partition. */
  readonly #offsets = new Map<string, SourceOffset>()
  #callbacks: (() => void | Promise<void>)[] = []
  #transaction: Transaction | undefined
  #sent: Promise<unknown> = Promise.resolve()
  #failed: { readonly cause: unknown } | undefined
  #isDirty = false
  /** False while there are records that no offset covers. */
  #isAtOffset = true

  constructor(producer: Producer, store: OffsetWriter, exactlyOnce: boolean) {
    this.#producer = producer
    this.#store = store
    this.#exactlyOnce = exactlyOnce
  }

  /** A transaction that ended between two offsets would repeat its last records after a restart. */
  get canCommit(): boolean {
    return this.#isDirty && (this.#isAtOffset || !this.#exactlyOnce)
  }

  /** Resolves when the producer has capacity for more. `records` are those of `batch`, encoded. */
  async write(records: readonly ProducerRecord[], batch: SourceBatch): Promise<void> {
    const { offsets = [], onCommit } = batch
    await this.#guard(async () => {
      if (this.#exactlyOnce) this.#transaction ??= await this.#producer.beginTransaction()
      const sending = (this.#transaction ?? this.#producer).sendAll(records).then(
        () => {},
        (cause) => {
          this.#failed ??= { cause }
        },
      )
      this.#sent = this.#sent.then(() => sending)
      for (const offset of offsets) this.#offsets.set(stringifyPositions(offset.partition), offset)
      // Not the batch, whose records would stay in memory until the commit.
      if (onCommit !== undefined) this.#callbacks.push(onCommit)
      if (offsets.length > 0 || batch.records.length > 0) this.#isAtOffset = offsets.length > 0
      this.#isDirty = true
      await this.#producer.ready()
    })
  }

  /** Makes everything that was written durable, and then calls the `onCommit` of its batches. */
  async commit(): Promise<void> {
    await this.#guard(async () => {
      const offsets = [...this.#offsets.values()]
      const records = this.#store.records(offsets)
      if (this.#transaction === undefined) {
        await this.#producer.flush()
        await this.#sent
        if (this.#failed !== undefined) throw this.#failed.cause
        await this.#producer.sendAll(records)
      } else {
        // If this send or an earlier one fails, so does the commit.
        this.#transaction.sendAll(records).catch(() => {})
        await this.#transaction.commit()
        this.#transaction = undefined
      }
      await this.#store.copy(offsets)
      this.#offsets.clear()
      this.#isDirty = false
      for (const callback of this.#callbacks.splice(0)) await callback()
    })
  }

  async #guard(operation: () => Promise<void>): Promise<void> {
    if (this.#failed !== undefined) throw this.#failed.cause
    try {
      await operation()
    } catch (cause) {
      this.#failed ??= { cause }
      throw this.#failed.cause
    }
  }
}
