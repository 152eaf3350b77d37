import { ReplicaWatch, type WatchedPartition } from './replica-watch.ts'

/** What a fetch's result depends on, besides its partitions and their replicas. */
export interface FetchConditions {
  readonly nowMs: number
  /** The position in the metadata log, which any change of ACLs, leaders or topics advances. */
  readonly metadataIndex: bigint
  readonly isReadCommitted: boolean
  readonly rack: string
}

/**
 * An idle session is read in full at least this often, because two changes do not end its watch: a
 * follower becoming the preferred read replica, and the user losing a permission by leaving a
 * group. New records always end the watch, so they are never delayed.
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
  #isClosed = false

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
   * Returns undefined once closed.
   */
  observe(
    partitions: readonly WatchedPartition[],
    conditions: FetchConditions,
  ): ((isIdle: boolean) => void) | undefined {
    if (this.#isClosed) return undefined
    this.#watch?.end()
    this.#conditions = undefined
    const watch = new ReplicaWatch(partitions)
    this.#watch = watch
    return (isIdle) => {
      if (!isIdle) watch.end()
      else if (!watch.hasEnded) this.#conditions = conditions
    }
  }

  /**
   * Called when the session's partitions or positions change, and when it is removed. This wakes a
   * poll that began earlier, whose read must not start another watch: it would cover the former
   * partitions, and could outlive the session.
   */
  close(): void {
    this.#isClosed = true
    this.#watch?.end()
  }
}
