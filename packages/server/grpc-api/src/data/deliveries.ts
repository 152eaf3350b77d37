/**
 * Tracks the batches delivered to a member but not yet processed, per partition in offset order,
 * and the credit they consume.
 */

import { Semaphore } from '@naru/async'
import { formatPartition, type TopicPartition } from '@naru/client'

interface Delivery {
  /** The offset after the last record. */
  readonly nextOffset: bigint
  readonly bytes: number
  /** Reports the member's progress to the group consumer. */
  readonly processed: (offset: bigint) => void
}

export class Deliveries {
  readonly #credit: Semaphore
  readonly #byPartition = new Map<string, Delivery[]>()

  /** Aborting the signal releases all callers waiting for credit. */
  constructor(creditBytes: number, signal: AbortSignal) {
    this.#credit = new Semaphore(creditBytes, signal)
  }

  /** Waits for credit. Returns false, holding no credit, if `isWanted` is false by then. */
  async acquireCredit(bytes: number, isStillNeeded: () => boolean): Promise<boolean> {
    await this.#credit.acquire(bytes)
    if (isStillNeeded()) return true
    this.#credit.release(bytes)
    return false
  }

  /** Requires credit from {@link acquireCredit}. */
  add(topicPartition: TopicPartition, delivery: Delivery): void {
    const key = formatPartition(topicPartition)
    const existing = this.#byPartition.get(key)
    if (existing === undefined) this.#byPartition.set(key, [delivery])
    else existing.push(delivery)
  }

  /** Marks all records before `offset` as processed. */
  markProcessed(topicPartition: TopicPartition, offset: bigint): void {
    const outstanding = this.#byPartition.get(formatPartition(topicPartition)) ?? []
    const firstIncomplete = outstanding.findIndex(({ nextOffset }) => nextOffset > offset)
    const completed = outstanding.splice(
      0,
      firstIncomplete < 0 ? outstanding.length : firstIncomplete,
    )
    for (const { nextOffset, processed } of completed) processed(nextOffset)
    outstanding[0]?.processed(offset)
    this.#credit.release(bytesOf(completed))
  }

  /** Drops the outstanding deliveries of these partitions and frees their credit. */
  discard(partitions: readonly TopicPartition[]): void {
    for (const key of partitions.map(formatPartition)) {
      const outstanding = this.#byPartition.get(key) ?? []
      this.#byPartition.delete(key)
      this.#credit.release(bytesOf(outstanding))
    }
  }
}

function bytesOf(deliveries: readonly Delivery[]): number {
  return deliveries.reduce((sum, { bytes }) => sum + bytes, 0)
}
