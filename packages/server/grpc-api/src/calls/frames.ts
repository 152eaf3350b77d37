import type { ServerDuplexStream } from '@grpc/grpc-js'
import { isError, type Result } from '@naru/model'
import { readWhenFlowing } from '@naru/rpc'

type Next<T> = IteratorResult<T, undefined>
const end = { done: true, value: undefined } as const

/**
 * Iterates over a call's inbound messages on demand, so unread messages apply backpressure to the
 * client. Also ends when the signal aborts. A malformed frame aborts the signal, with the rejection
 * as its reason.
 */
export class Frames<T extends object> implements AsyncIterableIterator<T, undefined> {
  readonly #call: ServerDuplexStream<T, object>
  readonly #buffered: T[] = []
  #waiter: ((next: Next<T>) => void) | undefined
  #isClosed = false

  constructor(call: ServerDuplexStream<T, object>, abort: AbortController) {
    this.#call = call
    readWhenFlowing(call)
    call.on('data', (frame: Result<T>) => {
      call.pause()
      if (isError(frame)) abort.abort(frame)
      else if (this.#waiter === undefined) this.#buffered.push(frame)
      else this.#deliver({ done: false, value: frame })
    })
    call.on('end', () => this.#finish())
    abort.signal.addEventListener('abort', () => this.#finish())
    call.pause()
  }

  next(): Promise<Next<T>> {
    const frame = this.#buffered.shift()
    if (frame !== undefined) return Promise.resolve({ done: false, value: frame })
    if (this.#isClosed) return Promise.resolve(end)
    return new Promise((resolve) => {
      this.#waiter = resolve
      this.#call.resume()
    })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  #deliver(next: Next<T>): void {
    this.#waiter?.(next)
    this.#waiter = undefined
  }

  #finish(): void {
    this.#isClosed = true
    this.#deliver(end)
  }
}
