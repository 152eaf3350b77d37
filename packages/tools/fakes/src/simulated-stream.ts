/**
 * A stream between two processes, opened by side 0. The open, the messages and the close reach the
 * other side through a queue.
 */
import type { Clock, MessageStream, StreamClose, StreamService } from '@naru/base'
import { copyMessage } from './plain-data.ts'
import type { SimulatedLinks } from './simulated-links.ts'
import type { SimulatedProcess } from './simulated-process.ts'
import { type BlockReason, type Item, StreamQueue } from './stream-queue.ts'

export type Side = 0 | 1
type Events = Parameters<MessageStream['handle']>[0]

/** The network services that a stream depends on. */
export interface StreamEnvironment {
  readonly clock: Clock
  readonly links: SimulatedLinks
  readonly limits: StreamLimits
  readonly codecs: StreamCodecs
  delayMs(): number
  /** Returns the reason, if any, that `item` cannot currently cross the link. */
  blockReason(
    stream: SimulatedStream,
    link: readonly [string, string],
    item: Item,
  ): BlockReason | undefined
  /** Returns the accepting process, or undefined if there is no listener. */
  accept(stream: SimulatedStream): SimulatedProcess | undefined
  /** Decides whether a message is delivered or resets the stream. */
  deliveryOutcome(from: string, to: string): 'arrives' | 'resets' | 'half-open'
  /** Returns a random integer in [0, limit). */
  below(limit: number): number
  trace(stream: SimulatedStream, kind: string, ...fields: readonly (string | number)[]): void
  /** Reports a violation of the MessageStream contract. */
  reportMisuse(problem: string): never
  onFinished(stream: SimulatedStream): void
}

export interface StreamLimits {
  /** `send` returns false once this many messages or bytes are buffered in one direction. */
  readonly windowMessages: number
  readonly windowBytes: number
  /** Messages that may be sent without waiting for `drain`. Exceeding this is a sender bug. */
  readonly maxOverrun: number
  readonly connectTimeoutMs: number
}

/** Codecs for each direction of a service. Without them messages arrive as they were sent. */
export type StreamCodecs = Readonly<
  Partial<
    Record<StreamService, { readonly request: MessageCodec; readonly response: MessageCodec }>
  >
>

/** Converts a message to and from its wire format. */
export interface MessageCodec {
  encode(message: object): Buffer
  decode(bytes: Buffer): object | undefined
}

/** The headers of IP, TCP, HTTP/2 and gRPC. */
const headerBytes = 66

/** The handlers of a stream that was reset before it had any. */
const noopHandlers: Events = { message() {}, drain() {}, close() {} }

/** One process's end of a stream. */
class StreamEnd implements MessageStream {
  readonly process: SimulatedProcess
  events: Events | undefined
  /** A closed end receives no further events except `close`. */
  isClosed = false
  isEnding = false
  isConnecting = false
  #overrun = 0
  readonly #env: StreamEnvironment
  readonly #queue: StreamQueue
  readonly #incoming: StreamQueue
  readonly #service: StreamService
  readonly #codec: MessageCodec | undefined
  readonly #onReset: () => void

  constructor(options: {
    process: SimulatedProcess
    env: StreamEnvironment
    queue: StreamQueue
    incoming: StreamQueue
    service: StreamService
    codec: MessageCodec | undefined
    onReset: () => void
  }) {
    this.process = options.process
    this.#env = options.env
    this.#queue = options.queue
    this.#incoming = options.incoming
    this.#service = options.service
    this.#codec = options.codec
    this.#onReset = options.onReset
  }

  get isWaitingForDrain(): boolean {
    return this.#overrun > 0
  }

  get receivedBytes(): number {
    return this.#incoming.receivedBytes
  }

  handle(events: Events): void {
    if (this.events !== undefined)
      this.#env.reportMisuse('handle() must be called only once per stream')
    this.events = events
  }

