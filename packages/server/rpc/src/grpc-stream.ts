import {
  BufferPool,
  type Clock,
  type MessageStream,
  type StreamClose,
  type Timer,
} from '@naru/base'
import type { Codec } from './frame-codec.ts'
import { maxQueuedMessages, type StreamLimits } from './limits.ts'

/** How long the peer may take to read the queued messages after `end`. */
const endTimeoutMs = 5_000

/** The subset of a call that client and server streams share. */
interface Call {
  on(event: 'data', listener: (bytes: Buffer) => void): unknown
  write(bytes: Buffer, callback: () => void): boolean
  end(): unknown
}

export interface GrpcStreamOptions {
  readonly call: Call
  readonly encoder: Codec
  readonly decoder: Codec
  readonly limits: StreamLimits
  readonly clock: Clock
  /** Default: false, as for an accepted stream. */
  isConnecting?(): boolean
  /** The bytes that the connection has read. */
  receivedBytes(): number
  /** Cancels the call. */
  abort(): void
  /** Called when the stream closes. Its connection may still be open. */
  onClose(): void
}

/**
 * One side of a bidi stream, client or server. Adds a bounded send queue and a single close event.
 */
export class GrpcStream implements MessageStream {
  readonly #options: GrpcStreamOptions
  #events: Parameters<MessageStream['handle']>[0] | undefined
  #queue: Buffer[] = []
  readonly #bufferPool: BufferPool
  readonly #allocate = (size: number) => this.#bufferPool.allocate(size)
  #queuedBytes = 0
  #isWriting = false
  #needsDrain = false
  /**
   * Set when this side ends or resets the stream. Sends are dropped, and a later close says nothing
   * about the peer's state.
   */
  #isClosingLocally = false
  #isClosed = false
  #endTimer: Timer | undefined

  constructor(options: GrpcStreamOptions) {
    this.#options = options
    this.#bufferPool = new BufferPool(options.limits.maxPooledBytes)
  }

  get isConnecting(): boolean {
    return !this.#isClosed && this.#options.isConnecting?.() === true
  }

  get receivedBytes(): number {
    return this.#options.receivedBytes()
  }

  handle(events: Parameters<MessageStream['handle']>[0]): void {
    this.#events = events
    this.#options.call.on('data', (bytes: Buffer) => this.#receive(bytes))
  }

  #receive(bytes: Buffer): void {
    if (this.#isClosed) return
    let message: object | undefined
    try {
      message = this.#options.decoder.decode(bytes)
    } catch {
      this.reset()
      return
    }
    if (message === undefined) this.#handleRemoteEnd()
    else this.#events?.message(message)
  }

  #handleRemoteEnd(): void {
    this.#options.call.end()
    this.close('ended')
  }

  send(message: object): boolean {
    if (this.#isClosed || this.#isClosingLocally) return false
    this.#enqueue(this.#options.encoder.encode(message, this.#allocate))
    const { maxQueuedBytes } = this.#options.limits
    if (this.#queuedBytes > maxQueuedBytes || this.#queue.length > maxQueuedMessages) {
      this.#needsDrain = true
    }
    return !this.#needsDrain
  }

  #enqueue(bytes: Buffer): void {
    this.#queue.push(bytes)
    this.#queuedBytes += bytes.length
    this.#writeNext()
  }

  #writeNext(): void {
    if (this.#isWriting || this.#isClosed) return
    const bytes = this.#queue.shift()
    if (bytes === undefined) {
      if (this.#isClosingLocally) this.#options.call.end()
      return
    }
    this.#isWriting = true
    this.#options.call.write(bytes, () => {
      this.#isWriting = false
      this.#queuedBytes -= bytes.length
      this.#bufferPool.release(bytes)
      this.#writeNext()
      this.#maybeEmitDrain()
    })
  }

  #maybeEmitDrain(): void {
    if (!this.#needsDrain || this.#isWriting || this.#isClosed || this.#isClosingLocally) return
    this.#needsDrain = false
    this.#events?.drain()
  }

  end(): void {
    if (this.#isClosed || this.#isClosingLocally) return
    this.#isClosingLocally = true
    this.#enqueue(this.#options.encoder.encode(undefined))
    this.#endTimer = this.#options.clock.setTimer(endTimeoutMs, () => this.reset())
  }

  reset(cause?: string): void {
    if (this.#isClosed) return
    this.#isClosingLocally = true
    this.#options.abort()
    this.close('lost', cause)
  }

  /** Closes the stream. Only the first reason is reported. */
  close(reason: StreamClose, cause?: string): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#endTimer?.cancel()
    this.#queue = []
    this.#queuedBytes = 0
    this.#options.onClose()
    // Deferred, so that the caller of `reset` is not re-entered.
    queueMicrotask(() => this.#events?.close(this.#isClosingLocally ? 'lost' : reason, cause))
  }
}
