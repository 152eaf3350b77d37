/**
 * Decides when a leader acknowledges `acks=1` writes. Normally its own log suffices, so a change of
 * leader can lose acknowledged records. Before a handover, the controller therefore names the
 * successor. From then on, a write is acknowledged only once the successor has it too, and the
 * controller waits until it has the earlier ones. No write is rejected, so an abandoned handover
 * costs only latency.
 *
 * A leader that is cut off from its cluster is about to be replaced without a handover. It *holds*
 * the acknowledgements of uncommitted records until it has contact again. See rules D23 and D25 in
 * docs/internals/REPLICATION.md.
 */
import { max, min } from '@naru/base'
import type { NodeId } from '@naru/model'
import type { PartitionLeader } from './partition-leader.ts'

/**
 * How long a successor is awaited after it was last named. A leader that has not learned of its
 * replacement by then has been fenced.
 */
const successorTimeoutMs = 15_000

type Leader = Pick<
  PartitionLeader,
  'epochStartOffset' | 'highWatermark' | 'followers' | 'isr' | 'isReplicated' | 'hasMinIsr'
>

export interface ClusterContact {
  /** Whether this broker may be cut off. If so, calls `onRelease` once when that has ended. */
  mustHold(onRelease: () => void): boolean
}

export class LeaderAcks {
  readonly #leader: Leader
  readonly #contact: ClusterContact | undefined
  readonly #onRelease: () => void
  /** When each successor expires. Concurrent commands may name different ones. */
  #successors: Map<NodeId, number> | undefined
  #requestedOffset = 0n
  #acknowledgedOffset: bigint

  /** `onRelease` is called when a hold ends, after which `acknowledge` may return more. */
  constructor(leader: Leader, contact: ClusterContact | undefined, onRelease: () => void) {
    this.#leader = leader
    this.#contact = contact
    this.#onRelease = onRelease
    // An earlier leader may have acknowledged any of the records that this one began with.
    this.#acknowledgedOffset = leader.epochStartOffset
  }

  /** Called when a write that ends at `endOffset` asks for an acknowledgement. */
  onRequest(endOffset: bigint): void {
    this.#requestedOffset = max(this.#requestedOffset, endOffset)
  }

  /**
   * Returns the offset up to which writes are acknowledged. That is at most `confirmedOffset`, the
   * end of the records that the leader's own log has stored (by default, flushed).
   */
  acknowledge(confirmedOffset: bigint): bigint {
    let offset = min(confirmedOffset, this.#requestedOffset)
    if (this.#successors !== undefined) {
      // `maximal` is the ISR plus the replicas that the controller may already have added to it.
      for (const nodeId of this.#leader.isr.maximal)
        if (this.#successors.has(nodeId)) offset = min(offset, this.#endOffsetOf(nodeId))
    }
    if (offset > this.#acknowledgedOffset && this.#mustHold())
      offset = min(offset, max(this.#acknowledgedOffset, this.#leader.highWatermark))
    this.#acknowledgedOffset = max(this.#acknowledgedOffset, offset)
    return offset
  }

  /** Names a successor, and returns the number of acknowledged offsets that it lacks. */
  prepareHandover(successor: NodeId, nowMs: number): bigint {
    this.#successors ??= new Map()
    this.#successors.set(successor, nowMs + successorTimeoutMs)
    return max(0n, this.#acknowledgedOffset - this.#endOffsetOf(successor))
  }

  /** Forgets the successors of abandoned handovers. */
  tick(nowMs: number): void {
    if (this.#successors === undefined) return
    for (const [nodeId, expiryMs] of this.#successors)
      if (nowMs >= expiryMs) this.#successors.delete(nodeId)
  }

  #mustHold(): boolean {
    const { isr, isReplicated, hasMinIsr } = this.#leader
    // Below the minimum, former members of the ISR remain eligible to lead (the ELR of KIP-966).
    const isReplaceable = isr.maximal.length > 1 || (isReplicated && !hasMinIsr)
    return isReplaceable && this.#contact?.mustHold(this.#onRelease) === true
  }

  /**
   * A follower's end offset is unknown until it begins to replicate from this leader. A member of
   * the ISR has at least the committed records, which end at the high watermark.
   */
  #endOffsetOf(nodeId: NodeId): bigint {
    const { followers, highWatermark } = this.#leader
    return max(followers.get(nodeId)?.logEndOffset ?? 0n, highWatermark)
  }
}
