/**
 * Runs the tasks of each key one at a time, in the order of their submission, and those of
 * different keys concurrently. An idle key holds no memory.
 *
 * A key is a chain of promises rather than a `SerialQueue`, which is too expensive to create for
 * each record or batch.
 */
export class KeyedQueue<Key> {
  /** Resolves when the last task of the key has settled. */
  readonly #tails = new Map<Key, Promise<void>>()

  /** Settles with the outcome of `task`, which never starts before this call has returned. */
  run<T>(key: Key, task: () => T | Promise<T>): Promise<T> {
    const result = this.drain(key).then(task)
    const forget = () => {
      if (this.#tails.get(key) === tail) this.#tails.delete(key)
    }
    const tail = result.then(forget, forget)
    this.#tails.set(key, tail)
    return result
  }

  /** Resolves when the tasks submitted so far for `key` have settled. Never rejects. */
  drain(key: Key): Promise<void> {
    return this.#tails.get(key) ?? Promise.resolve()
  }
}
