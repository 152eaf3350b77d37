/**
 * Writes messages to a client with backpressure: senders wait while `limit` writes are pending.
 * grpc-js itself would buffer without bound.
 */
export class BoundedWriter<Message> {
  readonly #call: { write(message: Message, onFlushed: () => void): unknown }
  readonly #signal: AbortSignal
  readonly #limit: number
  #pendingWrites = 0
  #waiters: (() => void)[] = []

  /** Aborting the signal releases all waiting senders. */
  constructor(
    call: { write(message: Message, onFlushed: () => void): unknown },
    { limit, signal }: { readonly limit: number; readonly signal: AbortSignal },
  ) {
    this.#call = call
    this.#signal = signal
    this.#limit = limit
    signal.addEventListener('abort', () => this.#wake())
  }

  /** Resolves when there is capacity for another message. */
  async send(message: Message): Promise<void> {
    if (this.#signal.aborted) return
    this.#pendingWrites++
    this.#call.write(message, () => {
      this.#pendingWrites--
      this.#wake()
    })
    while (this.#pendingWrites >= this.#limit && !this.#signal.aborted) {
      await new Promise<void>((resolve) => this.#waiters.push(resolve))
    }
  }

  #wake(): void {
    for (const resolve of this.#waiters.splice(0)) resolve()
  }
}
