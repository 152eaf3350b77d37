import type { Clock } from '@naru/base'
import type { HttpReply } from '@naru/service-kit'

const keepAliveDelayMs = 30_000

/** A response body with backpressure. A client that stops reading is disconnected. */
export class ChunkedResponse {
  hasStarted = false
  readonly #reply: HttpReply
  readonly #clock: Clock
  readonly #stallTimeoutMs: number

  constructor(reply: HttpReply, clock: Clock, stallTimeoutMs: number) {
    this.#reply = reply
    this.#clock = clock
    this.#stallTimeoutMs = stallTimeoutMs
  }

  /** Resolves when the client is ready for more, or has gone. */
  async write(text: string): Promise<void> {
    const { raw } = this.#reply
    if (!this.hasStarted) this.#start()
    if (raw.destroyed || raw.write(text)) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#clock.setTimer(this.#stallTimeoutMs, () => raw.destroy())
    raw.on('drain', resolve).on('close', resolve)
    await promise
    raw.off('drain', resolve).off('close', resolve)
    timer.cancel()
  }

  end(text: string): void {
    if (!this.hasStarted) return void this.#reply.send(text)
    this.#reply.raw.setTimeout(this.#stallTimeoutMs).end(text)
  }

  #start(): void {
    const reply = this.#reply.hijack()
    this.hasStarted = true
    // A push query may be silent for any time, so TCP detects a client that has vanished.
    reply.request.socket.setTimeout(0).setKeepAlive(true, keepAliveDelayMs)
    reply.raw
      .writeHead(200, { 'content-type': String(reply.getHeader('content-type')) })
      .flushHeaders()
  }
}
