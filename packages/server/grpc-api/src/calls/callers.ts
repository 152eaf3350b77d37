/**
 * A broker serves many gRPC calls by sending Kafka requests to leaders and coordinators. Those
 * requests must carry the client's identity for ACLs and quotas, so each caller has Kafka clients
 * of its own. This file shares them between its calls, and bounds their number.
 */
import {
  type Address,
  type ByteTransport,
  type Clock,
  type Logger,
  type Random,
  SharedLimit,
} from '@naru/base'
import type { ConnectOptions, SaslOptions } from '@naru/client'
import { ForwardingClient, type LocalAppend, logErrors, Security } from '@naru/client/internal'
import { isError, kafkaErrors, type Result } from '@naru/model'
import { anonymous, type Principal, type RequestContext } from '@naru/pipeline'

/** Limits on distinct callers. Client ids are arbitrary, so each address gets only a share. */
const callerLimits = {
  maxActive: 8_192,
  maxActivePerAddress: 256,
  maxIdle: 256,
  maxCalls: Number.POSITIVE_INFINITY,
  sharePercent: undefined as number | undefined,
}
const subject = 'distinct callers (principal, address and client id) with calls in flight'

/** Metadata requests to the local broker are cheap, and its metadata is only briefly stale. */
const metadataOptions = { unknownTopicTimeoutMs: 2_000, metadataMaxAgeMs: 1_000 }

type ClientRole = 'requests' | 'reads' | 'writes'

export interface CallerPorts {
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** The inter-broker listener of the local broker. */
  readonly cluster: {
    readonly address: Address
    /** Connections to other brokers count toward the principal's share. */
    transportFor(principal: Principal): Pick<ByteTransport, 'connect'>
    /** The broker's own login on other brokers. */
    readonly sasl?: SaslOptions | undefined
    readonly appendLocal?: (context: RequestContext) => LocalAppend
  }
}

/** What the clients of all callers have in common. */
interface SharedOptions {
  /** Shared, so that the broker's password is salted only once. */
  readonly security: Security
  readonly onError: ConnectOptions['onError']
}

/**
 * One principal with its groups, address and client id, and the Kafka clients that forward its
 * requests. They are separate so that neither small requests nor reads queue behind record data.
 * Each is created on first use, so a caller whose calls are all served locally has none.
 */
export class Caller {
  readonly context: RequestContext
  readonly #ports: CallerPorts
  readonly #shared: SharedOptions
  readonly #clients: Partial<Record<ClientRole, ForwardingClient>> = {}
  #isClosed = false

  constructor(context: RequestContext, ports: CallerPorts, shared: SharedOptions) {
    this.context = context
    this.#ports = ports
    this.#shared = shared
  }

  get client(): ForwardingClient {
    return this.#clientFor('requests')
  }

  get reader(): ForwardingClient {
    return this.#clientFor('reads')
  }

  get writer(): ForwardingClient {
    return this.#clientFor('writes')
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(Object.values(this.#clients).map((client) => client.destroy()))
  }

  #clientFor(role: ClientRole): ForwardingClient {
    const existing = this.#clients[role]
    if (existing !== undefined) return existing
    const { cluster, clock, random } = this.#ports
    const { context } = this
    const client = new ForwardingClient(cluster.address, {
      ...metadataOptions,
      ...this.#shared,
      clock,
      random,
      transport: cluster.transportFor(context.principal),
      clientId: context.clientId,
      forwardedFor: context,
      appendLocal: cluster.appendLocal?.(context),
    })
    this.#clients[role] = client
    // A handler can outlive its cancelled call, and must not open connections that nothing closes.
    if (this.#isClosed) void client.destroy()
    return client
  }
}

export interface CallerLease {
  readonly caller: Caller
  release(): void
}

/** The callers with calls in flight, and the most recent idle ones. */
export class Callers {
  readonly #ports: CallerPorts
  readonly #shared: SharedOptions
  readonly #limits: typeof callerLimits
  readonly #active = new Map<string, { readonly caller: Caller; calls: number }>()
  readonly #calls: SharedLimit
  readonly #shares: SharedLimit
  readonly #sharesByAddress = new Map<string, SharedLimit>()
  /** Least recently used first. */
  readonly #idle = new Map<string, Caller>()

  constructor(ports: CallerPorts, limits: Partial<typeof callerLimits> = {}) {
    this.#ports = ports
    this.#shared = {
      security: new Security({ sasl: ports.cluster.sasl }, ports.random),
      onError: logErrors(ports.logger, ports.clock),
    }
    this.#limits = { ...callerLimits, ...limits }
    const { maxActive, maxCalls, sharePercent } = this.#limits
    this.#calls = new SharedLimit({ subject: 'open calls', capacity: maxCalls, sharePercent })
    this.#shares = new SharedLimit({ subject, capacity: maxActive, sharePercent })
  }

  /** Unless there are too many callers or calls, `release` must be called once. */
  acquire(context: RequestContext): Result<CallerLease> {
    const { principal, groups, clientAddress, clientId } = context
    const key = JSON.stringify([principal, groups, clientAddress, clientId])
    // Anonymous calls are left to `limitCalls`, which makes room by closing the busiest connection.
    const counted = principal === anonymous ? undefined : this.#calls
    if (counted?.allows(principal) === false) return rejection(counted, context)
    const entry = this.#active.get(key) ?? this.#activate(key, context)
    if (isError(entry)) return entry
    entry.calls++
    counted?.charge(principal, 1)
    const release = () => {
      counted?.charge(principal, -1)
      if (--entry.calls === 0) this.#deactivate(key, entry.caller)
    }
    return { caller: entry.caller, release }
  }

  async close(): Promise<void> {
    const active = this.#active.values().map(({ caller }) => caller)
    await Promise.all([...active, ...this.#idle.values()].map((caller) => caller.close()))
  }

  #activate(key: string, context: RequestContext) {
    const { maxActivePerAddress: capacity, sharePercent } = this.#limits
    const local =
      this.#sharesByAddress.get(context.clientAddress) ??
      new SharedLimit({ subject, capacity, sharePercent })
    const limits = [this.#shares, local]
    const exceeded = limits.find((limit) => !limit.allows(context.principal))
    if (exceeded !== undefined) return rejection(exceeded, context)
    for (const limit of limits) limit.charge(context.principal, 1)
    const entry = {
      caller: this.#idle.get(key) ?? new Caller(context, this.#ports, this.#shared),
      calls: 0,
    }
    this.#idle.delete(key)
    this.#active.set(key, entry)
    this.#sharesByAddress.set(context.clientAddress, local)
    return entry
  }

  #deactivate(key: string, caller: Caller): void {
    const { clientAddress, principal } = caller.context
    const local = this.#sharesByAddress.get(clientAddress) as SharedLimit
    for (const limit of [this.#shares, local]) limit.charge(principal, -1)
    if (local.used === 0) this.#sharesByAddress.delete(clientAddress)
    this.#active.delete(key)
    this.#idle.set(key, caller)
    for (const [oldestKey, oldest] of this.#idle) {
      if (this.#idle.size <= this.#limits.maxIdle) break
      this.#idle.delete(oldestKey)
      void oldest.close()
    }
  }
}

function rejection(limit: SharedLimit, { principal }: RequestContext) {
  const error = kafkaErrors.THROTTLING_QUOTA_EXCEEDED.withMessage(limit.explain(principal))
  return error.withDetails({ retryAfterMs: 1_000 })
}
