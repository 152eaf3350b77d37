import { type MemoryKind, type MemoryLease, TransientSet } from '@naru/base'
import type { Dispatch, Outcome } from './dispatcher.ts'
import { closeConnection } from './handler.ts'
import type { RequestOutline } from './request-classes.ts'
import type { Reservation } from './request-reader.ts'
import type { ResponseResources } from './response-writer.ts'

const maxOrderedRequests = 128
/** Higher, because unordered requests may wait long and must not hold up others. */
const maxUnorderedRequests = 4_096
/**
 * A request up to this size that yields to the next one is as harmless as an idle connection. If it
 * counted as held memory, a worker that waits for jobs would be evicted, and lose those it runs.
 */
const maxIdleRequestBytes = 1_024

const ignorePause = () => () => {}

interface Request {
  readonly dispatch: Dispatch
  readonly reservation: Reservation
  /** One until the response and one for each `retainRequest`. The last releases the reservation. */
  references: number
  isComplete: boolean
  outcome: Outcome
  lease: MemoryLease | undefined
  onSent: (() => void) | undefined
  onNextRequest: (() => void) | undefined
}

export interface InFlightRequestsOptions {
  readonly maxInFlightBytes: number
  /** Called once for each started request, in response order. Takes over the resources. */
  readonly onOutcome: (outcome: Outcome, resources: ResponseResources) => void
  /** Called when there is capacity for more requests. */
  readonly onCapacity: () => void
}

/**
 * The in-flight requests of a connection. Pipelined requests run concurrently, others one at a
 * time. Outcomes are delivered in request order, unless the client has waived that.
 */
export class InFlightRequests {
  readonly #options: InFlightRequestsOptions
  readonly #waiting: Request[] = []
  /** The running requests: several pipelined ones, or a single request of another kind. */
  readonly #started: Request[] = []
  readonly #closeCallbacks = new TransientSet<() => void>()
  #disconnectCallbacks: Set<() => void> | undefined
  #isDisconnected = false
  #unorderedCount = 0
  #inFlightBytes = 0
  #pauseCount = 0
  #isInterrupted = false

  constructor(options: InFlightRequestsOptions) {
    this.#options = options
  }

  get isEmpty(): boolean {
    return this.#waiting.length + this.#started.length + this.#unorderedCount === 0
  }

  /** Whether a request has paused the connection. */
  get isPaused(): boolean {
    return this.#pauseCount > 0
  }

  get isFull(): boolean {
    return (
      this.#waiting.length + this.#started.length >= maxOrderedRequests ||
      this.#unorderedCount >= maxUnorderedRequests ||
      this.#inFlightBytes >= this.#options.maxInFlightBytes
    )
  }

  /** Bytes held by a long poll or by unread responses. Writes in progress wait for the broker. */
  heldBytes(kind: MemoryKind): number {
    if (this.#started[0]?.dispatch.isPipelined) return 0
    return [...this.#started, ...this.#waiting]
      .filter(({ reservation }) => reservation.kind === kind)
      .filter((it) => !it.onNextRequest || it.reservation.frameBytes > maxIdleRequestBytes)
      .reduce((sum, { reservation }) => sum + reservation.frameBytes, 0)
  }

  add(dispatch: Dispatch, reservation: Reservation): void {
    const request: Request = {
      dispatch,
      reservation,
      references: 1,
      isComplete: false,
      outcome: undefined,
      lease: undefined,
      onSent: undefined,
      onNextRequest: undefined,
    }
    this.#inFlightBytes += reservation.frameBytes
    if (dispatch.isUnordered) this.#start(request)
    else if (this.#waiting.push(request) === 1) this.#started[0]?.onNextRequest?.()
  }

  /** Outlines the next request, if ordering allows it to start. */
  peek(): RequestOutline | undefined {
    const next = this.#waiting[0]
    const running = this.#started[0]
    if (running && !(running.dispatch.isPipelined && next?.dispatch.isPipelined)) return undefined
    return next?.reservation
  }

  /** Starts the request that `peek` has just outlined. */
  startNext(): void {
    this.#start(this.#waiting.shift() as Request)
  }

  /** Makes long polls respond now. */
  interrupt(): void {
    this.#isInterrupted = true
    const callbacks = [...this.#closeCallbacks]
    this.#closeCallbacks.clear()
    for (const callback of callbacks) callback()
  }

  /** Ends what the requests have tied to the connection, such as share sessions. */
  disconnect(): void {
    this.#isDisconnected = true
    for (const callback of this.#disconnectCallbacks ?? []) callback()
    this.#disconnectCallbacks = undefined
  }

  /** Drops all requests except writes, which keep their memory until they complete. */
  abandon({ startWrites }: { startWrites: boolean }): void {
    // A JoinGroup may stay parked for minutes after its connection is gone.
    if (this.#started[0]?.dispatch.isPipelined === false) {
      this.#release(this.#started.shift() as Request)
    }
    this.abandonWaiting({ startWrites })
  }

  /** Like `abandon`, for the requests that have not started. */
  abandonWaiting({ startWrites }: { startWrites: boolean }): void {
    for (const request of this.#waiting.splice(0)) {
      if (startWrites && request.dispatch.isPipelined) this.#start(request)
      else this.#release(request)
    }
  }

  #start(request: Request): void {
    if (request.dispatch.isUnordered) this.#unorderedCount++
    else this.#started.push(request)
    const outcome = request.dispatch.start({
      onClose: (callback) => {
        if (this.#isInterrupted) callback()
        else this.#closeCallbacks.add(callback)
      },
      onNextRequest: (callback) => {
        if (this.#waiting.length > 0) callback()
        else request.onNextRequest = callback
      },
      onDisconnect: this.#onDisconnect,
      attachToResponse: (lease, onSent) => {
        request.lease = lease
        request.onSent = onSent
      },
      pauseConnection: request.dispatch.isUnordered ? ignorePause : this.#pause,
      retainRequest: () => {
        request.references++
        return () => this.#release(request)
      },
    })
    if (outcome instanceof Promise) {
      outcome.then(
        (value) => this.#complete(request, value),
        () => this.#complete(request, closeConnection),
      )
    } else this.#complete(request, outcome)
  }

  readonly #pause = (): (() => void) => {
    this.#pauseCount++
    return () => {
      if (--this.#pauseCount === 0) this.#options.onCapacity()
    }
  }

  readonly #onDisconnect = (callback: () => void): (() => void) => {
    this.#disconnectCallbacks ??= new Set()
    this.#disconnectCallbacks.add(callback)
    if (this.#isDisconnected) queueMicrotask(() => this.disconnect())
    return () => this.#disconnectCallbacks?.delete(callback)
  }

  #complete(request: Request, outcome: Outcome): void {
    request.isComplete = true
    request.outcome = outcome
    const isAbandoned = request.references === 0
    if (isAbandoned) this.#options.onOutcome(undefined, request)
    else if (request.dispatch.isUnordered) {
      this.#unorderedCount--
      this.#deliver(request)
    }
    while (this.#started[0]?.isComplete) {
      this.#closeCallbacks.clear()
      this.#deliver(this.#started.shift() as Request)
    }
  }

  #deliver(request: Request): void {
    this.#release(request)
    this.#options.onOutcome(request.outcome, request)
  }

  #release(request: Request): void {
    if (--request.references > 0) return
    this.#inFlightBytes -= request.reservation.frameBytes
    request.reservation.release()
    this.#options.onCapacity()
  }
}
