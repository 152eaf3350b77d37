import type { ReplicaKey } from './entry.ts'
import type { RaftOptions } from './options.ts'

/**
 * The observers that have asked this replica for the leader within the last election timeout. If it
 * wins an election, it replicates to them without waiting for their next request.
 */
export class WaitingObservers {
  readonly #options: RaftOptions
  /** Ordered by the time of the latest request. */
  readonly #requestsMs = new Map<ReplicaKey, number>()

  constructor(options: RaftOptions) {
    this.#options = options
  }

  add(observer: ReplicaKey, nowMs: number): void {
    this.#requestsMs.delete(observer)
    this.#requestsMs.set(observer, nowMs)
    this.#evict(nowMs)
  }

  take(nowMs: number): ReplicaKey[] {
    this.#evict(nowMs)
    const observers = [...this.#requestsMs.keys()]
    this.#requestsMs.clear()
    return observers
  }

  #evict(nowMs: number): void {
    const { electionBaseMs, limits } = this.#options
    for (const [observer, requestMs] of this.#requestsMs) {
      if (nowMs - requestMs < electionBaseMs && this.#requestsMs.size <= limits.observers) return
      this.#requestsMs.delete(observer)
    }
  }
}
