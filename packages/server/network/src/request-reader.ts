import {
  assert,
  FrameSplitter,
  type MemoryKind,
  type MemoryLease,
  type MemoryPool,
} from '@naru/base'
import { apis } from '@naru/protocol'
import type { RequestOutline } from './request-classes.ts'

/**
 * What a connection may hold outside of the pool, both of an incomplete frame and of requests
 * other than Produce. So heartbeats never wait, and announcing a large frame reserves nothing.
 */
const allowanceBytes = 64 << 10
/** Larger requests queue separately, so that ordinary ones do not wait behind them. */
const largeRequestBytes = 4 << 20
/** Estimated size of a decoded request per byte on the wire. Records are not decoded. */
const decodedSizeFactor = 16
/** Estimated bookkeeping for a pending write. */
const writeOverheadBytes = 1 << 10

/** The memory of one request. */
export interface Reservation extends RequestOutline {
  /** Undefined within the connection's allowance. */
  readonly kind: MemoryKind | undefined
  /** Must be called exactly once. */
  release(): void
}

export interface RequestReaderOptions {
  readonly memory: MemoryPool
  readonly maxRequestBytes: number
  /** The client's principal, once it is known. */
  readonly principal?: () => string | undefined
  /** Called when `peek` may succeed after waiting for memory. */
  readonly onReady: () => void
}

/**
 * Splits received bytes into frames and reserves memory for each. A frame is reserved as a whole,
 * so incomplete frames never wait for one another while holding memory.
 */
export class RequestReader {
  readonly #options: RequestReaderOptions
  readonly #splitter: FrameSplitter
  readonly #chunks: Buffer[] = []
  /** The rest of the chunk that is being split. */
  #frames: Iterator<Buffer, undefined> | undefined
  /** The next frame, once it is complete, and its memory, once that is granted. */
  #frame: Buffer | undefined
  #reservation: Reservation | undefined
  #wait: AbortController | undefined
  #allowanceUsedBytes = 0
  #mayWait = true
  receivedBytes = 0

  constructor(options: RequestReaderOptions) {
    this.#options = options
    this.#splitter = new FrameSplitter(options.maxRequestBytes)
  }

  get isWaitingForMemory(): boolean {
    return this.#wait !== undefined
  }

  /** Whether received bytes are waiting to be taken. */
  get hasBacklog(): boolean {
    return this.#frames !== undefined || this.#chunks.length > 0
  }

  /** Bytes reserved for a frame that has not been taken yet. */
  heldBytes(kind: MemoryKind): number {
    return this.#reservation?.kind === kind ? this.#reservation.frameBytes : 0
  }

  push(chunk: Buffer): void {
    this.receivedBytes += chunk.length
    this.#chunks.push(chunk)
  }

  /**
   * Outlines the next request. Undefined while bytes or memory are missing. Throws DecodeError on
   * an invalid frame size.
   */
  peek(maxBytes = this.#options.maxRequestBytes): RequestOutline | undefined {
    if (this.isWaitingForMemory) return undefined
    this.#splitter.maxBytes = maxBytes
    this.#frame ??= this.#split()
    const frame = this.#frame
    if (frame === undefined) {
      const splitter = this.#splitter
      if (splitter.pendingBytes > allowanceBytes) {
        this.#reservation ??= this.#reserve(splitter.pendingLength, splitter.peek(2))
      }
      return undefined
    }
    this.#reservation ??= this.#reserve(frame.length, frame)
    return this.#reservation
  }

  /** Removes the request that `peek` has just outlined. */
  take(): { frame: Buffer; reservation: Reservation } {
    const [frame, reservation] = [this.#frame, this.#reservation]
    assert(frame !== undefined && reservation !== undefined, 'The next request is incomplete')
    this.#frame = undefined
    this.#reservation = undefined
    return { frame, reservation }
  }

  /** For the last frames of a closed connection: they overdraw the pool, or else are dropped. */
  stopWaiting(): void {
    this.#mayWait = false
    this.#wait?.abort()
    this.#wait = undefined
  }

  close(): void {
    this.stopWaiting()
    this.#reservation?.release()
    this.#reservation = undefined
    this.#frame = undefined
    this.#frames = undefined
    this.#chunks.length = 0
    this.#splitter.clear()
  }

  #split(): Buffer | undefined {
    for (;;) {
      const frame = this.#frames?.next().value
      if (frame !== undefined) return frame
      const chunk = this.#chunks.shift()
      this.#frames = chunk && this.#splitter.push(chunk)
      if (chunk === undefined) return undefined
    }
  }

  #reserve(frameBytes: number, header: Buffer): Reservation | undefined {
    const { memory } = this.#options
    const apiKey = header.length >= 2 ? header.readUInt16BE(0) : -1
    const isWrite = apiKey === apis.produce.key
    if (!isWrite && frameBytes <= allowanceBytes) return this.#reserveAllowance(apiKey, frameBytes)
    const bytes = isWrite ? frameBytes + writeOverheadBytes : frameBytes * decodedSizeFactor
    const kind = bytes > largeRequestBytes ? 'large-request' : 'request'
    const reservationOf = (lease: MemoryLease): Reservation => ({
      kind,
      apiKey,
      frameBytes,
      release: () => lease.release(),
    })
    if (!this.#mayWait) {
      return memory.isOverdrawn(kind) ? undefined : reservationOf(memory.charge(kind, bytes))
    }
    const lease = memory.tryAcquire(kind, bytes)
    if (lease !== undefined) return reservationOf(lease)
    this.#wait = new AbortController()
    const principal = this.#options.principal?.()
    void memory.acquire(kind, bytes, this.#wait.signal, principal).then((granted) => {
      if (granted === undefined || !this.#mayWait) return granted?.release()
      this.#wait = undefined
      this.#reservation = reservationOf(granted)
      this.#options.onReady()
    })
    return undefined
  }

  /** Undefined until earlier requests of this connection have completed. */
  #reserveAllowance(apiKey: number, frameBytes: number): Reservation | undefined {
    if (this.#allowanceUsedBytes + frameBytes > allowanceBytes) return undefined
    this.#allowanceUsedBytes += frameBytes
    const release = () => {
      this.#allowanceUsedBytes -= frameBytes
    }
    return { kind: undefined, apiKey, frameBytes, release }
  }
}
