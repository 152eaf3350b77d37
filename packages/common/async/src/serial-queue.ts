import pLimit from 'p-limit'

/** Runs tasks one at a time, in the order of their submission. */
export class SerialQueue {
  readonly #limit = pLimit(1)
  readonly #stopsOnFailure: boolean
  #failure: { readonly error: unknown } | undefined
  #size = 0

  /**
   * With `stopsOnFailure`, the first failure is permanent: later tasks do not run, and reject with
   * its error. Use it when a task relies on the effects of the earlier ones.
   */
  constructor({ stopsOnFailure = false } = {}) {
    this.#stopsOnFailure = stopsOnFailure
  }

  /** The number of tasks that are running or waiting. */
  get size(): number {
    return this.#size
  }

  /** Settles with the outcome of `task`, which never starts before this call has returned. */
  run<T>(task: () => T | Promise<T>): Promise<T> {
    this.#size++
    return this.#limit(async () => {
      try {
        this.#throwIfStopped()
        return await task()
      } catch (error) {
        if (this.#stopsOnFailure) this.#failure = { error }
        throw error
      } finally {
        this.#size--
      }
    })
  }

  /**
   * Resolves when the tasks submitted so far have settled. Rejects only if a failure has stopped
   * the queue.
   */
  drain(): Promise<void> {
    return this.#limit(() => this.#throwIfStopped())
  }

  #throwIfStopped(): void {
    if (this.#failure !== undefined) throw this.#failure.error
  }
}
