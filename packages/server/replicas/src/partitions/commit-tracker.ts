/** What a replica knows to be committed, across its roles and across restarts of the broker. */
import { type Clock, min } from '@naru/base'
import type { Log } from '@naru/log'
import type { PartitionLeader } from '@naru/partition'

/** The records below `endOffset`. The leader epoch of the last one identifies them (KIP-101). */
export interface CommittedPrefix {
  readonly epoch: number
  readonly endOffset: bigint
}

/** The part of a `LocalReplica` that the tracker reads. */
interface Replica {
  readonly log: Log
  readonly leader: PartitionLeader | undefined
  readonly deps: { readonly clock: Clock }
  epochOf(offset: bigint): number
}

export class CommitTracker {
  /** The high watermark that one role hands to the next. */
  highWatermark: bigint
  readonly #replica: Replica
  #prefix: CommittedPrefix | undefined
  #lastCommitMs = Number.NEGATIVE_INFINITY

  constructor(replica: Replica, saved: CommittedPrefix | undefined) {
    this.#replica = replica
    this.#prefix = saved
    this.highWatermark = replica.log.logStartOffset
  }

  get prefix(): CommittedPrefix | undefined {
    return this.#prefix
  }

  get lastCommitMs(): number {
    return this.#lastCommitMs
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
    if (epoch >= 0 && endOffset !== this.#prefix?.endOffset)
      this.#lastCommitMs = replica.deps.clock.monotonic()
    this.#prefix = epoch < 0 ? undefined : { epoch, endOffset }
  }

  /** Called when the log may lose the records of the prefix. */
  discardPrefix(): void {
    this.#prefix = undefined
  }
}
