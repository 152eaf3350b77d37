import { kafkaErrorByCode, kafkaErrors } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import { brokerError } from '../errors.ts'

/** Topic names, or a pattern that is tested against the names of all non-internal topics. */
export type Subscription = readonly string[] | RegExp

export interface TopicWatchOptions {
  readonly groupId: string
  readonly topics: Subscription
  readonly topicRefreshIntervalMs: number
  /** Set by a group's leader. The members that subscribe to a topic report its errors. */
  readonly ignoresErrors?: boolean
  /** The topics that no pattern matches. */
  readonly excludes?: (name: string) => boolean
}

/** Detects created and deleted topics of a subscription, and added partitions. */
export class TopicWatch {
  readonly #cluster: Cluster
  readonly #options: TopicWatchOptions
  #refreshedMs = Number.NEGATIVE_INFINITY
  /** The topics that were reported as unavailable, and still are. */
  #unavailable: ReadonlySet<string> = new Set()
  /** Omits topics that do not exist. */
  partitionCounts: ReadonlyMap<string, number> = new Map()

  constructor(cluster: Cluster, options: TopicWatchOptions) {
    this.#cluster = cluster
    this.#options = options
  }

  get topics(): string[] {
    const { topics } = this.#options
    return [...(topics instanceof RegExp ? this.partitionCounts.keys() : topics)].sort()
  }

  /** Like `refresh`, but returns whether `topics` may have changed. */
  async refreshTopics(): Promise<boolean> {
    return (await this.refresh()) && this.#options.topics instanceof RegExp
  }

  /**
   * Fetches metadata if it is stale or a topic is missing. Returns whether it has changed. Reports
   * a missing topic once, and rejects for one that can never be read, such as a denied one.
   */
  async refresh(): Promise<boolean> {
    const { groupId, topics, excludes, topicRefreshIntervalMs, ignoresErrors } = this.#options
    const nowMs = this.#cluster.clock.monotonic()
    const before = this.partitionCounts
    const isComplete = this.topics.every((name) => before.has(name))
    if (isComplete && nowMs - this.#refreshedMs < topicRefreshIntervalMs) return false
    const after = new Map<string, number>()
    const unavailable = new Set<string>()
    const results = await fetchSubscribed(this.#cluster, topics, excludes)
    for (const { name: topic, errorCode, partitions } of results) {
      const name = topic ?? ''
      if (errorCode === kafkaErrors.NONE.code) after.set(name, partitions.length)
      else if (!ignoresErrors) {
        const error = brokerError(kafkaErrorByCode(errorCode), `subscribe to topic ${name}`)
        if (!error.isRetriable) throw error
        if (!this.#unavailable.has(name)) this.#cluster.report('metadata', error, groupId)
        unavailable.add(name)
      }
    }
    this.partitionCounts = after
    this.#unavailable = unavailable
    this.#refreshedMs = nowMs
    return (
      after.size !== before.size || [...after].some(([name, count]) => before.get(name) !== count)
    )
  }
}

/** Fetches the metadata of a subscription's topics. A named topic may have an error code. */
export async function fetchSubscribed(
  cluster: Cluster,
  subscription: Subscription,
  excludes?: TopicWatchOptions['excludes'],
) {
  if (!(subscription instanceof RegExp)) return (await cluster.metadata(subscription)).topics
  const { topics } = await cluster.metadata(null)
  // Unlike `test`, `search` ignores the `lastIndex` of a global pattern.
  return topics.filter(
    ({ name, isInternal }) =>
      !isInternal && !excludes?.(name ?? '') && (name ?? '').search(subscription) >= 0,
  )
}
