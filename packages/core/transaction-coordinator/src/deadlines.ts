/** Limits the cost of scanning many deadlines that expire one after another. */
const minScanIntervalMs = 25

/** Deadlines that are cheap to set and clear, because nearly all are cleared before they expire. */
export class Deadlines<K> {
  readonly #deadlines = new Map<K, number>()
  #nextMs = Number.POSITIVE_INFINITY

  /** When to call `takeExpired`. May be early. */
  get nextMs(): number {
    return this.#nextMs
  }

  set(key: K, deadlineMs: number): void {
    this.#deadlines.set(key, deadlineMs)
    this.#nextMs = Math.min(this.#nextMs, deadlineMs)
  }

  /** Returns whether the key had a deadline. */
  delete(key: K): boolean {
    return this.#deadlines.delete(key)
  }

  takeExpired(nowMs: number): K[] {
    if (nowMs < this.#nextMs) return []
    const expired: K[] = []
    let nextMs = Number.POSITIVE_INFINITY
    for (const [key, deadlineMs] of this.#deadlines) {
      if (deadlineMs <= nowMs) expired.push(key)
      else nextMs = Math.min(nextMs, deadlineMs)
    }
    for (const key of expired) this.#deadlines.delete(key)
    this.#nextMs = Math.max(nextMs, nowMs + minScanIntervalMs)
    return expired
  }
}
