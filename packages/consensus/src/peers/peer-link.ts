/** One stream to another broker. Begins with a Hello, then sends the messages of each turn of the event loop as one frame. */
import {
  type Clock,
  DecodeError,
  type MessageStream,
  type StreamClose,
  type Timer,
} from '@naru/base'
import { type Frame, frameFromWire, frameToWire, type Hello } from './frame.ts'
import { FrameOutbox } from './frame-outbox.ts'

/** A process without a Hello in this time is not running. */
const helloMs = 2_000
/** A link to a process without an answer for this long is broken. TCP alone would try for a quarter of an hour. */
const silentMs = 5_000
/** A frame of this size is sent before the end of the turn. */
const frameBytes = 4 << 20

export type LinkEnd = StreamClose | 'goodbye'

export interface LinkEvents {
  /** The other side has sent its Hello. False refuses it. */
  hello(link: PeerLink, hello: Hello): boolean
  frame(link: PeerLink, frame: Frame): void
  close(link: PeerLink, end: LinkEnd): void
}

export interface LinkOptions {
  readonly stream: MessageStream
  readonly clock: Clock
  readonly self: () => Hello
  /** This side has opened the stream, and sends its Hello first. */
  readonly isOpener: boolean
  readonly events: LinkEvents
}

export class PeerLink {
  readonly #options: LinkOptions
  #peer: Hello | undefined
  readonly #outbox = new FrameOutbox({ items: 4_096, bytes: 4 * frameBytes })
  #isScheduled = false
  #isBlocked = false
  #isOver = false
  #isRetired = false
  #saidGoodbye = false
  /** Since when messages to that process have had no answer, over whichever link. */
  #silence: { sinceMs: number | undefined } = { sinceMs: undefined }
  readonly #helloTimer: Timer

  constructor(options: LinkOptions) {
    this.#options = options
    const { stream, clock, isOpener, self } = options
    this.#helloTimer = clock.setTimer(helloMs, () => stream.reset())
    stream.handle({
      message: (message) => this.#receive(message),
      drain: () => {
        this.#isBlocked = false
        this.#flush()
      },
      close: (reason) => this.#close(reason),
    })
    if (isOpener) stream.send(frameToWire({ hello: self() }))
  }

  /** Known after it has introduced itself. */
  get peer(): Hello | undefined {
    return this.#peer
  }

  get isOpener(): boolean {
    return this.#options.isOpener
  }

  /** This side has closed it, since there is another one. */
  get isRetired(): boolean {
    return this.#isRetired
  }

  /** Nothing more can be said over it. */
  get isClosed(): boolean {
    return this.#isOver || this.#isRetired
  }

  /** Joins another link to the same process: what is said over one may be answered over the other. */
  join(other: PeerLink): void {
    this.#silence = other.#silence
    this.#silence.sinceMs = undefined
  }

  /** Adds a message to the frame of this turn. */
  post(frame: Frame): void {
    if (this.isClosed) return
    const nowMs = this.#options.clock.monotonic()
    if (nowMs - (this.#silence.sinceMs ?? nowMs) > silentMs) {
      this.reset()
      return
    }
    this.#outbox.add(frame)
    if (this.#outbox.bytes >= frameBytes) this.#flush()
    else this.#schedule()
  }

  /** Adds to what is said next, whenever that is. */
  enclose(frame: Frame): void {
    if (!this.isClosed) this.#outbox.add(frame)
  }

  /** Closes the link in order, so that the other side sees no failure. */
  end(): void {
    if (this.isClosed) return
    this.#outbox.add({ isGoodbye: true })
    this.#isBlocked = false
    this.#flush()
    this.#options.stream.end()
  }

  /** Closes a link that another one to the same process has replaced. */
  retire(): void {
    this.#isRetired = true
    this.#options.stream.end()
  }

  /** Messages of a closed link that were never sent. */
  takeUnsent(): Frame | undefined {
    return this.#outbox.take()
  }

  reset(): void {
    this.#options.stream.reset()
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#options.clock.afterTurn(() => {
      this.#isScheduled = false
      this.#flush()
    })
  }

  #flush(): void {
    while (!this.isClosed && !this.#isBlocked && this.#peer !== undefined) {
      const frame = this.#outbox.take(frameBytes)
      if (frame === undefined) return
      this.#silence.sinceMs ??= this.#options.clock.monotonic()
      this.#isBlocked = !this.#options.stream.send(frameToWire(frame))
    }
  }

  #receive(message: object): void {
    if (this.#isOver) return
    this.#silence.sinceMs = undefined
    try {
      const frame = frameFromWire(message)
      if (this.#peer === undefined && !this.#greet(frame.hello)) return
      if (frame.isGoodbye === true) this.#saidGoodbye = true
      this.#options.events.frame(this, frame)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.reset()
    }
  }

  #greet(hello: Hello | undefined): boolean {
    const { stream, self, isOpener, events } = this.#options
    if (hello === undefined) throw new DecodeError('A stream that does not begin with a hello')
    // Sent before a refusal, so that the other side learns who is here.
    if (!isOpener) stream.send(frameToWire({ hello: self() }))
    this.#helloTimer.cancel()
    this.#peer = hello
    if (!events.hello(this, hello)) {
      // A refused peer counts as never connected.
      this.#peer = undefined
      stream.end()
      return false
    }
    this.#flush()
    return true
  }

  #close(reason: StreamClose): void {
    this.#isOver = true
    this.#helloTimer.cancel()
    this.#options.events.close(this, this.#saidGoodbye ? 'goodbye' : reason)
  }
}
