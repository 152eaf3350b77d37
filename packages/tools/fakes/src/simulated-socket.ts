import { type Address, type ByteSocket, type Clock, TransportError } from '@naru/base'
import type { SimulatedProcess } from './simulated-process.ts'

type Events = Parameters<ByteSocket['handle']>[0]
type Segment = Buffer | 'FIN' | 'RST'

export interface Link {
  readonly clock: Clock
  latencyMs(): number
  /** Splits a write into segments. Undefined if it is lost. */
  segment(bytes: Buffer): Buffer[] | undefined
}

/** One end of a connection. Its buffers are unbounded, so writes never wait for `drain`. */
export class SimulatedSocket implements ByteSocket {
  readonly local: Address
  readonly queuedBytes = 0
  /** Set by the transport before either end is used. */
  peer!: SimulatedSocket
  readonly #link: Link
  readonly #process: SimulatedProcess
  #events: Events | undefined
  readonly #inTransit: Segment[] = []
  readonly #unread: Segment[] = []
  readonly #onFlushed: (() => void)[] = []
  #isBlackholed = false
  #isPaused = false
  #isClosed = false

  constructor(link: Link, process: SimulatedProcess, local: Address) {
    this.#link = link
    this.#process = process
    this.local = local
  }

  get remote(): Address {
    return this.peer.local
  }

  handle(events: Events): void {
    this.#events = events
    this.#scheduleRead()
  }

  write(buffers: readonly Uint8Array[], onFlushed?: () => void): boolean {
    if (this.#isClosed) return false
    const segments = this.#isBlackholed ? undefined : this.#link.segment(Buffer.concat(buffers))
    this.#isBlackholed = segments === undefined
    for (const segment of segments ?? []) this.#send(segment)
    if (onFlushed !== undefined) {
      this.#onFlushed.push(onFlushed)
      this.#process.setImmediate(() => this.#onFlushed.shift()?.())
    }
    return true
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#scheduleRead()
  }

  end(): void {
    this.#close('FIN')
  }

  reset(): void {
    this.#close('RST')
  }

  #close(segment: 'FIN' | 'RST'): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (segment === 'RST') this.#inTransit.length = 0
    this.#send(segment)
    this.#process.setImmediate(() => this.#events?.close(undefined))
  }

  /** Each timer delivers the oldest segment, which preserves order under random latencies. */
  #send(segment: Segment): void {
    this.#inTransit.push(segment)
    this.#link.clock.setTimer(this.#link.latencyMs(), () => {
      const oldest = this.#inTransit.shift()
      if (oldest !== undefined) this.peer.#receive(oldest)
    })
  }

  #receive(segment: Segment): void {
    if (this.#process.state === 'dead') this.reset()
    if (this.#isClosed) return
    this.#unread.push(segment)
    this.#scheduleRead()
  }

  #scheduleRead(): void {
    if (this.#unread.length > 0) this.#process.setImmediate(() => this.#read())
  }

  #read(): void {
    while (this.#events !== undefined && !this.#isPaused && !this.#isClosed) {
      const segment = this.#unread.shift()
      if (segment === undefined) return
      if (typeof segment !== 'string') this.#events.data(segment)
      else {
        this.#isClosed = true
        this.#events.close(
          segment === 'RST'
            ? new TransportError('ECONNRESET', 'Connection reset by peer')
            : undefined,
        )
      }
    }
  }
}
