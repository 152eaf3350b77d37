export interface Distant {
  /** How many records a catch-up has yet to send. 0 for a live feed. */
  readonly distance: number
}

/**
 * A set of feeds that yields the one nearest to its end. If catch-ups took turns, they would all
 * end last. Distances within a tenth of each other count as equal, and keep their order.
 */
export class NearestFirst<Feed extends Distant> {
  readonly #ranks = new Map<Feed, number>()
  /** No set is empty. */
  readonly #byRank = new Map<number, Set<Feed>>()

  get isEmpty(): boolean {
    return this.#ranks.size === 0
  }

  has(feed: Feed): boolean {
    return this.#ranks.has(feed)
  }

  add(feed: Feed): void {
    const rank = Math.floor(10 * Math.log1p(feed.distance))
    if (this.#ranks.get(feed) === rank) return
    this.delete(feed)
    this.#ranks.set(feed, rank)
    this.#byRank.getOrInsert(rank, new Set()).add(feed)
  }

  delete(feed: Feed): void {
    const rank = this.#ranks.get(feed)
    if (rank === undefined) return
    this.#ranks.delete(feed)
    const feeds = this.#byRank.get(rank) as Set<Feed>
    if (feeds.delete(feed) && feeds.size === 0) this.#byRank.delete(rank)
  }

  /** The set must not be empty. */
  next(): Feed {
    const [feed] = this.#byRank.get(Math.min(...this.#byRank.keys())) as Set<Feed>
    return feed as Feed
  }
}
