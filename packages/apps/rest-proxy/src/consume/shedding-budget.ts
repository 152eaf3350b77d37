import type { MemoryKind, MemoryLease, MemoryPool } from '@naru/base'
import type { Budgeted, ReadBudget } from '@naru/client/internal'
import { stages } from '../context.ts'
import { outOfMemory } from '../errors.ts'

/**
 * Charges a consumer's fetched and decoded batches to the proxy's memory pool. If the pool is full,
 * the read fails instead of waiting, because the records can be dropped and fetched again.
 */
export class SheddingBudget implements ReadBudget, Disposable {
  readonly allowsPrefetch = false
  readonly maxBatchBytes = 32 << 20
  readonly #pool: MemoryPool
  readonly #fetched: MemoryLease
  readonly #decoded: MemoryLease

  constructor(pool: MemoryPool) {
    this.#pool = pool
    this.#fetched = pool.charge(stages.fetched, 0)
    this.#decoded = pool.charge(stages.sending, 0)
  }

  heldBytes(kind: MemoryKind): number {
    if (kind === stages.fetched) return this.#fetched.bytes
    return kind === stages.sending ? this.#decoded.bytes : 0
  }

  /** Charges after the fetch, so that an idle long poll holds nothing. */
  async fetch<T>(run: () => Promise<T>, sizeOf: (value: T) => number): Promise<Budgeted<T>> {
    const value = await run()
    const bytes = sizeOf(value)
    if (bytes > 0 && this.#pool.available(stages.fetched) === 0) throw outOfMemory()
    const lease = this.#fetched
    lease.resize(lease.bytes + bytes)
    return { value, [Symbol.dispose]: () => lease.resize(lease.bytes - bytes) }
  }

  async decode<T>(run: () => T, sizeOf: (value: T) => number): Promise<T> {
    this.releaseDecoded()
    // Does not test `available`, which this consumer's own fetch may have brought to 0. Rejecting
    // would free that fetch and end the shortage, so the pool would never evict the stalled clients
    // that hold the rest.
    if (this.#pool.isOverdrawn(stages.sending)) throw outOfMemory()
    const value = run()
    this.#decoded.resize(sizeOf(value))
    return value
  }

  releaseDecoded(): void {
    this.#decoded.resize(0)
  }

  [Symbol.dispose](): void {
    this.#fetched.release()
    this.#decoded.release()
  }
}
