/**
 * One stream to another broker. After the handshake, the messages of each event-loop tick are
 * sent as one frame, except for those that become transfers (`transfer-format.ts`).
 */
import {
  type Clock,
  DecodeError,
  type MessageStream,
  type StreamClose,
  type Timer,
} from '@naru/base'
import type { Flow, Frame as WireFrame } from '@naru/proto/internal'
import { type Frame, frameFromWire, frameToWire, type PeerHandshake } from './frame.ts'
import { FrameOutbox } from './frame-outbox.ts'
import { emptyFlow } from './transfer-format.ts'
import { TransferReceiver } from './transfer-receiver.ts'
import { TransferSender } from './transfer-sender.ts'

/** A peer that sends no handshake within this time after connecting is considered down. */
const handshakeTimeoutMs = 2_000
/**
 * The link is reset if the peer is unresponsive for this long. TCP alone would retry for 15
 * minutes.
 */
const responseTimeoutMs = 5_000
/** How long a received frame waits for a response before an empty frame acknowledges it. */
const ackDelayMs = 1_000
/** A frame that reaches this size is flushed before the end of the tick. */
const frameBytes = 4 << 20
const outboxLimits = { items: 4_096, bytes: 4 * frameBytes }

export type LinkCloseReason = StreamClose | 'shutdown'

export interface LinkEvents {
  /** Called with the peer's handshake. Return false to reject the peer. */
  handshake(link: PeerLink, handshake: PeerHandshake): boolean
  frame(link: PeerLink, frame: Frame): void
  /** The requests or responses of these outgoing calls have advanced. */
  progress(peer: PeerHandshake, callIds: readonly number[]): void
  /** `incompleteBytes` has grown. */
  allocated(): void
  close(link: PeerLink, reason: LinkCloseReason, cause?: string): void
}

export interface LinkOptions {
  readonly stream: MessageStream
  readonly clock: Clock
  readonly self: () => PeerHandshake
  /** Whether this side opened the stream and therefore sends its handshake first. */
  readonly isInitiator: boolean
  readonly events: LinkEvents
}

export class PeerLink {
  readonly #options: LinkOptions
  #peer: PeerHandshake | undefined
  readonly #outbox = new FrameOutbox(outboxLimits)
  /** Undefined if messages are sent whole: to a peer of an older release, or at shutdown. */
  #sender: TransferSender | undefined
  readonly #receiver = new TransferReceiver()
  #lastFragmentMs = Number.NEGATIVE_INFINITY
  #receivedBytes: number | undefined
  #isScheduled = false
  #isBlocked = false
  #isStreamClosed = false
  #isRetired = false
  #receivedShutdownNotice = false
  /** Time of the first send since the peer's last message. Shared by all links to that process. */
  #awaitingResponse: { sinceMs: number | undefined } = { sinceMs: undefined }
  #handshakeTimer: Timer
  #ackTimer: Timer | undefined

  constructor(options: LinkOptions) {
    this.#options = options
    const { stream, isInitiator } = options
    this.#handshakeTimer = this.#awaitHandshake()
    stream.handle({
      message: (message) => this.#receive(message),
      drain: () => {
        this.#isBlocked = false
        this.#flush()
      },
      close: (reason, cause) => this.#close(reason, cause),
    })
    if (isInitiator) this.#sendHandshake()
  }

  /** Undefined until the handshake completes. */
  get peer(): PeerHandshake | undefined {
    return this.#peer
  }

  get isInitiator(): boolean {
    return this.#options.isInitiator
  }

  /** Whether this side closed the link in favor of a newer one. */
  get isRetired(): boolean {
    return this.#isRetired
  }

  /** Whether the link no longer accepts frames for sending. */
  get isClosed(): boolean {
    return this.#isStreamClosed || this.#isRetired
  }

  /** Whether a fragment was sent or received recently. */
  get isTransferring(): boolean {
    return this.#options.clock.monotonic() - this.#lastFragmentMs < responseTimeoutMs
  }

