import { type ClientQuota, type ClientQuotaKey, quotaEntityKey } from '@naru/model'
import { TokenBuckets } from './token-buckets.ts'

export interface QuotaClient {
  readonly user: string
  readonly clientId: string
}

/** By user, then by client id. Null is the default entity, and undefined an absent component. */
type QuotaTable = Map<Name, Map<Name, ClientQuota>>
type Name = string | null | undefined

/** Longer client ids share a bucket with those that start alike. */
const maxClientIdLength = 255
/** The throttle time is an int32 on the wire. */
const maxThrottleMs = 0x7fffffff
/** Kafka's limit, so that a pause of the broker does not silence a client for long. */
const maxRequestThrottleMs = 1_000

/** The quotas of one broker's clients, and their usage. */
export class ClientQuotas {
  readonly #table: QuotaTable = new Map()
  readonly #buckets: TokenBuckets

  /** Beyond `maxBuckets` active clients, new ones share one bucket per quota. */
  constructor(maxBuckets = 50_000) {
    this.#buckets = new TokenBuckets(maxBuckets)
  }

  get isEmpty(): boolean {
    return this.#table.size === 0
  }

  get bucketCount(): number {
    return this.#buckets.size
  }

  /** Replaces all quotas. Usage carries over. */
  load(quotas: Iterable<ClientQuota>): void {
    this.#table.clear()
    for (const quota of quotas) {
      const { user, clientId } = quota.entity
      this.#table.set(user, (this.#table.get(user) ?? new Map()).set(clientId, quota))
    }
  }

  /** The value of the client's quota, or undefined if it is unlimited. */
  limitOf(key: ClientQuotaKey, client: QuotaClient): number | undefined {
    return this.#find(key, client)?.values[key]
  }

  /**
   * Charges bytes, or for `request_percentage` milliseconds of processing. Returns how many
   * milliseconds the client must pause.
   */
  charge(key: ClientQuotaKey, client: QuotaClient, amount: number, nowMs: number): number {
    const quota = this.#find(key, client)
    const limit = quota?.values[key]
    if (quota === undefined || limit === undefined) return 0
    const bucket = this.#bucketOf(key, quota, client, nowMs)
    // One percent is 10 ms per second.
    return key === 'request_percentage'
      ? Math.min(this.#buckets.take(bucket, amount, limit * 10, nowMs), maxRequestThrottleMs)
      : Math.min(this.#buckets.take(bucket, amount, limit, nowMs), maxThrottleMs)
  }

  /** Kafka's precedence: by user first, and a name before the default before no component. */
  #find(key: ClientQuotaKey, client: QuotaClient): ClientQuota | undefined {
    for (const user of [client.user, null, undefined]) {
      const byClientId = this.#table.get(user)
      if (byClientId === undefined) continue
      for (const clientId of [client.clientId, null, undefined]) {
        const quota = byClientId.get(clientId)
        if (quota?.values[key] !== undefined) return quota
      }
    }
    return undefined
  }

  /** Clients share a bucket if they agree in the components that the quota's entity has. */
  #bucketOf(key: ClientQuotaKey, { entity }: ClientQuota, client: QuotaClient, nowMs: number) {
    const user = entity.user === undefined ? undefined : client.user
    const clientId =
      entity.clientId === undefined ? undefined : client.clientId.slice(0, maxClientIdLength)
    const own = key + quotaEntityKey({ user, clientId })
    return this.#buckets.hasRoomFor(own, nowMs) ? own : key + quotaEntityKey(entity)
  }
}
