import type { Address, ByteSocket, Clock } from '@naru/base'

type Events = Parameters<ByteSocket['handle']>[0]

const maxQueuedBytes = 1 << 20

/** An in-process connection. Writes reach the other end after the current event-loop tick. */
export function socketPair(
  clock: Pick<Clock, 'setImmediate'>,
  address: Address,
): readonly [ByteSocket, ByteSocket] {
  const ends = [new SocketEnd(clock, address), new SocketEnd(clock, address)] as const
  ends[0].peer = ends[1]
  ends[1].peer = ends[0]
  return ends
}

class SocketEnd implements ByteSocket {
  readonly remote: Address
  readonly local: Address
  /** Set by `socketPair` before it returns. */
  peer!: SocketEnd
  readonly #clock: Pick<Clock, 'setImmediate'>
  #events: Events | undefined
  /** Data written by the peer and not yet delivered. */
  readonly #inbound: { chunk: Buffer; onFlushed: (() => void) | undefined }[] = []
  #inboundBytes = 0
  #isDeliveryScheduled = false
  #isPaused = false
  #needsDrain = false
  #isEnding = false
  #isClosed = false

  constructor(clock: Pick<Clock, 'setImmediate'>, address: Address) {
    this.#clock = clock
    this.remote = address
    this.local = address
  }

  get queuedBytes(): number {
    return this.peer.#inboundBytes
  }

  handle(events: Events): void {
    this.#events = events
  }

  write(buffers: readonly Uint8Array[], onFlushed?: () => void): boolean {
    if (this.#isClosed || this.#isEnding) return false
    const { peer } = this
    // A single chunk avoids another copy in the frame splitter.
    const chunk = Buffer.concat(buffers)
    peer.#inbound.push({ chunk, onFlushed })
    peer.#inboundBytes += chunk.length
    peer.#scheduleDelivery()
    this.#needsDrain ||= peer.#inboundBytes > maxQueuedBytes
    return !this.#needsDrain
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#scheduleDelivery()
  }

  end(): void {
    this.#isEnding = true
    this.peer.#scheduleDelivery()
  }

  reset(): void {
    this.#close()
    this.peer.#close()
  }

  #scheduleDelivery(): void {
    if (this.#isDeliveryScheduled) return
    this.#isDeliveryScheduled = true
    this.#clock.setImmediate(() => {
      this.#isDeliveryScheduled = false
      this.#deliver()
    })
  }

  #deliver(): void {
    while (!this.#isPaused && !this.#isClosed) {
      const next = this.#inbound.shift()
      if (next === undefined) break
      this.#inboundBytes -= next.chunk.length
      this.#events?.data(next.chunk)
      next.onFlushed?.()
    }
    if (this.#inbound.length === 0) this.peer.#handleFlushed()
  }

  /** Called when the peer has received all written data. */
  #handleFlushed(): void {
    if (this.#isEnding) this.reset()
    if (!this.#needsDrain || this.#isClosed) return
    this.#needsDrain = false
    this.#events?.drain()
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#inbound.length = 0
    this.#inboundBytes = 0
    // Deferred, because the owner may not have registered its handlers yet.
    this.#clock.setImmediate(() => this.#events?.close(undefined))
  }
}