  /** Whether a large log message is advancing, which on a half-open link it soon does not. */
  get isSendingLog(): boolean {
    const idleMs = this.#options.clock.monotonic() - this.#lastFragmentMs
    return idleMs < ackDelayMs && !this.isClosed && this.#sender?.isSendingLog === true
  }

  /** The memory that partly received transfers occupy. */
  get incompleteBytes(): number {
    return this.#receiver.incompleteBytes
  }

  /**
   * Shares liveness tracking with another link to the same process, because a request on one link
   * may get its response on the other.
   */
  shareLiveness(other: PeerLink): void {
    this.#awaitingResponse = other.#awaitingResponse
    this.#awaitingResponse.sinceMs = undefined
  }

  /** Adds to the frame that is sent at the end of this tick. */
  post(frame: Frame): void {
    if (this.isClosed) return
    // Queued even if the link is reset below, so that the frame moves to another link.
    this.#outbox.add(frame)
    const nowMs = this.#options.clock.monotonic()
    this.#observeReceivedBytes()
    if (nowMs - (this.#awaitingResponse.sinceMs ?? nowMs) > responseTimeoutMs) {
      this.reset()
      return
    }
    if (this.#outbox.bytes >= frameBytes) this.#flush()
    else this.#schedule()
  }

  /** Adds to the next frame without scheduling a flush. */
  piggyback(frame: Frame): void {
    if (!this.isClosed) this.#outbox.add(frame)
  }

  /**
   * Ensures that the sender of `frame` receives a frame in return. A vote response has no reply,
   * and a call may be slow, so the sender would otherwise take the silence for a broken link.
   */
  acknowledge(frame: Frame): void {
    if (!expectsResponse(frame)) return
    this.#ackTimer ??= this.#options.clock.setTimer(ackDelayMs, () => {
      this.#ackTimer = undefined
      if (!this.isClosed && !this.#isBlocked) this.#send({})
    })
  }

  /** Closes the link gracefully, so that the peer does not see a failure. */
  end(): void {
    if (this.isClosed) return
    this.#recallTransfers()
    this.#outbox.add({ isShuttingDown: true })
    this.#isBlocked = false
    this.#flush()
    this.#options.stream.end()
  }

  /** Closes a link that has been superseded by another link to the same process. */
  retire(): void {
    this.#isRetired = true
    this.#options.stream.end()
  }

  /** Messages of a closed link that were never sent. */
  takeUnsent(): Frame | undefined {
    this.#recallTransfers()
    return this.#outbox.take()
  }

  reset(): void {
    this.#options.stream.reset()
  }

  /** Returns the unfinished transfers to the front of the outbox. */
  #recallTransfers(): void {
    const transfers = this.#sender?.takeUnsent() ?? []
    this.#sender = undefined
    if (transfers.length === 0) return
    for (const frame of [...transfers, this.#outbox.take() ?? {}]) this.#outbox.add(frame)
  }

  /** A part of a message also shows that the peer is alive. */
  #observeReceivedBytes(): void {
    const { receivedBytes } = this.#options.stream
    if (receivedBytes !== this.#receivedBytes) this.#awaitingResponse.sinceMs = undefined
    this.#receivedBytes = receivedBytes
  }

  #sendHandshake(): void {
    const { stream, self } = this.#options
    stream.send({ ...frameToWire({ handshake: self() }), flow: emptyFlow })
  }

  #awaitHandshake(): Timer {
    const { stream, clock } = this.#options
    const { isConnecting } = stream
    return clock.setTimer(handshakeTimeoutMs, () => {
      if (isConnecting) this.#handshakeTimer = this.#awaitHandshake()
      else stream.reset()
    })
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#options.clock.setImmediate(() => {
      this.#isScheduled = false
      this.#flush()
    })
  }

  #flush(): void {
    while (!this.isClosed && !this.#isBlocked && this.#peer !== undefined) {
      const frame = this.#outbox.take(frameBytes)
      if (frame === undefined && !this.#isFlowDue) return
      this.#send(frame ?? {})
    }
  }

  get #isFlowDue(): boolean {
    if (this.#sender === undefined) return false
    return this.#sender.canSendFragment || this.#receiver.isReceiptDue
  }

  #send(frame: Frame): void {
    this.#cancelAck()
    if (expectsResponse(frame)) this.#awaitingResponse.sinceMs ??= this.#options.clock.monotonic()
    const wire = frameToWire(this.#sender?.admit(frame) ?? frame)
    const flow = this.#takeFlow()
    this.#isBlocked = !this.#options.stream.send(flow === undefined ? wire : { ...wire, flow })
  }

  #takeFlow(): Flow | undefined {
    if (this.#sender === undefined) return undefined
    const nowMs = this.#options.clock.monotonic()
    const receipt = { receivedBytes: this.#receiver.takeReceipt(), receiptMs: nowMs | 0 }
    const flow = { ...this.#sender.takeFlow(), ...receipt }
    if (flow.fragments.length > 0) this.#lastFragmentMs = nowMs
    return flow.sentBytes + flow.receivedBytes + flow.queuedResults.length > 0 ? flow : undefined
  }

  #cancelAck(): void {
    this.#ackTimer?.cancel()
    this.#ackTimer = undefined
  }

  #receive(message: object): void {
    if (this.#isStreamClosed) return
    this.#awaitingResponse.sinceMs = undefined
    this.#observeReceivedBytes()
    try {
      const { flow } = message as WireFrame
      const frame = frameFromWire(message as WireFrame)
      if (this.#peer === undefined && !this.#handleHandshake(frame.handshake, flow != null)) return
      if (frame.isShuttingDown === true) this.#receivedShutdownNotice = true
      // An acknowledgement must not divert traffic to this link, which would reorder messages.
      if (!isAck(frame)) this.#options.events.frame(this, frame)
      if (flow != null) this.#handleFlow(flow)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.reset()
    }
  }

  #handleFlow(flow: Flow): void {
    const { events, clock } = this.#options
    const { incompleteBytes } = this
    for (const frame of this.#receiver.receive(flow)) events.frame(this, frame)
    if (this.incompleteBytes > incompleteBytes) events.allocated()
    if (flow.fragments.length > 0) this.#lastFragmentMs = clock.monotonic()
    const callIds = this.#sender?.onReceipt(flow) ?? []
    if (flow.fragments.length + flow.queuedResults.length > 0)
      callIds.push(...this.#receiver.queuedResults)
    if (this.#peer !== undefined && callIds.length > 0) events.progress(this.#peer, callIds)
    if (this.#isFlowDue) this.#schedule()
  }

  #handleHandshake(handshake: PeerHandshake | undefined, offersFlow: boolean): boolean {
    const { stream, clock, isInitiator, events } = this.#options
    if (handshake === undefined)
      throw new DecodeError('The first frame of a peer stream must contain a handshake')
    // Sent even if the peer is then rejected, so that it learns this node's identity.
    if (!isInitiator) this.#sendHandshake()
    this.#handshakeTimer.cancel()
    this.#peer = handshake
    if (offersFlow) this.#sender = new TransferSender(clock, outboxLimits)
    if (!events.handshake(this, handshake)) {
      // A rejected peer counts as never connected.
      this.#peer = undefined
      stream.end()
      return false
    }
    this.#flush()
    return true
  }

  #close(reason: StreamClose, cause: string | undefined): void {
    this.#isStreamClosed = true
    this.#handshakeTimer.cancel()
    this.#cancelAck()
    this.#options.events.close(this, this.#receivedShutdownNotice ? 'shutdown' : reason, cause)
  }
}

/** Call results and empty frames are not acknowledged, so silence after them is no failure. */
function expectsResponse({ calls = [], raft = [], heartbeat, session }: Frame): boolean {
  return calls.length + raft.length > 0 || heartbeat !== undefined || session !== undefined
}

function isAck(frame: Frame): boolean {
  const { handshake, results = [], isShuttingDown = false } = frame
  return !expectsResponse(frame) && results.length === 0 && !handshake && !isShuttingDown
}
