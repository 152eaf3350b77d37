import type { ReplicaOffsets, SubscriptionRequest } from '@naru/partition'
import type { Batch } from './model-log.ts'

/** A message between a follower and its leader. `id` identifies the subscription. */
export type ReplicationMessage =
  | {
      readonly kind: 'subscribe'
      readonly id: number
      readonly request: SubscriptionRequest
      /** The follower's last batch, used only by invariant checks. */
      readonly lastBatch: Batch | undefined
    }
  | { readonly kind: 'accepted'; readonly id: number }
  | {
      readonly kind: 'diverging'
      readonly id: number
      readonly epoch: number
      readonly endOffset: bigint
      /** The reset point for a follower whose log starts after `endOffset`. */
      readonly base: Batch | undefined
    }
  /** The offset is below the leader's log start; the follower resets to just after `base`. */
  | { readonly kind: 'outOfRange'; readonly id: number; readonly base: Batch | undefined }
  | {
      readonly kind: 'data'
      readonly id: number
      readonly batches: readonly Batch[]
      readonly highWatermark: bigint
      readonly logStartOffset: bigint
    }
  | { readonly kind: 'ack'; readonly id: number; readonly offsets: ReplicaOffsets }
