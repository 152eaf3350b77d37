import { ReplicaWatch, type WatchedPartition } from './replica-watch.ts'

/** What a fetch's result depends on, besides its partitions and their replicas. */
export interface FetchConditions {
  readonly nowMs: number
  /** Covers ACLs, leaders and the existence of topics. */
  readonly metadataIndex: bigint
  readonly isReadCommitted: boolean
  readonly rack: string
}

/**
 * Bounds the delay of news that no watch reports: a follower that has become the preferred read
 * replica, or a permission that was lost with a group of the principal. Neither concerns records.
 */
const maxIdleMs = 30_000

/**
 * Remembers that a fetch session has read all there is, and keeps watching its replicas between
 * requests. Until one of them changes, a poll needs to visit none of the session's partitions.
 */
export class IdleSession {
  #watch: ReplicaWatch | undefined
  /** Set once the read that began with `#watch` has found nothing. */
  #conditions: FetchConditions | undefined

  /** Returns the watch to wait on, or undefined if the partitions must be read. */
  watchIfIdle(current: FetchConditions): ReplicaWatch | undefined {
    const known = this.#conditions
    const isIdle =
      known !== undefined &&
      current.nowMs - known.nowMs < maxIdleMs &&
      current.metadataIndex === known.metadataIndex &&
      current.isReadCommitted === known.isReadCommitted &&
      current.rack === known.rack
    return isIdle && !this.#watch?.hasEnded ? this.#watch : undefined
  }

  /**
   * Must be called before the partitions are read, so that no change during the read is missed.
   * The result is to be called with whether the read found nothing to report or to wait for.
   */
  observe(
    partitions: readonly WatchedPartition[],
    conditions: FetchConditions,
  ): (isIdle: boolean) => void {
    this.reset()
    const watch = new ReplicaWatch(partitions)
    this.#watch = watch
    return (isIdle) => {
      if (!isIdle) watch.end()
      else if (!watch.hasEnded) this.#conditions = conditions
    }
  }

  /** Called when the session's partitions or positions change, and when it is removed. */
  reset(): void {
    this.#watch?.end()
    this.#watch = undefined
    this.#conditions = undefined
  }
}
