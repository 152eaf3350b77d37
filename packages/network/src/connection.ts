/**
 * One client connection. Answers leave in the order of their requests, but for those of which the client says that they need not. Requests
 * that came are bounded in number and bytes: beyond that the socket is not read, and the client waits. A client that does not read its
 * answers gets no further ones.
 */
import {
  type ByteSocket,
  type Clock,
  DecodeError,
  FrameSplitter,
  type Logger,
  TransientSet,
} from '@naru/base'
import type { Dispatch, Dispatcher, Outcome } from './dispatcher.ts'
import { closeConnection, type RequestContext } from './handler.ts'

const requestsMax = 128
/** Of those whose answers need no order: they may wait long, and others are not to wait for them. */
const unorderedMax = 4_096
const queuedAnswerBytesMax = 4 << 20

interface Slot {
  readonly dispatch: Dispatch
  readonly bytes: number
  state: 'waiting' | 'started' | 'done'
  outcome: Outcome
  onSent?: () => void
}

export interface ConnectionOptions {
  readonly socket: ByteSocket
  readonly dispatcher: Dispatcher
  readonly clock: Pick<Clock, 'afterTurn'>
  readonly logger: Logger
  readonly id: number
  readonly listener: string
  readonly requestBytesMax: number
  /** Bytes of requests in work that this connection may hold. */
  readonly inWorkBytesMax: number
  readonly onClose: () => void
}

export class Connection {
  readonly #options: ConnectionOptions
  readonly #splitter: FrameSplitter
  /** What has come and is not split yet: chunks, and the frames of the one before them. */
  readonly #chunks: Buffer[] = []
  #frames: Iterator<Buffer> | undefined
  /** In order of arrival. */
  readonly #slots: Slot[] = []
  /** Requests in work whose answers need no order, and answers to some. */
  #unordered = 0
  readonly #overtaking: Buffer[] = []
  #inWorkBytes = 0
  #isPaused = false
  #isBlocked = false
  #isClosed = false
  /** This side ends it: no further request is taken. */
  #isEnding = false
  #flushScheduled = false
  #isContinuing = false
  readonly #closeCallbacks = new TransientSet<() => void>()
  /** Grows with each request and each byte taken by the client: the listener closes connections where it stands still. */
  activity = 0

  constructor(options: ConnectionOptions) {
    this.#options = options
    this.#splitter = new FrameSplitter(options.requestBytesMax)
    options.socket.handle({
      data: (chunk) => this.#receive(chunk),
      drain: () => this.#drained(),
      close: () => this.#closed(),
    })
  }

  get remoteHost(): string {
    return this.#options.socket.remote.host
  }

  /** The client has requests in work or answers that it has not taken. */
  get isBusy(): boolean {
    return this.#hasWork || this.#isBlocked
  }

  /** Its answers wait for it to read them. */
  get isStalled(): boolean {
    return this.#isBlocked
  }

  /** Answers what has come, long polls at once, then closes. */
  end(): void {
    this.#isEnding = true
    this.#options.socket.pause()
    if (!this.#hasWork) this.#options.socket.end()
    this.#tellClosing()
  }

  reset(): void {
    this.#isEnding = true
    this.#options.socket.reset()
  }

  #receive(chunk: Buffer): void {
    if (this.#isClosed || this.#isEnding) return
    this.activity++
    this.#chunks.push(chunk)
    this.#continue()
  }

  /** Takes requests out of what has come, as many as may be in work. */
  #takeFrames(): void {
    try {
      while (!this.#isFull && !this.#isEnding) {
        const next = this.#frames?.next()
        if (next !== undefined && next.done !== true) {
          this.#accept(next.value)
          continue
        }
        const chunk = this.#chunks.shift()
        this.#frames = chunk === undefined ? undefined : this.#splitter.push(chunk)
        if (chunk === undefined) return
      }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.#refuse(error)
    }
  }

