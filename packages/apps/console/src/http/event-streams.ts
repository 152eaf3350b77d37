import { type Clock, sleep } from '@naru/base'
import {
  type Caller,
  type CallerLimit,
  HttpError,
  type HttpReply,
  StreamedResponse,
} from '@naru/service-kit'
import { toConsoleError } from './errors.ts'

/** Well below `idle.timeout.ms`, and the timeouts of common proxies. */
const heartbeatMs = 15_000

/** Sends Server-Sent Events with backpressure, and limits the number of open streams. */
export class EventStreams {
  readonly #limit: CallerLimit
  readonly #clock: Clock
  readonly #shutdown: AbortSignal

  constructor(limit: CallerLimit, clock: Clock, shutdown: AbortSignal) {
    this.#limit = limit
    this.#clock = clock
    this.#shutdown = shutdown
  }

  /**
   * Sends each value of `source` as JSON, and then an `end` or `error` event. An error before the
   * first value is an ordinary error response.
   */
  async serve(reply: HttpReply, source: (signal: AbortSignal) => AsyncIterable<unknown>) {
    using resources = this.reserve(reply.request.caller)
    const response = resources.use(new StreamedResponse(reply, { shutdown: this.#shutdown }))
    const ending = resources.adopt(new AbortController(), (controller) => controller.abort())
    const signal = AbortSignal.any([response.signal, ending.signal])
    // Shutdown does not wait for a client that has stopped reading.
    response.signal.addEventListener('abort', () => {
      if (response.unsentBytes > 0) response.disconnect()
    })
    try {
      for await (const value of source(signal)) {
        signal.throwIfAborted()
        this.#begin(response, signal)
        await response.write(`data: ${JSON.stringify(value)}\n\n`)
      }
      this.#begin(response, signal)
      // Without the `end` event, the browser reconnects.
      response.end(signal.aborted ? '' : 'event: end\ndata: {}\n\n')
    } catch (cause) {
      if (signal.aborted) return response.disconnect()
      if (!response.hasBegun) throw cause
      const error = toConsoleError(cause)
      const { statusCode: status, message } =
        error instanceof HttpError ? error : new HttpError(503, 'The stream was interrupted')
      response.end(`event: error\ndata: ${JSON.stringify({ status, message })}\n\n`)
    }
  }

  /**
   * Takes one of the caller's stream slots until the result is disposed of. Ordinary requests that
   * read records take one too, because they keep record batches in memory as a stream does.
   */
  reserve(caller: Caller): DisposableStack {
    const resources = new DisposableStack()
    resources.use(this.#limit.acquire(caller))
    return resources
  }

  #begin(response: StreamedResponse, signal: AbortSignal): void {
    if (response.hasBegun) return
    response.begin('text/event-stream')
    void this.#sendHeartbeats(response, signal)
  }

  async #sendHeartbeats(response: StreamedResponse, signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(this.#clock, heartbeatMs, signal)
      if (signal.aborted) return
      // A client that has stopped reading must reach the idle timeout.
      if (response.unsentBytes === 0) await response.write(':\n\n')
    }
  }
}
