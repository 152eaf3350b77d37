/** Counts unfinished operations without holding a promise for each. */
export class WaitGroup {
  #count = 0
  #idle: PromiseWithResolvers<void> | undefined

  get isIdle(): boolean {
    return this.#count === 0
  }

  add(): void {
    this.#count++
  }

  done(): void {
    if (--this.#count > 0) return
    this.#idle?.resolve()
    this.#idle = undefined
  }

  /** Resolves when the count is zero. */
  wait(): Promise<void> {
    if (this.isIdle) return Promise.resolve()
    this.#idle ??= Promise.withResolvers()
    return this.#idle.promise
  }
}
