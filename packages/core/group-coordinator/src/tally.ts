/** Counts the occurrences of keys. A key whose count drops to zero is forgotten. */
export class Tally<K> {
  readonly #counts = new Map<K, number>()

  /** In the order in which the keys appeared. */
  get counts(): ReadonlyMap<K, number> {
    return this.#counts
  }

  count(key: K): number {
    return this.#counts.get(key) ?? 0
  }

  /** Returns whether the key has appeared or disappeared. */
  add(key: K, delta: 1 | -1): boolean {
    const count = this.count(key) + delta
    if (count === 0) this.#counts.delete(key)
    else this.#counts.set(key, count)
    return count === 0 || count === delta
  }

  /** A tie goes to the key that appeared first. */
  mostFrequent(): K | undefined {
    const [first] = [...this.#counts].sort(([, a], [, b]) => b - a)
    return first?.[0]
  }
}
