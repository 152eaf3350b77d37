/**
 * Node destroys all the streams of a connection in the tick in which it closes, which takes 300 ms
 * for 10,000. Beyond a few hundred in one tick, the close therefore waits until they have been
 * destroyed in turns.
 */
import type { Http2Session, Http2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { type Clock, TimeSlicer } from '@naru/base'
import { isLeftByPeer } from '@naru/rpc'

const maxStreamsPerTick = 500
const streamsPerTurn = 50

/** Shared by the connections of a server, which may all close at once. */
export class CloseBudget {
  readonly slicer: TimeSlicer
  readonly #clock: Pick<Clock, 'setImmediate'>
  #usedStreams = 0

  constructor(clock: Pick<Clock, 'monotonic' | 'setImmediate'>) {
    this.slicer = new TimeSlicer(clock)
    this.#clock = clock
  }

  tryTake(streams: number): boolean {
    if (this.#usedStreams + streams > maxStreamsPerTick) return false
    if (this.#usedStreams === 0) this.#clock.setImmediate(this.#endTick)
    this.#usedStreams += streams
    return true
  }

  readonly #endTick = (): void => {
    this.#usedStreams = 0
  }
}

export class PacedClose {
  readonly #socket: Socket
  readonly #budget: CloseBudget
  readonly #stopReading: () => void
  readonly #streams = new Set<Http2Stream>()
  #session: Http2Session | undefined
  #emptied: Promise<void> | undefined

  constructor(socket: Socket, budget: CloseBudget, stopReading: () => void) {
    this.#socket = socket
    this.#budget = budget
    this.#stopReading = stopReading
    const destroy = socket.destroy.bind(socket)
    socket.destroy = (error) => {
      // A later call may come from a TLS socket whose TCP socket is gone, and must not wait.
      socket.destroy = destroy
      if (!isLeftByPeer(socket, error)) return destroy(error)
      this.#whenEmptied(() => destroy(error))
      return socket
    }
  }

  add(stream: Http2Stream): void {
    this.#streams.add(stream)
    stream.once('close', () => this.#streams.delete(stream))
    const { session } = stream
    if (session === undefined || session === this.#session) return
    this.#session = session
    const destroy = session.destroy.bind(session)
    session.destroy = (...reason) => this.#whenEmptied(() => destroy(...reason))
  }

  #whenEmptied(close: () => void): void {
    const isClosed = this.#socket.destroyed || this.#session?.destroyed
    if (isClosed || (this.#emptied === undefined && this.#budget.tryTake(this.#streams.size))) {
      close()
      return
    }
    this.#emptied ??= this.#destroyStreams()
    void this.#emptied.then(close)
  }

  async #destroyStreams(): Promise<void> {
    this.#stopReading()
    // The client sees a closed connection, and not a reset of each call.
    this.#socket.end()
    let count = 0
    for (const stream of this.#streams) {
      if (count++ % streamsPerTurn === 0) await this.#budget.slicer.yield()
      stream.destroy()
    }
  }
}
