/**
 * Deduplicates batches by idempotency key, even when retried through another broker. Each batch is
 * the only one of a synthetic producer whose ID is derived from the key. Retention is bounded by
 * time and count.
 */
import type { ProducerEntry } from './producer-entry.ts'

/**
 * How long a key is retained, measured on the broker's clock because record timestamps are
 * arbitrary.
 */
export const keyRetentionMs = 120_000n
/** Keys per generation. Up to two generations are retained. */
export const keysPerGeneration = 50_000

/** A two-generation cache: rotation evicts the entire older generation. */
export class KeyedBatches {
  #older = new Map<bigint, ProducerEntry>()
  #newer = new Map<bigint, ProducerEntry>()
  #rotatedMs = 0n

  get size(): number {
    return this.#older.size + this.#newer.size
  }

  get(producerId: bigint): ProducerEntry | undefined {
    return this.#newer.get(producerId) ?? this.#older.get(producerId)
  }

  *entries(): Generator<ProducerEntry> {
    yield* this.#older.values()
    yield* this.#newer.values()
  }

  add(entry: ProducerEntry): void {
    if (this.#newer.size >= keysPerGeneration) this.#rotate()
    this.#newer.set(entry.producerId, entry)
  }

  delete(producerId: bigint): void {
    this.#older.delete(producerId)
    this.#newer.delete(producerId)
  }

  /** Drops the older generation when it is due. */
  expire(nowMs: bigint): void {
    if (nowMs - this.#rotatedMs < keyRetentionMs) return
    this.#rotatedMs = nowMs
    this.#rotate()
  }

  clear(): void {
    this.#older.clear()
    this.#newer.clear()
  }

  #rotate(): void {
    this.#older = this.#newer
    this.#newer = new Map()
  }
}
