/**
 * Deduplicates batches by idempotency key, even when retried through another broker. Each batch is
 * the only one of a synthetic producer whose ID is derived from the key. Retention is bounded by
 * time and count.
 */
import { ProducerTable } from './producer-table.ts'

/**
 * How long a key is retained, measured on the broker's clock because record timestamps are
 * arbitrary.
 */
export const keyRetentionMs = 120_000n
/** The capacity of each of the two tables. */
export const keysPerTable = 50_000

/** A cache of two tables: rotation evicts the entire older table. */
export class KeyedBatches {
  #older = new ProducerTable()
  #newer = new ProducerTable()
  #rotatedMs = 0n

  get size(): number {
    return this.#older.size + this.#newer.size
  }

  get tables(): readonly ProducerTable[] {
    return [this.#older, this.#newer]
  }

  /** The table that has the key, or else the one to which it would be added. */
  tableOf(producerId: bigint): ProducerTable {
    return this.#older.get(producerId) === undefined ? this.#newer : this.#older
  }

  /** Must precede the addition of a key. */
  makeRoom(): void {
    if (this.#newer.size >= keysPerTable) this.#rotate()
  }

  /** Drops the older table when it is due. */
  expire(nowMs: bigint): void {
    if (nowMs - this.#rotatedMs < keyRetentionMs) return
    this.#rotatedMs = nowMs
    this.#rotate()
  }

  #rotate(): void {
    this.#older = this.#newer
    this.#newer = new ProducerTable()
  }
}
