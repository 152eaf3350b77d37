/**
 * Remembers how much of a replica's log is committed, while the replica changes between leader and
 * follower and across restarts (see high-watermarks.ts). A follower needs this in order to notice
 * that a leader asks it to truncate committed records.
 */
import { type Clock, min } from '@naru/base'
import type { Log } from '@naru/log'
import type { PartitionLeader } from '@naru/partition'
import {
  type ActivePartition,
  type ActivePartitions,
  reportIntervalMs,
} from './active-partitions.ts'

/** The records below `endOffset`. The leader epoch of the last one identifies them (KIP-101). */
export interface CommittedPrefix {
  readonly epoch: number
  readonly endOffset: bigint
}

/** The part of a `LocalReplica` that the tracker reads. */
interface Replica extends ActivePartition {
  readonly log: Log
  readonly leader: PartitionLeader | undefined
  readonly deps: { readonly clock: Clock }
  epochOf(offset: bigint): number
}

export class CommitTracker {
  /** The high watermark that one role hands to the next. */
  highWatermark: bigint
  readonly #replica: Replica
  readonly #active: ActivePartitions | undefined
  #prefix: CommittedPrefix | undefined
  #reportedMs = Number.NEGATIVE_INFINITY

  constructor(replica: Replica, saved: CommittedPrefix | undefined, active?: ActivePartitions) {
    this.#replica = replica
    this.#active = active
    this.#prefix = saved
    this.highWatermark = replica.log.logStartOffset
  }

  get prefix(): CommittedPrefix | undefined {
    return this.#prefix
  }

  /**
   * Derives the high watermark from the saved prefix once the log is loaded. The log may have lost
   * its tail, or been truncated and refilled, since the prefix was saved.
   */
  restore(): void {
    if (this.#prefix === undefined) return
    const endOffset = min(this.#prefix.endOffset, this.#replica.log.logEndOffset)
    if (this.#replica.epochOf(endOffset - 1n) === this.#prefix.epoch) this.highWatermark = endOffset
    else this.discardPrefix()
  }

  /** Records the high watermark of the current role as the committed prefix. */
  advance(endOffset: bigint): void {
    const replica = this.#replica
    const epoch = replica.leader?.isReplicated === false ? -1 : replica.epochOf(endOffset - 1n)
    if (epoch >= 0 && endOffset !== this.#prefix?.endOffset) this.#reportCommit()
    this.#prefix = epoch < 0 ? undefined : { epoch, endOffset }
  }

  /** Called when the log may lose the records of the prefix. */
  discardPrefix(): void {
    this.#prefix = undefined
  }

  #reportCommit(): void {
    const nowMs = this.#replica.deps.clock.monotonic()
    if (nowMs < this.#reportedMs + reportIntervalMs) return
    this.#reportedMs = nowMs
    this.#active?.report(this.#replica)
  }
}
