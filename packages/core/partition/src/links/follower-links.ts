/**
 * A broker's links to its followers, and the *verdict* on each, relative to its peers.
 *
 * Producers wait for a healthy link (rule D18), and the time that records wait for it does not
 * count as its follower's lag (D12). So load slows producers down, and shrinks no ISR. A link that
 * is slow or silent has neither effect, so its follower falls behind and leaves the ISR. Otherwise
 * one failing network card would hold all producers to its own speed.
 *
 * A link that is as bad as its peers is healthy, because the cause is then the leader's. That
 * includes *congestion*: producers overflow the queue of the leader's own network, and every
 * connection stalls for a retransmission timeout or two, and now and then for many seconds. The
 * evidence is the short stalls of the other links, which a stuck follower cannot cause (compare
 * "local health" in Dadgar et al., "Lifeguard").
 */
import type { NodeId } from '@naru/model'
import { FollowerLink } from './follower-link.ts'

export type LinkVerdict = 'healthy' | 'slow' | 'silent'

/** How long a full backlog takes to replicate. Half of it must cover a round trip and a flush. */
const maxTargetDelayMs = 1_000
/** A link this many times slower than its peers is slow. Disks are compared by the same factor. */
const slownessFactor = 8
/** How long evidence of congestion counts. It outlasts a long stall, in which other links idle. */
const congestionMs = 30_000

export class FollowerLinks {
  /** When a producer last had to wait. Without such a load, stalls indicate a fault. */
  lastPacedMs = Number.NEGATIVE_INFINITY
  /** Called when a batch that had to wait may fit. */
  readonly onRoom: () => void
  readonly #targetDelayMs: number
  readonly #links = new Map<NodeId, FollowerLink>()

  /** `maxLagMs`: `replica.lag.time.max.ms`. */
  constructor(maxLagMs: number, onRoom = () => {}) {
    this.onRoom = onRoom
    this.#targetDelayMs = Math.min(maxTargetDelayMs, maxLagMs / 5)
  }

  /** A link outlasts its streams, so that producers are also paced while a follower reconnects. */
  to(nodeId: NodeId): FollowerLink {
    return this.#links.getOrInsertComputed(nodeId, () => new FollowerLink(this.#targetDelayMs))
  }

  /** The followers for whose catch-ups a batch has waited since `sinceMs`. */
  awaitedCatchUps(sinceMs: number): NodeId[] {
    return [...this.#links.keys()].filter((id) => this.to(id).catchUp.lastWaitMs >= sinceMs)
  }

  /** Called when records are sent to a follower that is catching up. */
  onCopied(nodeId: NodeId, bytes: number, nowMs: number): void {
    const { catchUp } = this.to(nodeId)
    if (!catchUp.allows()) this.onRoom()
    catchUp.onCopied(bytes, nowMs)
  }

  /** `isDown`: whether the link's stream has closed, or it has failed a probe. */
  verdictOn(link: FollowerLink, minSpeed: number, isDown: boolean, nowMs: number): LinkVerdict {
    const isSilent = isDown || link.isStalled(nowMs)
    if (!isSilent && link.speed(nowMs) >= minSpeed) return 'healthy'
    if (this.#isCongested(link, nowMs)) return 'healthy'
    return isSilent ? 'silent' : 'slow'
  }

  /** At least half of the other links in use stall repeatedly. Without any, the link's own do. */
  #isCongested(link: FollowerLink, nowMs: number): boolean {
    const sinceMs = nowMs - congestionMs
    if (this.lastPacedMs < sinceMs) return false
    const others = [...this.#links.values()].filter(
      (other) => other !== link && other.lastReceiptMs >= sinceMs,
    )
    const compared = others.length > 0 ? others : [link]
    const stalling = compared.filter(({ lateReceiptsMs }) => lateReceiptsMs[0] >= sinceMs)
    return 2 * stalling.length >= compared.length
  }
}

/**
 * The speed below which a link is slow, compared with the fastest `needed` of its peers. Undefined
 * if fewer of them make progress.
 */
export function minSpeedAmong(
  peers: readonly FollowerLink[],
  needed: number,
  nowMs: number,
): number | undefined {
  const moving = peers.filter((link) => !link.isStalled(nowMs))
  return moving.map((link) => link.speed(nowMs) / slownessFactor).sort((a, b) => b - a)[needed - 1]
}
