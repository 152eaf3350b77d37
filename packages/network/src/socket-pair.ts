import type { Address, ByteSocket, Clock } from '@naru/base'

type Events = Parameters<ByteSocket['handle']>[0]

const queuedBytesMax = 1 << 20

/** A connection inside of one process: what one end writes, the other has when the turn of the event loop is over. */
export function socketPair(
  clock: Pick<Clock, 'afterTurn'>,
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
  /** Set before anybody has the socket. */
  peer!: SocketEnd
  readonly #clock: Pick<Clock, 'afterTurn'>
  #events: Events | undefined
  /** What the peer has written. */
  readonly #come: { chunk: Buffer; onTaken: (() => void) | undefined }[] = []
  #comeBytes = 0
  #isTaking = false
  #isPaused = false
  #needsDrain = false
  #isEnding = false
  #isClosed = false

  constructor(clock: Pick<Clock, 'afterTurn'>, address: Address) {
    this.#clock = clock
    this.remote = address
    this.local = address
  }

  get queuedBytes(): number {
    return this.peer.#comeBytes
  }

  handle(events: Events): void {
    this.#events = events
  }

  write(buffers: readonly Uint8Array[], onTaken?: () => void): boolean {
    if (this.#isClosed || this.#isEnding) return false
    const { peer } = this
    // One chunk: who cuts it into frames needs no other copy.
    const chunk = Buffer.concat(buffers)
    peer.#come.push({ chunk, onTaken })
    peer.#comeBytes += chunk.length
    peer.#takeSoon()
    this.#needsDrain ||= peer.#comeBytes > queuedBytesMax
    return !this.#needsDrain
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#takeSoon()
  }

  end(): void {
    this.#isEnding = true
    this.peer.#takeSoon()
  }

  reset(): void {
    this.#close()
    this.peer.#close()
  }

  #takeSoon(): void {
    if (this.#isTaking) return
    this.#isTaking = true
    this.#clock.afterTurn(() => {
      this.#isTaking = false
      this.#take()
    })
  }

  #take(): void {
    while (!this.#isPaused && !this.#isClosed) {
      const next = this.#come.shift()
      if (next === undefined) break
      this.#comeBytes -= next.chunk.length
      this.#events?.data(next.chunk)
      next.onTaken?.()
    }
    if (this.#come.length === 0) this.peer.#taken()
  }

  /** The other end has all that was written. */
  #taken(): void {
    if (this.#isEnding) this.reset()
    if (!this.#needsDrain || this.#isClosed) return
    this.#needsDrain = false
    this.#events?.drain()
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#come.length = 0
    this.#comeBytes = 0
    // Not before: who has just been given the socket hears of it only then.
    this.#clock.afterTurn(() => this.#events?.close(undefined))
  }
}
