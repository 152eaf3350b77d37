/** A flow-control window: a semaphore that limits the bytes in flight. */
export class ByteWindow {
  readonly #size: number
  readonly #signal: AbortSignal | undefined
  #inFlightBytes = 0
  #waiters: (() => void)[] = []

  /** Aborting the signal releases all waiters. */
  constructor(size: number, signal?: AbortSignal) {
    this.#size = size
    this.#signal = signal
    signal?.addEventListener('abort', () => this.release(0))
  }

  /**
   * Resolves once the bytes are acquired. A request larger than the window waits until nothing else
   * is in flight.
   */
  async acquire(bytes: number): Promise<void> {
    while (
      this.#inFlightBytes > 0 &&
      this.#inFlightBytes + bytes > this.#size &&
      !this.#isAborted
    ) {
      await this.#nextRelease()
    }
    this.#inFlightBytes += bytes
  }

  release(bytes: number): void {
    this.#inFlightBytes -= bytes
    for (const resolve of this.#waiters.splice(0)) resolve()
  }

  /** Resolves when no bytes are in flight. */
  async whenDrained(): Promise<void> {
    while (this.#inFlightBytes > 0 && !this.#isAborted) await this.#nextRelease()
  }

  get #isAborted(): boolean {
    return this.#signal?.aborted === true
  }

  #nextRelease(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve))
  }
}
