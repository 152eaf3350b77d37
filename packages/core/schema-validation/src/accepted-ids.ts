/**
 * Caches the schema ids that have passed validation, so that a broker need not ask the schema
 * registry for every produced batch. Rejections are not cached, so unknown ids evict nothing, and a
 * schema is valid as soon as it is registered.
 */
export class AcceptedIds {
  readonly #capacity: number
  readonly #refreshMs: number
  /** When each key is due to be looked up again. The first is the least recently confirmed. */
  readonly #dueMs = new Map<string, number>()

  constructor({ capacity, refreshMs }: { capacity: number; refreshMs: number }) {
    this.#capacity = capacity
    this.#refreshMs = refreshMs
  }

  /** A stale key is still accepted. Only one caller in `refreshMs` is asked to look it up again. */
  check(key: string, nowMs: number): 'fresh' | 'stale' | 'missing' {
    const dueMs = this.#dueMs.get(key)
    if (dueMs === undefined) return 'missing'
    if (nowMs < dueMs) return 'fresh'
    this.add(key, nowMs)
    return 'stale'
  }

  add(key: string, nowMs: number): void {
    this.#dueMs.delete(key)
    this.#dueMs.set(key, nowMs + this.#refreshMs)
    if (this.#dueMs.size > this.#capacity) this.delete(this.#dueMs.keys().next().value as string)
  }

  delete(key: string): void {
    this.#dueMs.delete(key)
  }
}
