import { firstIndexWhere, max, min } from '@naru/base'
import type { TransactionRange } from '@naru/records'
import type { ProducerEntry } from './producer-entry.ts'

/**
 * The transactions that hold back the last stable offset: open ones, and completed ones whose
 * marker is not below the high watermark, because a truncation could reopen them.
 */
export class UnstableTransactions {
  /** In order of first offset. */
  readonly #open = new Set<ProducerEntry>()
  /** Ascending in both offsets: a range that is nested in a later one has no effect. */
  readonly #unreplicated: TransactionRange[]

  constructor(producers: readonly ProducerEntry[], unreplicated: readonly TransactionRange[]) {
    const open = producers.filter((entry) => entry.transactionFirstOffset !== undefined)
    open.sort((a, b) => Number(a.transactionFirstOffset) - Number(b.transactionFirstOffset))
    for (const entry of open) this.#open.add(entry)
    this.#unreplicated = [...unreplicated]
  }

  get unreplicated(): readonly TransactionRange[] {
    return this.#unreplicated
  }

  /** Opens a transaction at `offset`, unless the producer has one. */
  open(entry: ProducerEntry, offset: bigint): void {
    entry.transactionFirstOffset ??= offset
    this.#open.add(entry)
  }

  /** Returns undefined if the producer has no open transaction. */
  complete(entry: ProducerEntry, markerOffset: bigint): TransactionRange | undefined {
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
      this.#firstOpenOffset(logStartOffset) ?? highWatermark,
      ranges[0]?.firstOffset ?? highWatermark,
    )
    return min(max(firstUnstable, logStartOffset), highWatermark)
  }

  /**
   * Removes transactions whose records are all deleted. A follower that skips to the leader's log
   * start offset never receives the markers below it.
   */
  #firstOpenOffset(logStartOffset: bigint): bigint | undefined {
    for (const entry of this.#open) {
      const lastOffset = entry.batches.at(-1)?.lastOffset ?? -1n
      if (lastOffset >= logStartOffset) return entry.transactionFirstOffset
      this.#close(entry)
    }
    return undefined
  }

  #close(entry: ProducerEntry): void {
    entry.transactionFirstOffset = undefined
    this.#open.delete(entry)
  }
}
