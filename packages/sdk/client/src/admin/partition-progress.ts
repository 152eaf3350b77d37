/** Log end offsets and follower lag, as reported by the leader over gRPC. */
import type { TopicPartition } from '../partition-views.ts'

export interface PartitionProgress extends TopicPartition {
  /** The leader's log end offset. */
  readonly logEnd: bigint
  readonly highWatermark: bigint
  /** Log size on the leader. */
  readonly sizeBytes: number
  /** Log end offset by node id, for each follower that has fetched from this leader. */
  readonly followers: ReadonlyMap<number, bigint>
}

/** `naru.admin.v1.GetProgressResponse`, decoded. */
export interface ProgressResponse {
  readonly partitions: readonly (TopicPartition & {
    readonly logEndOffset: string
    readonly highWatermark: string
    readonly sizeBytes: string
    readonly followers: readonly { readonly nodeId: number; readonly logEndOffset: string }[]
  })[]
}

export function toPartitionProgress({ partitions }: ProgressResponse): PartitionProgress[] {
  return partitions.map(({ topic, partition, followers, ...progress }) => ({
    topic,
    partition,
    logEnd: BigInt(progress.logEndOffset),
    highWatermark: BigInt(progress.highWatermark),
    sizeBytes: Number(progress.sizeBytes),
    followers: new Map(followers.map(({ nodeId, logEndOffset }) => [nodeId, BigInt(logEndOffset)])),
  }))
}
