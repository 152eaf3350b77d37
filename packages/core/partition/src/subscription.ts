import type { NodeId } from '@naru/model'
import type { FollowerProgress, ReplicaOffsets } from './follower-progress.ts'

/** A follower's request for all batches after the end of its log. */
export interface SubscriptionRequest extends ReplicaOffsets {
  readonly nodeId: NodeId
  readonly brokerEpoch: bigint
  readonly leaderEpoch: number
  /** Leader epoch of the follower's last batch; -1 for an empty log. */
  readonly lastEpoch: number
  /** Undefined if the follower does not report it. */
  readonly logStartOffset?: bigint | undefined
}

export type SubscriptionResult =
  | { readonly kind: 'accepted'; readonly progress: FollowerProgress }
  /** The follower's log diverges at or before `endOffset`, the leader's end offset for `epoch`. */
  | { readonly kind: 'diverging'; readonly epoch: number; readonly endOffset: bigint }
  /** The follower has newer metadata than this leader. */
  | { readonly kind: 'early' }
