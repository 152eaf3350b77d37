/**
 * The state of a partition's follower, which keeps its log identical to the leader's.
 *
 * After a failover, a follower may have records that the new leader never received, at offsets that
 * the new leader uses for other records. To detect this, every batch carries its leader epoch. The
 * follower subscribes with its last epoch and end offset. The leader either accepts and starts to
 * send batches, or reports where that epoch ends in its own log. The follower then truncates and
 * subscribes again, with a new subscription id, so that it can ignore the messages that were still
 * in flight.
 *
 * Invariant: the follower never truncates below its high watermark, the end of the records that it
 * knows to be committed. The only exception follows an unclean election.
 *
 * Example: the follower has records of epoch 4 up to offset 120, and its high watermark is 100. The
 * leader of epoch 5 reports that epoch 4 ends at 110, so the follower discards 110-119, which were
 * never committed. Had a cleanly elected leader reported 90, the result would be `fatal`: the
 * follower keeps what may be the last copy of 90-99, and the partition goes offline.
 *
 * Each leader epoch gets a new instance. The class only decides, and its caller changes the log.
 * The numbered rules are those of docs/internals/REPLICATION.md.
 */
import { assert, min } from '@naru/base'
import type { KafkaError, NodeId } from '@naru/model'
import { epochError, type LeaderEpochs, truncationOffset } from './leader-epochs.ts'

export interface PartitionFollowerOptions {
  readonly leader: NodeId
  readonly leaderEpoch: number
  readonly highWatermark: bigint
  /** Whether the leader was elected uncleanly, which permits truncating committed records. */
  readonly isRecovering: boolean
}

/**
 * `duplicate`: the batch is already in the log. `gap`: a preceding batch is missing. `stale`: the
 * batch belongs to an earlier subscription. `within`: the log is empty and starts inside the batch.
 */
export type BatchValidation = 'append' | 'duplicate' | 'gap' | 'stale' | 'within'

export type Truncation =
  | { readonly kind: 'truncate'; readonly endOffset: bigint }
  /**
   * Truncation would destroy committed records (rule D5). The protocol cannot recover from this.
   */
  | { readonly kind: 'fatal'; readonly endOffset: bigint }
  | { readonly kind: 'stale' }

export class PartitionFollower {
  readonly leader: NodeId
  readonly leaderEpoch: number
  readonly #isRecovering: boolean
  #highWatermark: bigint
  #subscriptionId: number | undefined
  #isAccepted = false
  /** Whether the log is known to match the leader's below the high watermark. */
  #matchesLeader: boolean

  constructor(options: PartitionFollowerOptions) {
    this.leader = options.leader
    this.leaderEpoch = options.leaderEpoch
    this.#isRecovering = options.isRecovering
    this.#highWatermark = options.highWatermark
    this.#matchesLeader = !options.isRecovering
  }

  get highWatermark(): bigint {
    return this.#highWatermark
  }

  /** Whether the leader has accepted the current subscription. */
  get isAccepted(): boolean {
    return this.#isAccepted
  }

  /**
   * Exclusive upper bound for consumer reads of a log written up to `writtenOffset`. Undefined
   * while the log may diverge from the leader's, as after an unclean election.
   */
  readableEnd(writtenOffset: bigint): bigint | undefined {
    if (!this.#matchesLeader) return undefined
    return min(this.#highWatermark, writtenOffset)
  }

  /** Validates the leader epoch of a client request (KIP-320). */
  checkEpoch(currentLeaderEpoch: number): KafkaError | undefined {
    return epochError(this.leaderEpoch, currentLeaderEpoch)
  }

  /** Begins a new subscription. Messages of earlier ones are ignored from now on. */
  onSubscribed(id: number): void {
    this.#subscriptionId = id
    this.#isAccepted = false
  }

  /** Called when the subscription or its stream ends. */
  onUnsubscribed(): void {
    this.#subscriptionId = undefined
    this.#isAccepted = false
  }

  /** Called when the leader confirms that this log is a prefix of its own. */
  onAccepted(id: number): boolean {
    if (id !== this.#subscriptionId) return false
    this.#isAccepted = true
    this.#matchesLeader = true
    return true
  }

  /** Rules D4 and D5: computes the truncation required before resubscribing. */
  handleDivergence(
    id: number,
    end: { readonly epoch: number; readonly endOffset: bigint },
    log: { readonly epochs: LeaderEpochs; readonly logEndOffset: bigint },
  ): Truncation {
    if (id !== this.#subscriptionId) return { kind: 'stale' }
    this.onUnsubscribed()
    const endOffset = truncationOffset(log.epochs, log.logEndOffset, end)
    if (endOffset >= this.#highWatermark) return this.#truncateTo(endOffset)
    return this.#truncateCommitted(endOffset)
  }

  /**
   * Called when the leader has already deleted the records at which the logs could be compared. The
   * follower discards its whole log, and restarts at the leader's `startOffset` (rule D16).
   */
  handleOutOfRange(id: number, startOffset: bigint): Truncation {
    if (id !== this.#subscriptionId) return { kind: 'stale' }
    this.onUnsubscribed()
    if (startOffset < this.#highWatermark) return this.#truncateCommitted(startOffset)
    // Stop serving consumers. The local records below `startOffset` may never have been committed,
    // and they remain in the log until the caller has completed the truncation.
    this.#matchesLeader = false
    this.#highWatermark = startOffset
    return this.#truncateTo(startOffset)
  }

  /** Rule D6: validates one replicated batch. `nextOffset` is its exclusive end. */
  validateBatch(
    id: number,
    batch: { readonly baseOffset: bigint; readonly nextOffset: bigint },
    { logStartOffset, logEndOffset }: { logStartOffset: bigint; logEndOffset: bigint },
  ): BatchValidation {
    if (id !== this.#subscriptionId || !this.#isAccepted) return 'stale'
    if (batch.baseOffset === logEndOffset) return 'append'
    if (batch.nextOffset <= logEndOffset) return 'duplicate'
    // Rule D16: the log start offset may fall inside a batch, which a log that was reset to it must
    // accept whole (KAFKA-6975).
    const isWithin = batch.baseOffset < logEndOffset && logStartOffset === logEndOffset
    return isWithin ? 'within' : 'gap'
  }

  /**
   * Rule D7: applies the leader's high watermark, capped at the log end offset. Returns true if it
   * advanced.
   */
  updateHighWatermark(id: number, highWatermark: bigint, logEndOffset: bigint): boolean {
    if (id !== this.#subscriptionId || !this.#isAccepted) return false
    const capped = min(highWatermark, logEndOffset)
    if (capped <= this.#highWatermark) return false
    this.#highWatermark = capped
    return true
  }

  /** Truncating committed records is allowed only after an unclean election. */
  #truncateCommitted(endOffset: bigint): Truncation {
    this.#matchesLeader = false
    if (!this.#isRecovering) return { kind: 'fatal', endOffset }
    return this.#truncateTo(endOffset)
  }

  #truncateTo(endOffset: bigint): Truncation {
    assert(
      endOffset >= this.#highWatermark || this.#isRecovering,
      () => `Cannot truncate to ${endOffset}, below the high watermark ${this.#highWatermark}`,
    )
    this.#highWatermark = min(this.#highWatermark, endOffset)
    return { kind: 'truncate', endOffset }
  }
}
