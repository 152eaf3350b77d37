import { once } from 'node:events'
import { type Clock, sleep } from '@naru/base'
import { type Caller, HttpError, type HttpReply } from '@naru/service-kit'
import { toConsoleError } from './errors.ts'

/** Well below `idle.timeout.ms`, and the timeouts of common proxies. */
const heartbeatMs = 15_000

/** Sends Server-Sent Events with backpressure, and limits the number of open streams. */
export class EventStreams {
  readonly #maxStreams: number
  readonly #clock: Clock
  readonly #shutdown: AbortSignal
  /** The principal of each open stream. */
  readonly #owners: string[] = []

  constructor(maxStreams: number, clock: Clock, shutdown: AbortSignal) {
    this.#maxStreams = maxStreams
    this.#clock = clock
    this.#shutdown = shutdown
  }

  /**
   * Sends each value of `source` as JSON, and then an `end` or `error` event. An error before the
   * first value is an ordinary error response.
   */
  async serve(reply: HttpReply, source: (signal: AbortSignal) => AsyncIterable<unknown>) {
    using resources = this.reserve(reply.request.caller)
    const signal = this.#signalOf(reply, resources)
    const { raw } = reply
    try {
      for await (const value of source(signal)) {
        if (!raw.headersSent) this.#begin(reply, signal)
        if (!raw.write(`data: ${JSON.stringify(value)}\n\n`)) await once(raw, 'drain', { signal })
      }
      if (!raw.headersSent) this.#begin(reply, signal)
      // Without the `end` event, the browser reconnects.
      raw.end(signal.aborted ? '' : 'event: end\ndata: {}\n\n')
    } catch (cause) {
      if (signal.aborted) return void reply.hijack().raw.destroy()
      if (!raw.headersSent) throw cause
      const error = toConsoleError(cause)
      const { statusCode: status, message } =
        error instanceof HttpError ? error : new HttpError(503, 'The stream was interrupted')
      raw.end(`event: error\ndata: ${JSON.stringify({ status, message })}\n\n`)
    }
  }

  /** Counts as a stream until it is disposed of, for other requests that hold record batches. */
  reserve({ principal, isAuthenticated }: Caller): DisposableStack {
    const owners = this.#owners
    if (owners.length >= this.#maxStreams)
      throw new HttpError(429, `${this.#maxStreams} streams are already open (max.streams)`)
    const own = owners.filter((owner) => owner === principal).length
    if (isAuthenticated && own >= this.#maxStreams / 2)
      throw new HttpError(429, `${principal} already has ${own} open streams (half of max.streams)`)
    const resources = new DisposableStack()
    owners.push(principal)
    resources.defer(() => void owners.splice(owners.indexOf(principal), 1))
    return resources
  }

  /** Aborts when the client disconnects, the console shuts down or the stream ends. */
  #signalOf({ request: { socket } }: HttpReply, resources: DisposableStack): AbortSignal {
    const ending = resources.adopt(new AbortController(), (controller) => controller.abort())
    const abort = () => ending.abort()
    socket.once('close', abort)
    resources.defer(() => socket.off('close', abort))
    if (socket.destroyed) abort()
    return AbortSignal.any([ending.signal, this.#shutdown])
  }

  #begin(reply: HttpReply, signal: AbortSignal): void {
    reply.hijack().raw.writeHead(200, {
      'content-type': 'text/event-stream',
      'cache-control': 'no-store',
      'x-accel-buffering': 'no',
      'x-content-type-options': 'nosniff',
    })
    void this.#sendHeartbeats(reply, signal)
  }

  async #sendHeartbeats({ raw }: HttpReply, signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(this.#clock, heartbeatMs, signal)
      if (signal.aborted) return
      // A client that has stopped reading must reach the idle timeout.
      if (!raw.writableNeedDrain) raw.write(':\n\n')
    }
  }
}
