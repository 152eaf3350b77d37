import type { Clock } from '@naru/connect-api'

interface Pausable {
  pause(): unknown
  resume(): unknown
}

export interface QueueContext {
  readonly clock: Pick<Clock, 'setTimer'>
  readonly signal: AbortSignal
  readonly config: { readonly 'max.batch.size': number }
}

const maxBytes = 1 << 20
const pollTimeoutMs = 500

/** Collects what a driver pushes, and pauses its connection while a batch is waiting. */
export class ReceiveQueue<T> {
  readonly #context: QueueContext
  readonly #connection: Pausable
  #items: T[] = []
  #bytes = 0
  #isPaused = false
  #outcome: 'end' | Error | undefined
  #wake: (() => void) | undefined

  constructor(context: QueueContext, connection: Pausable) {
    this.#context = context
    this.#connection = connection
  }

  /** Ignored after a failure: a driver may skip what it cannot decode, which would leave a gap. */
  push(item: T, bytes: number): void {
    if (this.#outcome !== undefined) return
    this.#bytes += bytes
    const count = this.#items.push(item)
    if (this.#bytes >= maxBytes || count >= this.#context.config['max.batch.size']) this.#pause()
    this.#wake?.()
  }

  end(): void {
    this.#outcome ??= 'end'
    this.#wake?.()
  }

  fail(error: Error): void {
    this.#outcome ??= error
    this.#pause()
    this.#wake?.()
  }

  /** Like `fail`, for a statement that has ended. Its connection must be able to run the next. */
  reject(error: Error): void {
    this.#outcome ??= error
    this.#resume()
    this.#wake?.()
  }

  /** Yields an empty batch twice a second while idle. A failure follows the items before it. */
  async *batches(): AsyncGenerator<T[], void> {
    for (;;) {
      this.#context.signal.throwIfAborted()
      if (this.#items.length === 0) {
        if (this.#outcome === 'end') return
        if (this.#outcome !== undefined) throw this.#outcome
        await this.#wait()
      }
      const items = this.#items
      this.#items = []
      this.#bytes = 0
      if (!(this.#outcome instanceof Error)) this.#resume()
      yield items
    }
  }

  #pause(): void {
    if (!this.#isPaused) this.#connection.pause()
    this.#isPaused = true
  }

  #resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#connection.resume()
  }

  #wait(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = () => {
        this.#wake = undefined
        timer.cancel()
        resolve()
      }
      const timer = this.#context.clock.setTimer(pollTimeoutMs, this.#wake)
    })
  }
}
