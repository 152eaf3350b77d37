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
  unlimitedConnections,
} from '@naru/base'
import type { Authenticator, Principals } from '@naru/pipeline'
import { Connection } from './connection.ts'
import { ConnectionLogin, type ConnectionLoginOptions } from './connection-login.ts'
import { ConnectionShare } from './connection-share.ts'
import type { Dispatcher, Session } from './dispatcher.ts'
import { RequestClasses } from './request-classes.ts'

export interface ListenerLimits {
  /** `connections.max.idle.ms` */
  readonly idleMs: number
  /** `socket.request.max.bytes` */
  readonly maxRequestBytes: number
  /** Limit on in-flight request bytes per connection. */
  readonly maxInFlightBytes: number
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
  readonly authenticator?: Authenticator | undefined
  /** Omitted for in-process connections, which need no descriptors. */
  readonly quota?: ConnectionQuota | undefined
}

type LoginHooks = Pick<ConnectionLoginOptions, 'claim' | 'onTimeout' | 'onRevoked'>

/** How long a client may leave responses unread before its connection is closed. */
const stallTimeoutMs = 60_000
const drainTimeoutMs = 5_000

/** A Kafka protocol listener. Accepts connections within the quota and closes idle ones. */
export class Listener {
  readonly #options: ListenerOptions
  readonly #classes: RequestClasses
  readonly #connections = new Map<Connection, { activity: number; sinceMs: number }>()
  #server: ByteServer | undefined
  #sweep: Timer | undefined
  #onDrained: (() => void) | undefined

  constructor(options: ListenerOptions) {
    this.#options = options
    this.#classes = new RequestClasses(options.clock)
  }

  get name(): string {
    return this.#options.name
  }

  get connectionCount(): number {
    return this.#connections.size
  }

  /** Starts listening and resolves with the bound address. */
  async start(): Promise<Address> {
    const { transport, address } = this.#options
    this.#server = await transport.listen(address, (socket) => this.accept(socket))
    this.#armSweep()
    return this.#server.address
  }

  /**
   * Stops accepting, gives in-flight requests a few seconds to complete, then closes all
   * connections.
   */
  async stop(): Promise<void> {
    this.#sweep?.cancel()
    const closing = this.#server?.close()
    for (const connection of this.#connections.keys()) connection.end()
    if (this.#connections.size > 0) await this.#drain()
    this.resetConnections()
    await closing
  }

  /** Closes all connections at once, without the responses that they are owed. */
  resetConnections(): void {
    for (const connection of this.#connections.keys()) connection.reset()
  }

  async #drain(): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = this.#options.clock.setTimer(drainTimeoutMs, resolve)
      this.#onDrained = () => {
        timer.cancel()
        resolve()
      }
    })
  }

  /** Serves a connection. `identity` is given if a tunnel has already identified the client. */
  accept(socket: ByteSocket, identity?: Principals): void {
    const { limits, logger, dispatcher, clock } = this.#options
    const quota = this.#options.quota ?? unlimitedConnections
    const release = quota.admit({
      host: socket.remote.host,
      isEstablished: () => connection.isEstablished,
      close: () => connection.reset(),
    })
    if (release === undefined) {
      socket.handle({ data() {}, drain() {}, close() {} })
      socket.reset()
      return
    }
    const share = new ConnectionShare(quota, this.#options.authenticator)
    const connection: Connection = new Connection({
      socket,
      dispatcher,
      memory: this.#options.memory,
      clock,
      logger,
      classes: this.#classes,
      ...this.#openSession(socket, identity, {
        claim: share.claim,
        onTimeout: () => connection.reset(),
        onRevoked: () => connection.revoke(),
      }),
      maxRequestBytes: limits.maxRequestBytes,
      maxInFlightBytes: limits.maxInFlightBytes,
      onClose: () => {
        release()
        share.release()
        this.#connections.delete(connection)
        if (this.#connections.size === 0) this.#onDrained?.()
      },
    })
    this.#connections.set(connection, { activity: 0, sinceMs: clock.monotonic() })
    if (identity !== undefined && !share.claim(identity.principal)) connection.reset()
  }

  #openSession(socket: ByteSocket, identity: Principals | undefined, hooks: LoginHooks) {
    const { name, authenticator, clock } = this.#options
    let authenticated = identity?.principal
    const session: Session = {
      listener: name,
      clientAddress: socket.remote.host,
      principal: identity?.principal,
      groups: identity?.groups,
      isForwarded: false,
      claim: hooks.claim,
      isBroker:
        authenticator &&
        (() => authenticated !== undefined && authenticator.isBroker(authenticated)),
    }
    if (authenticator === undefined || identity !== undefined) return { session }
    const onAuthenticated = ({ principal, groups }: Principals) => {
      authenticated = principal
      // A forwarding broker that logs in again still acts for its caller.
      if (session.isForwarded) return
      session.principal = principal
      session.groups = groups
    }
    const login = new ConnectionLogin({ authenticator, socket, clock, onAuthenticated, ...hooks })
    return { session, login }
  }

  /** A single timer closes all idle and stalled connections. */
  #armSweep(): void {
    const { clock, limits } = this.#options
    const intervalMs = Math.max(100, Math.min(limits.idleMs, stallTimeoutMs) / 4)
    this.#sweep = clock.setTimer(intervalMs, () => {
      const now = clock.monotonic()
      for (const [connection, lastSeen] of this.#connections) {
        if (
          connection.transferredBytes !== lastSeen.activity ||
          (connection.isBusy && !connection.isStalled)
        ) {
          lastSeen.activity = connection.transferredBytes
          lastSeen.sinceMs = now
        }
        const limitMs = connection.isStalled ? stallTimeoutMs : limits.idleMs
        if (now - lastSeen.sinceMs > limitMs) connection.reset()
      }
      this.#armSweep()
    })
  }
}
