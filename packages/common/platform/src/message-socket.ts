import type { Address, ByteSocket, TransportError } from '@naru/base'

type Events = Parameters<ByteSocket['handle']>[0]

/** Either side of a gRPC bidi stream whose messages carry raw bytes. */
export interface ByteMessages {
  on(event: 'data', listener: (message: { readonly data: Buffer }) => void): unknown
  write(message: { readonly data: Buffer }, onFlushed: () => void): unknown
  end(): unknown
  pause(): unknown
  resume(): unknown
}

export interface MessageSocketOptions {
  readonly messages: ByteMessages
  readonly remote: Address
  readonly local: Address
  /** Cancels the call. */
  reset(): void
}

/** Many gRPC libraries reject messages above 4 MiB by default. */
const maxMessageBytes = 1 << 20
const maxQueuedBytes = 1 << 20

/**
 * A byte stream over a message stream. The owner of the call must invoke `handleClose` when it
 * ends.
 */
export class MessageSocket implements ByteSocket {
  readonly remote: Address
  readonly local: Address
  readonly #options: MessageSocketOptions
  #events: Events | undefined
  #queuedBytes = 0
  #needsDrain = false
  #isEnding = false
  #isClosed = false

  constructor(options: MessageSocketOptions) {
    this.#options = options
    this.remote = options.remote
    this.local = options.local
  }

  get queuedBytes(): number {
    return this.#queuedBytes
  }

  handle(events: Events): void {
    this.#events = events
    this.#options.messages.on('data', ({ data }) => {
      if (!this.#isClosed) events.data(data)
    })
  }

  write(buffers: readonly Uint8Array[], onFlushed?: () => void): boolean {
    if (this.#isClosed || this.#isEnding) return false
    const bytes = Buffer.concat(buffers)
    if (bytes.length === 0) onFlushed?.()
    for (let position = 0; position < bytes.length; position += maxMessageBytes) {
      const end = position + maxMessageBytes
      this.#send(bytes.subarray(position, end), end >= bytes.length ? onFlushed : undefined)
    }
    this.#needsDrain ||= this.#queuedBytes > maxQueuedBytes
    return !this.#needsDrain
  }

  pause(): void {
    this.#options.messages.pause()
  }

  resume(): void {
    this.#options.messages.resume()
  }

  end(): void {
    if (this.#isEnding) return
    this.#isEnding = true
    this.#options.messages.end()
  }

  reset(): void {
    if (this.#isClosed) return
    this.#options.reset()
    this.handleClose(undefined)
  }

  /** Called when the call has ended. Idempotent. */
  handleClose(error: TransportError | undefined): void {
    if (this.#isClosed) return
    this.#isClosed = true
    // Deferred to avoid re-entering the caller of `reset`.
    queueMicrotask(() => this.#events?.close(error))
  }

  #send(data: Buffer, onFlushed: (() => void) | undefined): void {
    this.#queuedBytes += data.length
    this.#options.messages.write({ data }, () => {
      this.#queuedBytes -= data.length
      onFlushed?.()
      if (!this.#needsDrain || this.#queuedBytes > 0 || this.#isClosed) return
      this.#needsDrain = false
      this.#events?.drain()
    })
  }
}
