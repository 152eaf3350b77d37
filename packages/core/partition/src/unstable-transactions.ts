import { assert, firstIndexWhere, max, min } from '@naru/base'
import type { TransactionRange } from '@naru/records'
import type { PackedEntry } from './packed-entry.ts'
import type { ProducerEntry } from './producer-entry.ts'
import type { ProducerTable } from './producer-table.ts'

/**
 * The transactions that hold back the last stable offset. These are the open ones, and the
 * completed ones whose marker is not below the high watermark, because a truncation could reopen
 * them.
 */
export class UnstableTransactions {
  readonly #producers: ProducerTable
  /** Producer ids, in order of first offset. */
  readonly #open = new Set<bigint>()
  /** Ascending in both offsets: a range that is nested in a later one has no effect. */
  readonly #unreplicated: TransactionRange[]

  /** `open` are the entries of `producers` that have an open transaction. */
  constructor(
    producers: ProducerTable,
    open: readonly ProducerEntry[] = [],
    unreplicated: readonly TransactionRange[] = [],
  ) {
    this.#producers = producers
    const byFirstOffset = (a: ProducerEntry, b: ProducerEntry) =>
      Number(a.transactionFirstOffset) - Number(b.transactionFirstOffset)
    for (const { producerId } of open.toSorted(byFirstOffset)) this.#open.add(producerId)
    this.#unreplicated = [...unreplicated]
  }

  /** The producers that have an open transaction. Valid until the next append. */
  get openEntries(): ProducerEntry[] {
    return Array.from(this.#open, (producerId) => this.#entryOf(producerId))
  }

  get unreplicated(): readonly TransactionRange[] {
    return this.#unreplicated
  }

  /** Opens a transaction at `offset`, unless the producer has one. */
  open(entry: PackedEntry, offset: bigint): void {
    entry.transactionFirstOffset ??= offset
    this.#open.add(entry.producerId)
  }

  /** Returns undefined if the producer has no open transaction. */
  complete(entry: PackedEntry, markerOffset: bigint): TransactionRange | undefined {
    const { producerId, transactionFirstOffset: firstOffset } = entry
    if (firstOffset === undefined) return undefined
    this.#close(entry)
    const range = { producerId, firstOffset, lastOffset: markerOffset }
    while ((this.#unreplicated.at(-1)?.firstOffset ?? -1n) > firstOffset) this.#unreplicated.pop()
    this.#unreplicated.push(range)
    return range
  }

  /** Releases the transactions that have become stable, and returns the last stable offset. */
  advance(logStartOffset: bigint, highWatermark: bigint): bigint {
    const ranges = this.#unreplicated
    if (this.#open.size + ranges.length === 0) return highWatermark
    const isUnreplicated = (i: number) =>
      (ranges[i] as TransactionRange).lastOffset >= highWatermark
    ranges.splice(0, firstIndexWhere(ranges.length, isUnreplicated))
    const firstUnstable = min(
      this.firstOpenOffset(logStartOffset) ?? highWatermark,
      ranges[0]?.firstOffset ?? highWatermark,
    )
    return min(max(firstUnstable, logStartOffset), highWatermark)
  }

  /**
   * The first offset of the oldest open transaction. Removes those whose records are all deleted: a
   * follower that skips to the leader's log start offset never receives the markers below it.
   */
  firstOpenOffset(logStartOffset: bigint): bigint | undefined {
    for (const producerId of this.#open) {
      const entry = this.#entryOf(producerId)
      const { batchCount } = entry
      const lastOffset = batchCount === 0 ? -1n : entry.batchAt(batchCount - 1).lastOffset
      if (lastOffset >= logStartOffset) return entry.transactionFirstOffset
      this.#close(this.#producers.put(producerId, batchCount))
    }
    return undefined
  }

  /** A producer with an open transaction does not expire. */
  #entryOf(producerId: bigint): Readonly<PackedEntry> {
    const entry = this.#producers.get(producerId)
    assert(entry !== undefined, () => `Producer ${producerId} was removed with an open transaction`)
    return entry
  }

  #close(entry: PackedEntry): void {
    entry.transactionFirstOffset = undefined
    this.#open.delete(entry.producerId)
  }
}
