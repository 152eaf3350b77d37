/** Log end offsets and follower lag, as reported by the leader over gRPC. */

import type { GetProgressResponse } from '@naru/proto/admin'
import type { TopicPartition } from '../partition-views.ts'

/** The log end offsets of a partition's leader and followers. */
export interface PartitionProgress extends TopicPartition {
  /** The leader's log end offset. */
  readonly logEnd: bigint
  readonly highWatermark: bigint
  /** Log size on the leader. */
  readonly sizeBytes: number
  /** Log end offset by node id, for each follower that has fetched from this leader. */
  readonly followers: ReadonlyMap<number, bigint>
}

export function toPartitionProgress({ partitions }: GetProgressResponse): PartitionProgress[] {
  return partitions.map(({ topic, partition, followers, ...progress }) => ({
    topic,
    partition,
    logEnd: BigInt(progress.logEndOffset),
    highWatermark: BigInt(progress.highWatermark),
    sizeBytes: Number(progress.sizeBytes),
    followers: new Map(followers.map(({ nodeId, logEndOffset }) => [nodeId, BigInt(logEndOffset)])),
  }))
}
