/**
 * Distinguishes congestion of the leader's own network from a fault of one follower. The class
 * performs no I/O.
 *
 * Admission cannot keep producers from filling their socket buffers, and dozens of them overflow
 * the queue of a slow link. If that drops a fifth of the packets, every connection often *stalls*
 * for a retransmission timeout or two, and now and then for more than `replica.lag.time.max.ms`.
 *
 * A long stall looks like a stuck follower. The evidence against that is the short stalls of the
 * other links, which a stuck or slow follower cannot cause (compare "local health" in Dadgar et
 * al., "Lifeguard").
 */
import type { NodeId } from '@naru/model'

/** A retransmission timeout of at least 200 ms, and the round trips through a full queue. */
const minStallMs = 300
/** How long observations count. It outlasts a long stall, during which the other links are idle. */
const windowMs = 30_000
const never = Number.NEGATIVE_INFINITY

interface LinkHistory {
  lastReceiptMs: number
  /** When the last two stalls ended, oldest first. A single stall is no evidence. */
  stallsMs: readonly [number, number]
}

export class CongestionDetector {
  readonly #links = new Map<NodeId, LinkHistory>()
  #lastPacedMs = never

  /** Called while producers wait. Without such a load, stalls indicate a fault. */
  onPaced(nowMs: number): void {
    this.#lastPacedMs = nowMs
  }

  /** Receipts show the delays of the network, whereas acknowledgements include those of a disk. */
  onReceipt(nodeId: NodeId, requestedMs: number, nowMs: number): void {
    const link = this.#links.get(nodeId) ?? { lastReceiptMs: never, stallsMs: [never, never] }
    this.#links.set(nodeId, link)
    const silentMs = nowMs - Math.max(requestedMs, link.lastReceiptMs)
    if (silentMs > minStallMs) link.stallsMs = [link.stallsMs[1], nowMs]
    link.lastReceiptMs = nowMs
  }

  /**
   * Whether congestion explains a delay of this follower: at least half of the other links in use
   * stall repeatedly. If there are none, the follower's own link decides.
   */
  explainsDelayOf(nodeId: NodeId, nowMs: number): boolean {
    const sinceMs = nowMs - windowMs
    if (this.#lastPacedMs < sinceMs) return false
    const own = this.#links.get(nodeId)
    const inUse = [...this.#links.values()].filter((link) => link.lastReceiptMs >= sinceMs)
    const others = inUse.filter((link) => link !== own)
    const compared = others.length > 0 ? others : inUse
    const stalling = compared.filter(({ stallsMs }) => stallsMs[0] >= sinceMs)
    return stalling.length > 0 && 2 * stalling.length >= compared.length
  }
}
