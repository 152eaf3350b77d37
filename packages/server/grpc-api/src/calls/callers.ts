import type { Address, ByteTransport, Clock, Random } from '@naru/base'
import type { SaslOptions } from '@naru/client'
import { ForwardingClient, type LocalAppend, Security } from '@naru/client/internal'
import type { RequestContext } from '@naru/pipeline'

/** Limits on distinct callers. Client ids are arbitrary, so each address gets only a share. */
const callerLimits = { maxActive: 8_192, maxActivePerAddress: 256, maxIdle: 256 }

/** Metadata requests to the local broker are cheap, and its metadata is only briefly stale. */
const metadataOptions = { unknownTopicTimeoutMs: 2_000, metadataMaxAgeMs: 1_000 }

type ClientRole = 'requests' | 'reads' | 'writes'

export interface CallerPorts {
  readonly clock: Clock
  readonly random: Random
  /** The inter-broker listener of the local broker. */
  readonly cluster: {
    readonly address: Address
    readonly transport: Pick<ByteTransport, 'connect'>
    /** The broker's own login on other brokers. */
    readonly sasl?: SaslOptions | undefined
    readonly appendLocal?: (context: RequestContext) => LocalAppend
  }
}

/**
 * One principal, address and client id, and the Kafka clients that forward its requests. They are
 * separate so that neither small requests nor reads queue behind record data. Each is created on
 * first use, so a caller whose calls are all served locally has none.
 */
export class Caller {
  readonly context: RequestContext
  readonly #ports: CallerPorts
  readonly #security: Security | undefined
  readonly #clients: Partial<Record<ClientRole, ForwardingClient>> = {}
  #isClosed = false

  constructor(context: RequestContext, ports: CallerPorts, security?: Security) {
    this.context = context
    this.#ports = ports
    this.#security = security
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
      clock,
      random,
      transport: cluster.transport,
      security: this.#security,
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

/** The callers with calls in flight, and the most recent idle ones. */
export class Callers {
  readonly #ports: CallerPorts
  /** Shared, so that the broker's password is salted only once. */
  readonly #security: Security
  readonly #limits: typeof callerLimits
  readonly #active = new Map<string, { readonly caller: Caller; calls: number }>()
  readonly #activeByAddress = new Map<string, number>()
  /** Least recently used first. */
  readonly #idle = new Map<string, Caller>()

  constructor(ports: CallerPorts, limits = callerLimits) {
    this.#ports = ports
    this.#security = new Security({ sasl: ports.cluster.sasl }, ports.random)
    this.#limits = limits
  }

  /** Returns undefined if there are too many callers. Otherwise `release` must be called once. */
  acquire(context: RequestContext): { readonly caller: Caller; release(): void } | undefined {
    const key = JSON.stringify([context.principal, context.clientAddress, context.clientId])
    const entry = this.#active.get(key) ?? this.#activate(key, context)
    if (entry === undefined) return undefined
    entry.calls++
    const release = () => {
      if (--entry.calls === 0) this.#deactivate(key, entry.caller)
    }
    return { caller: entry.caller, release }
  }

  async close(): Promise<void> {
    const active = this.#active.values().map(({ caller }) => caller)
    await Promise.all([...active, ...this.#idle.values()].map((caller) => caller.close()))
  }

  #activate(key: string, context: RequestContext) {
    const { maxActive, maxActivePerAddress } = this.#limits
    const count = this.#activeByAddress.get(context.clientAddress) ?? 0
    if (this.#active.size >= maxActive || count >= maxActivePerAddress) return undefined
    const entry = {
      caller: this.#idle.get(key) ?? new Caller(context, this.#ports, this.#security),
      calls: 0,
    }
    this.#idle.delete(key)
    this.#active.set(key, entry)
    this.#activeByAddress.set(context.clientAddress, count + 1)
    return entry
  }

  #deactivate(key: string, caller: Caller): void {
    const { clientAddress } = caller.context
    const count = (this.#activeByAddress.get(clientAddress) ?? 1) - 1
    if (count === 0) this.#activeByAddress.delete(clientAddress)
    else this.#activeByAddress.set(clientAddress, count)
    this.#active.delete(key)
    this.#idle.set(key, caller)
    for (const [oldestKey, oldest] of this.#idle) {
      if (this.#idle.size <= this.#limits.maxIdle) break
      this.#idle.delete(oldestKey)
      void oldest.close()
    }
  }
}