  #accept(frame: Buffer): void {
    const dispatch = this.#options.dispatcher.prepare(frame)
    const { length: bytes } = frame
    this.#inWorkBytes += bytes
    if (dispatch.isUnordered) this.#startUnordered(dispatch, bytes)
    else this.#slots.push({ dispatch, bytes, state: 'waiting', outcome: undefined })
  }

  #startUnordered(dispatch: Dispatch, bytes: number): void {
    this.#unordered++
    const finish = (outcome: Outcome) => {
      this.#unordered--
      this.#inWorkBytes -= bytes
      if (outcome === closeConnection) this.#hangUp()
      else if (outcome !== undefined) this.#overtaking.push(...outcome)
      this.#scheduleFlush()
    }
    const outcome = dispatch.start({ ...this.#context, onSent() {} })
    if (outcome instanceof Promise) outcome.then(finish, () => finish(closeConnection))
    else finish(outcome)
  }

  /** Kafka's answer to bytes that make no sense is to close the connection, once what came before them is answered. */
  #refuse(error: DecodeError): void {
    this.#options.logger.warn('connection-refused', {
      client: this.remoteHost,
      listener: this.#options.listener,
      reason: error.message,
    })
    if (this.#hasWork) this.end()
    else this.reset()
  }

  #startWaiting(): void {
    let hasEarlierStarted = false
    let hasEarlierSerial = false
    for (const slot of this.#slots) {
      if (this.#isBlocked || this.#isClosed) return
      const isPipelined = slot.dispatch.isPipelined
      if (slot.state === 'waiting') {
        if (isPipelined ? hasEarlierSerial : hasEarlierStarted) return
        this.#start(slot)
      }
      if (slot.state !== 'done') {
        hasEarlierStarted = true
        if (!isPipelined) hasEarlierSerial = true
      }
    }
  }

  #start(slot: Slot): void {
    slot.state = 'started'
    const onSent = (callback: () => void) => {
      slot.onSent = callback
    }
    const outcome = slot.dispatch.start({ ...this.#context, onSent })
    if (outcome instanceof Promise) {
      outcome.then(
        (value) => this.#finish(slot, value),
        () => this.#finish(slot, closeConnection),
      )
    } else {
      slot.state = 'done'
      slot.outcome = outcome
      this.#scheduleFlush()
    }
  }

  #finish(slot: Slot, outcome: Outcome): void {
    slot.state = 'done'
    slot.outcome = outcome
    this.#scheduleFlush()
  }

  get #context(): Omit<RequestContext, 'apiVersion' | 'clientId' | 'onSent'> {
    const { id, listener } = this.#options
    return {
      connectionId: id,
      listener,
      clientHost: this.remoteHost,
      onClose: (callback) => {
        if (this.#isClosed || this.#isEnding) callback()
        else this.#closeCallbacks.add(callback)
      },
    }
  }

  /** Answers that become ready in the same moment leave in one write. */
  #scheduleFlush(): void {
    if (this.#flushScheduled || this.#isClosed) return
    this.#flushScheduled = true
    queueMicrotask(() => {
      this.#flushScheduled = false
      this.#flush()
    })
  }

  #flush(): void {
    if (this.#isClosed) return
    const chunks = this.#overtaking.splice(0)
    const sent: (() => void)[] = []
    while (this.#slots[0]?.state === 'done') {
      const slot = this.#slots.shift() as Slot
      this.#closeCallbacks.clear()
      this.#inWorkBytes -= slot.bytes
      if (slot.outcome === closeConnection) {
        this.#send(chunks, sent)
        this.#hangUp()
        return
      }
      if (slot.outcome !== undefined) chunks.push(...slot.outcome)
      if (slot.onSent !== undefined) sent.push(slot.onSent)
    }
    this.#send(chunks, sent)
    this.#startWaiting()
    this.#updatePause()
    if (this.#frames !== undefined) this.#continueNextTurn()
    if (this.#isEnding && !this.#hasWork) this.#options.socket.end()
  }

  #hangUp(): void {
    this.#isEnding = true
    this.#options.socket.end()
  }

  #send(chunks: Buffer[], sent: readonly (() => void)[]): void {
    if (chunks.length === 0) return
    const { socket } = this.#options
    socket.write(chunks, () => {
      for (const callback of sent) callback()
    })
    this.#isBlocked = socket.queuedBytes > queuedAnswerBytesMax
  }

  #drained(): void {
    this.activity++
    if (!this.#isBlocked) return
    this.#isBlocked = false
    this.#continue()
  }

  /** What is left of a chunk waits for a turn of the event loop: other connections come in between. */
  #continueNextTurn(): void {
    if (this.#isContinuing) return
    this.#isContinuing = true
    this.#options.clock.afterTurn(() => {
      this.#isContinuing = false
      this.#continue()
    })
  }

  #continue(): void {
    if (this.#isClosed) return
    this.#takeFrames()
    this.#startWaiting()
    this.#updatePause()
  }

  get #hasWork(): boolean {
    return this.#slots.length > 0 || this.#unordered > 0
  }

  get #isFull(): boolean {
    if (this.#slots.length >= requestsMax || this.#unordered >= unorderedMax) return true
    return this.#isBlocked || this.#inWorkBytes >= this.#options.inWorkBytesMax
  }

  #updatePause(): void {
    const { socket } = this.#options
    const hasEnough = this.#isFull || this.#frames !== undefined
    if (hasEnough === this.#isPaused || this.#isEnding) return
    this.#isPaused = hasEnough
    if (hasEnough) socket.pause()
    else socket.resume()
  }

  #closed(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (!this.#isEnding) this.#startLastWrites()
    this.#slots.length = 0
    this.#chunks.length = 0
    this.#frames = undefined
    this.#tellClosing()
    this.#options.onClose()
  }

  /** A producer with acks=0 leaves as soon as it has sent, while its requests may still wait for their turn. They are in memory anyway. */
  #startLastWrites(): void {
    do {
      for (const slot of this.#slots.splice(0)) {
        if (slot.state === 'waiting' && slot.dispatch.isPipelined) this.#start(slot)
      }
      this.#inWorkBytes = 0
      this.#takeFrames()
    } while (this.#slots.length > 0)
  }

  #tellClosing(): void {
    const callbacks = [...this.#closeCallbacks]
    this.#closeCallbacks.clear()
    for (const callback of callbacks) callback()
  }
}
