/** A condition variable. Waiters must check their condition again when they resume. */
export class Condition {
  #next: PromiseWithResolvers<void> | undefined

  /** Resolves at the next `notify`, or when `signal` aborts. */
  async wait(signal?: AbortSignal): Promise<void> {
    if (signal?.aborted) return
    const notify = () => this.notify()
    signal?.addEventListener('abort', notify)
    this.#next ??= Promise.withResolvers()
    await this.#next.promise
    signal?.removeEventListener('abort', notify)
  }

  notify(): void {
    this.#next?.resolve()
    this.#next = undefined
  }
}
