import { type BatchHeader, isControl, isTransactional } from '@naru/records'

/** An entry of `abortedTransactions` in a read_committed Fetch response. */
export interface AbortedTransaction {
  readonly producerId: bigint
  readonly firstOffset: bigint
}

/** Identifies the aborted batches of one partition in one Fetch response (KIP-98). */
export class AbortedTransactions {
  /** Sorted by descending first offset. */
  readonly #upcoming: AbortedTransaction[]
  readonly #abortingProducers = new Set<bigint>()

  constructor(transactions: readonly AbortedTransaction[]) {
    this.#upcoming = transactions.toSorted((a, b) => Number(b.firstOffset - a.firstOffset))
  }

  /** Must be called for every batch, in offset order. False for aborted and control batches. */
  accept({ lastOffset, producerId, attributes }: BatchHeader): boolean {
    for (let next = this.#upcoming.at(-1); next !== undefined; next = this.#upcoming.at(-1)) {
      if (next.firstOffset > lastOffset) break
      this.#abortingProducers.add(next.producerId)
      this.#upcoming.pop()
    }
    if (isControl(attributes)) {
      // A producer has one transaction at a time, which its next marker ends.
      this.#abortingProducers.delete(producerId)
      return false
    }
    return !(isTransactional(attributes) && this.#abortingProducers.has(producerId))
  }
}