  send(message: object): boolean {
    if (this.isClosed || this.isEnding) return true
    const { limits } = this.#env
    if (this.#overrun > limits.maxOverrun) {
      this.#env.reportMisuse(
        `${this.#overrun} messages were sent without waiting for the drain event, limit is ${limits.maxOverrun}`,
      )
    }
    this.#queue.push(this.#copyToItem(message))
    const { length, bytes } = this.#queue.buffered
    const hasCapacity = length < limits.windowMessages && bytes < limits.windowBytes
    if (hasCapacity && this.#overrun === 0) return true
    this.#overrun++
    return false
  }

  end(): void {
    if (this.isClosed || this.isEnding) return
    this.isEnding = true
    this.#queue.push({ kind: 'close', reason: 'ended' })
  }

  reset(): void {
    if (this.isClosed) return
    this.events ??= noopHandlers
    this.#onReset()
  }

  /** Emits `drain` once half of the window is free. */
  maybeDrain(): void {
    const { windowMessages, windowBytes } = this.#env.limits
    const { length, bytes } = this.#queue.buffered
    const isHalfEmpty = length <= windowMessages / 2 && bytes <= windowBytes / 2
    if (this.isClosed || this.#overrun === 0 || !isHalfEmpty) return
    this.#overrun = 0
    this.process.setTimer(0, () => {
      if (!this.isClosed && !this.isEnding && this.#overrun === 0) this.events?.drain()
    })
  }

  #copyToItem(message: object): Item {
    try {
      const { copy, bytes, digest } = copyMessage(message, this.#service === 'replication')
      const encoded = this.#codec?.encode(copy)
      const decoded = (encoded && this.#codec?.decode(encoded)) ?? copy
      const wireBytes = headerBytes + (encoded?.length ?? bytes)
      return { kind: 'message', message: decoded, bytes, wireBytes, digest }
    } catch (error) {
      if (error instanceof TypeError) this.#env.reportMisuse(error.message)
      throw error
    }
  }
}

export class SimulatedStream {
  readonly id: number
  readonly service: StreamService
  /** Host names, indexed by side. */
  readonly hosts: readonly [string, string]
  readonly port: number
  readonly #env: StreamEnvironment
  readonly #queues: readonly [StreamQueue, StreamQueue]
  readonly #opener: StreamEnd
  #acceptor: StreamEnd | undefined
  /** No traffic is delivered, although one end may still be open. */
  #isBlackholed = false
  #isFinished = false
  /** By sending host. */
  readonly #stalledUntilMs = new Map<string, number>()
  readonly #isHanging: boolean
  #cancelConnectTimer: () => void = () => {}

  constructor(
    env: StreamEnvironment,
    options: {
      id: number
      service: StreamService
      hosts: readonly [string, string]
      port: number
      opener: SimulatedProcess
      /** Whether the connection attempt gets no response. */
      isHanging: boolean
      /** How long the opener's network works on the connection before the peer sees it. */
      setupMs: number
    },
  ) {
    this.#env = env
    this.id = options.id
    this.service = options.service
    this.#isHanging = options.isHanging
    this.hosts = options.hosts
    this.port = options.port
    this.#queues = [this.#queueFrom(0), this.#queueFrom(1)]
    this.#opener = this.#makeEnd(0, options.opener)
    this.#opener.isConnecting = options.setupMs > 0
    this.#queues[0].push({ kind: 'open' }, options.setupMs)
    if (options.setupMs > 0) {
      options.opener.setTimer(options.setupMs, () => {
        this.#opener.isConnecting = false
      })
    }
    this.#startConnectTimer()
  }

  get opener(): MessageStream {
    return this.#opener
  }

  get acceptor(): MessageStream | undefined {
    return this.#acceptor
  }

  get isAccepted(): boolean {
    return this.#acceptor !== undefined
  }

  /** Undelivered messages and bytes, both directions. */
  get queued(): { messages: number; bytes: number } {
    const [a, b] = this.#queues
    return { messages: a.length + b.length, bytes: a.bytes + b.bytes }
  }

  isOpenAt(side: Side): boolean {
    const end = this.#endOf(side)
    return end !== undefined && !end.isClosed
  }

  /** Creates the accepting end once the open has reached the listener. */
  acceptAs(process: SimulatedProcess): MessageStream {
    process.countEvent()
    this.#acceptor = this.#makeEnd(1, process)
    return this.#acceptor
  }

  /**
   * Closes a dead process's end. The peer is notified after `teardownMs`, or never if undefined.
   */
  abandon(side: Side, teardownMs: number | undefined): void {
    const end = this.#endOf(side)
    if (end === undefined || end.isClosed) return
    end.isClosed = true
    const queue = this.#queues[side]
    const isConnecting = side === 0 && queue.hasOpen
    queue.truncate(isConnecting ? 0 : this.#env.below(queue.sentCount + 1))
    if (isConnecting) this.#finish()
    else if (teardownMs !== undefined) queue.push({ kind: 'close', reason: 'refused' }, teardownMs)
    this.#maybeFinish()
  }

  /** Breaks the stream. In-flight messages are lost, and both ends close. */
  break(): void {
    for (const side of [0, 1] as const) this.#dropAndClose(side)
  }

  /** Delays what `host` sends on this stream, like TCP's backoff after repeated packet loss. */
  stall(host: string, durationMs: number): void {
    this.#stalledUntilMs.set(host, this.#env.clock.monotonic() + durationMs)
  }

  /** Leaves the stream half-open at `survivor`, which may detect this when it sends. */
  makeHalfOpen(survivor: Side): void {
    const other = otherSide(survivor)
    this.#dropAndClose(other)
    this.#queues[other].mute()
    this.#isBlackholed = this.#env.below(2) === 0
  }

  /** Resumes stalled delivery. A stream blocked by a network partition may break instead. */
  retry(isBroken: boolean): void {
    const stalled = this.#queues.map(({ stalledBy }) => stalledBy)
    if (isBroken && stalled.includes('blocked')) {
      this.break()
      return
    }
    for (const [side, reason] of stalled.entries()) {
      if (reason === undefined || reason === 'hanging') continue
      const delayMs = reason === 'stopped' ? 0.1 : this.#env.delayMs()
      this.#queues[side as Side].retry(delayMs)
    }
  }

  #queueFrom(side: Side): StreamQueue {
    const env = this.#env
    const to = otherSide(side)
    return new StreamQueue({
      clock: env.clock,
      links: env.links,
      flow: env.links.createFlow(this.hosts[side], this.hosts[to]),
      delayMs: () => env.delayMs(),
      blockReason: (item) =>
        this.#localBlockReason(to, item) ??
        env.blockReason(this, [this.hosts[side], this.hosts[to]], item),
      deliver: (item) => this.#deliver(to, item),
      onSent: () => this.#endOf(side)?.maybeDrain(),
    })
  }

  #localBlockReason(to: Side, item: Item): BlockReason | undefined {
    if (item.kind === 'open') return this.#isHanging ? 'hanging' : undefined
    const stalledUntilMs = this.#stalledUntilMs.get(this.hosts[otherSide(to)]) ?? 0
    const remainingMs = stalledUntilMs - this.#env.clock.monotonic()
    if (remainingMs > 0) return remainingMs
    const end = this.#endOf(to)
    if (end?.isClosed === true) return this.#isBlackholed ? 'blackholed' : undefined
    return end?.process.state === 'stopped' ? 'stopped' : undefined
  }

  #makeEnd(side: Side, process: SimulatedProcess): StreamEnd {
    const queue = this.#queues[side]
    const incoming = this.#queues[otherSide(side)]
    const onReset = () => this.#reset(side)
    const { service } = this
    const codec = this.#env.codecs[service]?.[side === 0 ? 'request' : 'response']
    return new StreamEnd({ process, env: this.#env, queue, incoming, service, codec, onReset })
  }

  #endOf(side: Side): StreamEnd | undefined {
    return side === 0 ? this.#opener : this.#acceptor
  }

  #startConnectTimer(): void {
    const timer = this.#opener.process.setTimer(this.#env.limits.connectTimeoutMs, () => {
      if (this.isAccepted || this.#opener.isClosed) return
      this.#env.trace(this, 'connect timeout')
      this.#scheduleClose(0, 'lost')
      this.#finish()
    })
    this.#cancelConnectTimer = () => timer.cancel()
  }

