import type { Cluster } from '../cluster.ts'

/** The default of Kafka's `metadata.max.age.ms`. */
const maxAgeMs = 300_000

/** The partition count of each subscribed topic at assignment time. */
export class PartitionCounts {
  readonly #cluster: Cluster
  readonly #names: readonly string[]
  /** Omits topics that do not exist yet. */
  readonly counts: ReadonlyMap<string, number>
  #checkedMs: number

  private constructor(
    cluster: Cluster,
    names: readonly string[],
    counts: ReadonlyMap<string, number>,
  ) {
    this.#cluster = cluster
    this.#names = names
    this.counts = counts
    this.#checkedMs = cluster.clock.monotonic()
  }

  static async read(cluster: Cluster, names: readonly string[]): Promise<PartitionCounts> {
    return new PartitionCounts(cluster, names, await countsOf(cluster, names))
  }

  /** Refreshes metadata every `maxAgeMs`, or on every call while a topic is missing. */
  async haveChanged(): Promise<boolean> {
    const nowMs = this.#cluster.clock.monotonic()
    const isComplete = this.counts.size === this.#names.length
    if (isComplete && nowMs - this.#checkedMs < maxAgeMs) return false
    this.#checkedMs = nowMs
    const counts = await countsOf(this.#cluster, this.#names)
    return this.#names.some((name) => counts.get(name) !== this.counts.get(name))
  }
}

async function countsOf(cluster: Cluster, names: readonly string[]): Promise<Map<string, number>> {
  const { topics } = await cluster.metadata(names)
  return new Map(
    topics
      .filter(({ errorCode }) => errorCode === 0)
      .map(({ name, partitions }) => [name ?? '', partitions.length]),
  )
}
