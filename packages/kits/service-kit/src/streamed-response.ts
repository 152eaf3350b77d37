import { addAbortListener } from 'node:events'
import { assert, type Clock } from '@naru/base'
import type { HttpReply } from './routes.ts'

export interface StreamedResponseOptions {
  /** Also aborts the response's `signal`. */
  readonly shutdown?: AbortSignal
  /**
   * Replaces the server's idle timeout. The response may then be silent for any time, even before
   * it begins, and a client that reads nothing of a write for `timeoutMs` is disconnected.
   */
  readonly stall?: { readonly clock: Clock; readonly timeoutMs: number }
}

/** Large writes are sliced, so that the progress of a slow client is visible. */
const sliceBytes = 64 << 10
const keepAliveDelayMs = 30_000

/**
 * A response that is sent in parts, with backpressure. Until it has begun, the route may still
 * throw or send an error. Disposal ends a response that has begun.
 */
export class StreamedResponse implements Disposable {
  readonly #reply: HttpReply
  readonly #stall: StreamedResponseOptions['stall']
  readonly #ending = new AbortController()
  readonly #resources = new DisposableStack()
  /** Resolve the writes that wait for the client. */
  readonly #waiting = new Set<() => void>()
  #hasBegun = false
  #unsentBytes = 0
  #transferredBytes = 0

  constructor(reply: HttpReply, { shutdown, stall }: StreamedResponseOptions = {}) {
    const { method, url, config } = reply.request.routeOptions
    assert(config.isLongLived === true, `${method} ${url} must declare isLongLived`)
    this.#reply = reply
    this.#stall = stall
    const { socket } = reply.request
    const onClose = () => {
      this.#ending.abort()
      for (const wake of this.#waiting) wake()
    }
    // A pipelined response emits no `close` event of its own.
    socket.setMaxListeners(0).once('close', onClose)
    if (socket.destroyed) onClose()
    this.#resources.defer(() => socket.off('close', onClose))
    // Without the idle timeout, TCP detects a client that has vanished.
    if (stall) socket.setTimeout(0).setKeepAlive(true, keepAliveDelayMs)
    if (shutdown) this.#resources.use(addAbortListener(shutdown, () => this.#ending.abort()))
  }

  /** Aborts when the client disconnects or the service shuts down. */
  get signal(): AbortSignal {
    return this.#ending.signal
  }

  get hasBegun(): boolean {
    return this.#hasBegun
  }

  /** The size of the writes in progress. */
  get unsentBytes(): number {
    return this.#unsentBytes
  }

  get transferredBytes(): number {
    return this.#transferredBytes
  }

  /** Commits to status 200, unless the response has begun. Other headers of the reply are lost. */
  begin(contentType = String(this.#reply.getHeader('content-type'))): void {
    if (this.#hasBegun) return
    this.#hasBegun = true
    this.#reply.hijack().raw.writeHead(200, {
      'content-type': contentType,
      'cache-control': 'no-store',
      'x-accel-buffering': 'no',
      'x-content-type-options': 'nosniff',
    })
  }

  /**
   * Begins the response if necessary; an empty text sends only the headers. Resolves when the
   * kernel has the text or the client is gone, and never rejects. A write of more than 64 KiB must
   * complete before the next one.
   */
  async write(text: string): Promise<void> {
    this.begin()
    const { raw, request } = this.#reply
    if (text === '') return raw.flushHeaders()
    const bytes = Buffer.from(text)
    this.#unsentBytes += bytes.length
    for (let start = 0; start < bytes.length && !request.socket.destroyed; start += sliceBytes) {
      await this.#writeSlice(bytes.subarray(start, start + sliceBytes))
    }
    this.#unsentBytes -= bytes.length
  }

  /** Sends the last part. If nothing has been sent, it is the whole of an ordinary response. */
  end(text = ''): void {
    const { raw } = this.#reply
    if (!this.#hasBegun) return void this.#reply.send(text)
    if (this.#stall) raw.setTimeout(this.#stall.timeoutMs)
    raw.end(text)
  }

  /** Closes the connection, so the client can tell that the response is incomplete. */
  disconnect(): void {
    this.#reply.hijack().request.socket.destroy()
  }

  [Symbol.dispose](): void {
    const { raw } = this.#reply
    if (this.#hasBegun && !raw.writableEnded) this.end()
    // A client may also stall in an ordinary response.
    if (this.#stall && !this.#hasBegun) raw.setTimeout(this.#stall.timeoutMs)
    this.#resources.dispose()
  }

  async #writeSlice(slice: Buffer): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#stall?.clock.setTimer(this.#stall.timeoutMs, () => this.disconnect())
    this.#waiting.add(resolve)
    this.#reply.raw.write(slice, () => resolve())
    await promise
    this.#waiting.delete(resolve)
    timer?.cancel()
    this.#transferredBytes += slice.length
  }
}