  #deliver(side: Side, item: Item): void {
    if (item.kind === 'open') {
      this.#deliverOpen()
      return
    }
    const end = this.#endOf(side)
    if (end === undefined) return
    if (item.kind === 'close') this.#deliverClose(side, end, item.reason)
    else {
      this.#endOf(otherSide(side))?.maybeDrain()
      if (end.isClosed) this.#sendReset(side)
      else this.#deliverMessage(side, end, item)
    }
  }

  #deliverMessage(side: Side, end: StreamEnd, item: Item & { readonly kind: 'message' }): void {
    const outcome = this.#env.deliveryOutcome(this.hosts[otherSide(side)], this.hosts[side])
    if (outcome === 'resets') this.break()
    else if (outcome === 'half-open') this.makeHalfOpen(this.#env.below(2) as Side)
    else {
      this.#env.trace(this, 'message', side, item.bytes, item.digest)
      this.#eventsOf(end).message(item.message)
    }
  }

  #deliverOpen(): void {
    this.#cancelConnectTimer()
    const process = this.#env.accept(this)
    this.#env.trace(this, process === undefined ? 'refused' : 'accepted')
    if (process === undefined) this.#queues[1].push({ kind: 'close', reason: 'refused' })
  }

  #deliverClose(side: Side, end: StreamEnd, reason: StreamClose): void {
    if (end.isClosed) return
    // Acknowledge the peer's graceful close.
    if (reason === 'ended') this.#queues[side].push({ kind: 'close', reason: 'lost' })
    // The side that called end() always sees the reason 'lost'.
    this.#close(side, end, end.isEnding ? 'lost' : reason)
  }

  /** A message for a closed end: the kernel resets the stream. */
  #sendReset(side: Side): void {
    const queue = this.#queues[side]
    queue.unmute()
    if (queue.length === 0) queue.push({ kind: 'close', reason: 'refused' })
  }

  #reset(side: Side): void {
    const queue = this.#queues[side]
    const isConnecting = side === 0 && !this.isAccepted
    queue.truncate(0)
    if (!isConnecting) queue.push({ kind: 'close', reason: 'lost' })
    this.#scheduleClose(side, 'lost')
    if (isConnecting) this.#finish()
  }

  /** Drops the messages in flight to an end, and closes it. */
  #dropAndClose(side: Side): void {
    const queue = this.#queues[otherSide(side)]
    queue.truncate(0)
    queue.push({ kind: 'close', reason: 'lost' })
  }

  #scheduleClose(side: Side, reason: StreamClose): void {
    const end = this.#endOf(side) as StreamEnd
    end.isClosed = true
    end.process.setTimer(0, () => {
      this.#env.trace(this, 'close', side, reason)
      // A stream that was reset immediately has no handlers.
      end.events?.close(reason)
    })
    this.#maybeFinish()
  }

  #close(side: Side, end: StreamEnd, reason: StreamClose): void {
    end.isClosed = true
    this.#env.trace(this, 'close', side, reason)
    this.#eventsOf(end).close(reason)
    this.#maybeFinish()
  }

  #eventsOf(end: StreamEnd): Events {
    end.process.countEvent()
    return (
      end.events ??
      this.#env.reportMisuse('handle() must be called in the tick in which the stream is created')
    )
  }

  /** Releases the stream once neither end is open. */
  #maybeFinish(): void {
    if (!this.isOpenAt(0) && !this.isOpenAt(1)) this.#finish()
  }

  #finish(): void {
    if (this.#isFinished) return
    this.#isFinished = true
    this.#cancelConnectTimer()
    for (const queue of this.#queues) queue.mute()
    this.#env.onFinished(this)
  }
}

function otherSide(side: Side): Side {
  return side === 0 ? 1 : 0
}
