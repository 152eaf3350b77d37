/**
 * Broker-wide connection limits. Clients, peers and health probes draw on separate descriptor
 * pools, so a flood on one listener cannot lock out the others.
 * See docs/reference/BROKER-RESOURCES.md.
 */
import {
  anonymousPrincipal,
  type Clock,
  type ConnectionQuota,
  type Logger,
  SharedLimit,
  type TrackedConnection,
} from '@naru/base'
import { UnusedConnections } from './unused-connections.ts'

export type ConnectionPool = 'client' | 'peer' | 'probe'

/** Configured limits, over all listeners of the `client` pool. */
export interface ClientConnectionLimits {
  /** `max.connections` */
  readonly maxConnections: number
  /** `max.connections.per.ip`, or its override for the address. */
  readonly maxConnectionsPerIp: number
  /** `max.connection.creation.rate`, per second. */
  readonly maxCreationRate: number
}

export interface ConnectionQuotasOptions {
  readonly clock: Clock
  readonly logger: Logger
  /** Descriptors of each pool. */
  readonly capacity: Readonly<Record<ConnectionPool, number>>
  /** `naru.principal.share.percent` */
  readonly sharePercent?: number
  /** The current limits for a new connection from an IP address. */
  readonly limits: (ip: string) => ClientConnectionLimits
}

interface ListenerState {
  readonly name: string
  readonly pool: ConnectionPool
  /** Each connection with the function that releases it. */
  readonly connections: Map<TrackedConnection, () => void>
  readonly unused: UnusedConnections
}

/** The fraction of a pool that is divided among its listeners as guaranteed minimums. */
const guaranteedShare = 0.25
const warningIntervalMs = 1_000

export class ConnectionQuotas {
  readonly #options: ConnectionQuotasOptions
  readonly #listeners: Record<ConnectionPool, ListenerState[]> = { client: [], peer: [], probe: [] }
  readonly #clientsByIp = new Map<string, number>()
  readonly #shares: SharedLimit
  #clientCount = 0
  #rateWindow = { endMs: 0, count: 0 }
  #nextWarningMs = 0

  constructor(options: ConnectionQuotasOptions) {
    this.#options = options
    this.#shares = new SharedLimit({
      subject: 'connections',
      capacity: () => Math.min(options.capacity.client, options.limits('').maxConnections),
      sharePercent: options.sharePercent,
    })
  }

  /** Registers a listener. All addresses that it binds share the returned quota. */
  addListener(name: string, pool: ConnectionPool): ConnectionQuota {
    const unused = new UnusedConnections()
    const listener: ListenerState = { name, pool, connections: new Map(), unused }
    this.#listeners[pool].push(listener)
    return {
      admit: (connection) => this.#admit(listener, connection),
      claim: (principal) => this.#claim(listener, principal),
    }
  }

  /** The number of open connections, by listener. */
  countConnections(): [listener: string, count: number][] {
    const listeners = Object.values(this.#listeners).flat()
    return listeners.map(({ name, connections }) => [name, connections.size])
  }

  #admit(listener: ListenerState, connection: TrackedConnection): (() => void) | undefined {
    // A dual-stack socket reports IPv4 clients as IPv4-mapped addresses.
    const ip = connection.host?.replace(/^::ffff:(?=\d+\.)/, '')
    const isClient = listener.pool === 'client' && ip !== undefined
    const exceeded = isClient ? this.#exceededLimit(ip) : undefined
    if (exceeded !== undefined || !this.#ensureCapacity(listener)) {
      this.#warn(listener, ip, exceeded ?? 'file descriptors')
      return undefined
    }
    const release = () => {
      listener.unused.delete(connection)
      if (listener.connections.delete(connection) && isClient) this.#countClient(ip, -1)
    }
    listener.connections.set(connection, release)
    listener.unused.add(connection)
    if (isClient) this.#countClient(ip, 1)
    return release
  }

  #claim(listener: ListenerState, principal: string): Disposable | undefined {
    if (principal === anonymousPrincipal) return new DisposableStack()
    const share = this.#shares.tryAcquire(principal)
    if (share === undefined) this.#warn(listener, principal, 'naru.principal.share.percent')
    return share
  }

  /** The key of the limit that another client connection from `ip` would exceed. */
  #exceededLimit(ip: string): string | undefined {
    const { maxConnections, maxConnectionsPerIp, maxCreationRate } = this.#options.limits(ip)
    if (this.#clientCount >= maxConnections) return 'max.connections'
    if ((this.#clientsByIp.get(ip) ?? 0) >= maxConnectionsPerIp) return 'max.connections.per.ip'
    const nowMs = this.#options.clock.monotonic()
    if (nowMs >= this.#rateWindow.endMs) this.#rateWindow = { endMs: nowMs + 1_000, count: 0 }
    return ++this.#rateWindow.count > maxCreationRate ? 'max.connection.creation.rate' : undefined
  }

  #countClient(ip: string, delta: number): void {
    this.#clientCount += delta
    const count = (this.#clientsByIp.get(ip) ?? 0) + delta
    if (count === 0) this.#clientsByIp.delete(ip)
    else this.#clientsByIp.set(ip, count)
  }

  /** Whether `listener` can take another descriptor, after an eviction if necessary. */
  #ensureCapacity(listener: ListenerState): boolean {
    const listeners = this.#listeners[listener.pool]
    const capacity = this.#options.capacity[listener.pool]
    const guaranteed = Math.floor((capacity * guaranteedShare) / listeners.length)
    if (listener.connections.size < guaranteed) return true
    let reserved = 0
    for (const { connections } of listeners) reserved += Math.max(connections.size, guaranteed)
    if (reserved < capacity) return true
    return listeners
      .filter((candidate) => candidate === listener || candidate.connections.size > guaranteed)
      .sort((a, b) => b.unused.size - a.unused.size)
      .some(evictUnused)
  }

  /** Rate-limited, since a flood must not fill the disk with log lines. */
  #warn({ name }: ListenerState, client: string | undefined, limit: string): void {
    const { clock, logger } = this.#options
    if (clock.monotonic() < this.#nextWarningMs) return
    this.#nextWarningMs = clock.monotonic() + warningIntervalMs
    logger.warn('connection-limit-reached', { listener: name, client, limit })
  }
}

function evictUnused({ connections, unused }: ListenerState): boolean {
  const connection = unused.take()
  if (connection === undefined) return false
  connections.get(connection)?.()
  connection.close()
  return true
}
