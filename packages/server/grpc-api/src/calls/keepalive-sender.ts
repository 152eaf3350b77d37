import type { Clock, Timer } from '@naru/base'

/** Interval of the idle frames that serve as heartbeats to the client. */
const idleIntervalMs = 3_000

/** Sends the frames of a stream, and ensures that one is sent in every idle interval. */
export class KeepaliveSender<Frame> implements Disposable {
  readonly #stream: { send(frame: Frame): Promise<void> }
  readonly #clock: Pick<Clock, 'setTimer' | 'monotonic'>
  readonly #idleFrame: Frame
  #timer: Timer | undefined
  #lastSentMs: number
  /** Frames that are not yet flushed to the client. */
  #pendingWrites = 0

  constructor(
    stream: { send(frame: Frame): Promise<void> },
    clock: Pick<Clock, 'setTimer' | 'monotonic'>,
    idleFrame: NoInfer<Frame>,
  ) {
    this.#stream = stream
    this.#clock = clock
    this.#idleFrame = idleFrame
    this.#lastSentMs = clock.monotonic()
  }

  /** Sends idle frames until disposal. */
  start(): this {
    const remainingMs = Math.ceil(this.#lastSentMs + idleIntervalMs - this.#clock.monotonic())
    if (remainingMs <= 0 && this.#pendingWrites === 0) void this.send(this.#idleFrame)
    const delayMs = remainingMs > 0 ? remainingMs : idleIntervalMs
    this.#timer = this.#clock.setTimer(delayMs, () => this.start())
    return this
  }

  async send(frame: Frame): Promise<void> {
    this.#lastSentMs = this.#clock.monotonic()
    this.#pendingWrites++
    await this.#stream.send(frame)
    this.#pendingWrites--
  }

  [Symbol.dispose](): void {
    this.#timer?.cancel()
  }
}
