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
/** Keys per generation. Up to two generations are retained. */
export const keysPerGeneration = 50_000

/** A two-generation cache: rotation evicts the entire older generation. */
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
    if (this.#newer.size >= keysPerGeneration) this.#rotate()
  }

  /** Drops the older generation when it is due. */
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
