import {
  type Address,
  type ByteServer,
  type ByteSocket,
  type ByteTransport,
  type Clock,
  type ConnectionQuota,
  type Logger,
  type MemoryPool,
  type Timer,
  TimeSlicer,
  unlimitedConnections,
} from '@naru/base'
import { Connection } from './connection.ts'
import type { Dispatcher } from './dispatcher.ts'

export interface ListenerLimits {
  /** `connections.max.idle.ms` */
  readonly idleMs: number
  /** `socket.request.max.bytes` */
  readonly requestBytesMax: number
  /** Bytes of requests in work for each connection. */
  readonly inWorkBytesMax: number
}

export interface ListenerOptions {
  readonly name: string
  readonly address: Address
  readonly transport: Pick<ByteTransport, 'listen'>
  readonly clock: Clock
  readonly logger: Logger
  readonly dispatcher: Dispatcher
  readonly memory: MemoryPool
  readonly limits: ListenerLimits
  /** Omitted for in-process connections, which need no descriptors. */
  readonly quota?: ConnectionQuota | undefined
}

/** How long a client may leave its answers unread before its connection is closed. */
const stalledMs = 60_000
const drainMs = 5_000

/** One listener of the Kafka protocol: accepts connections within limits, and closes those that do nothing. */
export class Listener {
  readonly #options: ListenerOptions
  readonly #slicer: TimeSlicer
  readonly #connections = new Map<Connection, { activity: number; sinceMs: number }>()
  #server: ByteServer | undefined
  #sweep: Timer | undefined
  #nextId = 1
  #onDrained: (() => void) | undefined

  constructor(options: ListenerOptions) {
    this.#options = options
    this.#slicer = new TimeSlicer(options.clock)
  }

  get name(): string {
    return this.#options.name
  }

  get connectionCount(): number {
    return this.#connections.size
  }

  /** Starts to accept; resolves with the address, whose port is the real one when 0 was asked for. */
  async start(): Promise<Address> {
    const { transport, address } = this.#options
    this.#server = await transport.listen(address, (socket) => this.#accept(socket))
    this.#armSweep()
    return this.#server.address
  }

  /** Stops to accept, lets requests in work be answered for a few seconds, then closes. */
  async stop(): Promise<void> {
    this.#sweep?.cancel()
    const closing = this.#server?.close()
    for (const connection of this.#connections.keys()) connection.end()
    if (this.#connections.size > 0) await this.#drain()
    for (const connection of this.#connections.keys()) connection.reset()
    await closing
  }

  async #drain(): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = this.#options.clock.setTimer(drainMs, resolve)
      this.#onDrained = () => {
        timer.cancel()
        resolve()
      }
    })
  }

  #accept(socket: ByteSocket): void {
    const { limits, logger, dispatcher, name, clock } = this.#options
    const release = (this.#options.quota ?? unlimitedConnections).admit({
      host: socket.remote.host,
      isEstablished: () => connection.transferredBytes > 0,
      close: () => connection.reset(),
    })
    if (release === undefined) {
      socket.handle({ data() {}, drain() {}, close() {} })
      socket.reset()
      return
    }
    const connection: Connection = new Connection({
      socket,
      dispatcher,
      memory: this.#options.memory,
      clock,
      logger,
      slicer: this.#slicer,
      id: this.#nextId++,
      listener: name,
      requestBytesMax: limits.requestBytesMax,
      inWorkBytesMax: limits.inWorkBytesMax,
      onClose: () => {
        release()
        this.#connections.delete(connection)
        if (this.#connections.size === 0) this.#onDrained?.()
      },
    })
    this.#connections.set(connection, { activity: 0, sinceMs: clock.monotonic() })
  }

  /** One timer for all connections: closes those that were idle, or left answers unread, for too long. */
  #armSweep(): void {
    const { clock, limits } = this.#options
    const intervalMs = Math.max(100, Math.min(limits.idleMs, stalledMs) / 4)
    this.#sweep = clock.setTimer(intervalMs, () => {
      const now = clock.monotonic()
      for (const [connection, seen] of this.#connections) {
        if (
          connection.transferredBytes !== seen.activity ||
          (connection.isBusy && !connection.isStalled)
        ) {
          seen.activity = connection.transferredBytes
          seen.sinceMs = now
        }
        const limitMs = connection.isStalled ? stalledMs : limits.idleMs
        if (now - seen.sinceMs > limitMs) connection.reset()
      }
      this.#armSweep()
    })
  }
}
