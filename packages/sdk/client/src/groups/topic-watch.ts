import type { Cluster } from '../cluster.ts'

/** Topic names, or a pattern that is tested against the names of all non-internal topics. */
export type Subscription = readonly string[] | RegExp

/** Detects created and deleted topics of a subscription, and added partitions. */
export class TopicWatch {
  readonly #cluster: Cluster
  readonly #subscription: Subscription
  readonly #maxAgeMs: number
  #refreshedMs = Number.NEGATIVE_INFINITY
  /** Omits topics that do not exist. */
  partitionCounts: ReadonlyMap<string, number> = new Map()

  constructor(cluster: Cluster, subscription: Subscription, maxAgeMs: number) {
    this.#cluster = cluster
    this.#subscription = subscription
    this.#maxAgeMs = maxAgeMs
  }

  get topics(): string[] {
    const subscription = this.#subscription
    return [...(subscription instanceof RegExp ? this.partitionCounts.keys() : subscription)].sort()
  }

  /** Like `refresh`, for callers that depend only on `topics`. */
  async refreshPattern(): Promise<boolean> {
    return this.#subscription instanceof RegExp && this.refresh()
  }

  /** Fetches metadata if it is stale or a topic is missing. Returns whether it has changed. */
  async refresh(): Promise<boolean> {
    const nowMs = this.#cluster.clock.monotonic()
    const isComplete = this.topics.every((name) => this.partitionCounts.has(name))
    if (isComplete && nowMs - this.#refreshedMs < this.#maxAgeMs) return false
    const existing = (await this.#fetch()).filter(({ errorCode }) => errorCode === 0)
    const before = this.partitionCounts
    const after = new Map(existing.map(({ name, partitions }) => [name ?? '', partitions.length]))
    this.partitionCounts = after
    this.#refreshedMs = nowMs
    return (
      after.size !== before.size || [...after].some(([name, count]) => before.get(name) !== count)
    )
  }

  async #fetch() {
    const subscription = this.#subscription
    if (!(subscription instanceof RegExp))
      return (await this.#cluster.metadata(subscription)).topics
    const { topics } = await this.#cluster.metadata(null)
    // Unlike `test`, `search` ignores the `lastIndex` of a global pattern.
    return topics.filter(
      ({ name, isInternal }) => !isInternal && (name ?? '').search(subscription) >= 0,
    )
  }
}
