/** A counting semaphore that grants permits in FIFO order. */
export class Semaphore {
  #permits: number
  readonly #waiters: (() => void)[] = []

  constructor(permits: number) {
    this.#permits = permits
  }

  get waiterCount(): number {
    return this.#waiters.length
  }

  acquire(): Promise<void> {
    if (this.#permits === 0) return new Promise((resolve) => this.#waiters.push(resolve))
    this.#permits--
    return Promise.resolve()
  }

  release(): void {
    const next = this.#waiters.shift()
    if (next === undefined) this.#permits++
    else next()
  }
}
