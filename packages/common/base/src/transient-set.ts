/**
 * A long-lived set of short-lived members. `Set` and `Map` rehash on deletion, and each obsolete
 * table references its successor. Once V8 promotes one table to the old generation, all later
 * tables and their members are promoted too and retained until the next full GC: megabytes per
 * second on a busy broker. This class breaks the chain by allocating a new `Set` whenever it
 * becomes empty.
 *
 * Iteration is weakly consistent: it may miss added members and yield deleted ones.
 */
export class TransientSet<T> implements Iterable<T> {
  #members = new Set<T>()

  get size(): number {
    return this.#members.size
  }

  has(member: T): boolean {
    return this.#members.has(member)
  }

  add(member: T): void {
    this.#members.add(member)
  }

  /** Returns whether the set contained `member`. */
  delete(member: T): boolean {
    if (this.#members.size !== 1) return this.#members.delete(member)
    if (!this.#members.has(member)) return false
    this.#members = new Set()
    return true
  }

  clear(): void {
    if (this.#members.size > 0) this.#members = new Set()
  }

  [Symbol.iterator](): Iterator<T> {
    return this.#members.values()
  }
}
