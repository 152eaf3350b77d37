/** Rack-aware selection of the preferred read replica (KIP-392). */
import type { NodeId } from '@naru/model'

/** An in-sync follower whose broker serves clients. */
export interface ServingFollower {
  readonly nodeId: NodeId
  readonly rack: string | null
  /**
   * Undefined if the follower did not report it, in which case it may not have the fetch offset.
   */
  readonly logStartOffset: bigint | undefined
  readonly logEndOffset: bigint
}

export interface ReplicaSelectionContext {
  /** `client.rack`; empty when not set. */
  readonly rack: string
  readonly leaderRack: string | null
  readonly fetchOffset: bigint
}

/**
 * The most caught-up follower in the consumer's rack. Undefined if the leader should serve the
 * fetch.
 */
export function nearestReplica(
  followers: Iterable<ServingFollower>,
  { rack, leaderRack, fetchOffset }: ReplicaSelectionContext,
): NodeId | undefined {
  if (rack === '' || rack === leaderRack) return undefined
  let best: ServingFollower | undefined
  for (const follower of followers) {
    const { logStartOffset, logEndOffset } = follower
    if (follower.rack !== rack || logStartOffset === undefined) continue
    if (fetchOffset < logStartOffset || fetchOffset > logEndOffset) continue
    if (best === undefined || logEndOffset > best.logEndOffset) best = follower
  }
  return best?.nodeId
}
