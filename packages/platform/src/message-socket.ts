import type { Address, ByteSocket, TransportError } from '@naru/base'

type Events = Parameters<ByteSocket['handle']>[0]

/** Either side of a call whose messages hold bytes, as gRPC has them. */
export interface ByteMessages {
  on(event: 'data', listener: (message: { readonly data: Buffer }) => void): unknown
  write(message: { readonly data: Buffer }, onTaken: () => void): unknown
  end(): unknown
  pause(): unknown
  resume(): unknown
}

export interface MessageSocketOptions {
  readonly messages: ByteMessages
  readonly remote: Address
  readonly local: Address
  /** Breaks the call off. */
  reset(): void
}

/** Many a library takes no message above 4 MiB. */
const messageBytesMax = 1 << 20
const queuedBytesMax = 1 << 20

/** A stream of bytes over a stream of messages. Whoever has the call says when it is over: `closed`. */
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

  write(buffers: readonly Uint8Array[], onTaken?: () => void): boolean {
    if (this.#isClosed || this.#isEnding) return false
    const bytes = Buffer.concat(buffers)
    if (bytes.length === 0) onTaken?.()
    for (let at = 0; at < bytes.length; at += messageBytesMax) {
      const end = at + messageBytesMax
      this.#send(bytes.subarray(at, end), end >= bytes.length ? onTaken : undefined)
    }
    this.#needsDrain ||= this.#queuedBytes > queuedBytesMax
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
    this.closed(undefined)
  }

  /** The call is over; only the first time counts. */
  closed(error: TransportError | undefined): void {
    if (this.#isClosed) return
    this.#isClosed = true
    // Not at once: who resets a socket is not called back inside of that.
    queueMicrotask(() => this.#events?.close(error))
  }

  #send(data: Buffer, onTaken: (() => void) | undefined): void {
    this.#queuedBytes += data.length
    this.#options.messages.write({ data }, () => {
      this.#queuedBytes -= data.length
      onTaken?.()
      if (!this.#needsDrain || this.#queuedBytes > 0 || this.#isClosed) return
      this.#needsDrain = false
      this.#events?.drain()
    })
  }
}
