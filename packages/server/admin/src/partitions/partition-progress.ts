import type { NodeId, TopicPartition } from '@naru/model'
import type { LocalReplica } from '@naru/replicas'

/** The log end offsets of a leader and its followers, as tracked by the leader. */
export interface PartitionProgress extends TopicPartition {
  readonly logEndOffset: bigint
  readonly highWatermark: bigint
  readonly sizeBytes: number
  /** Followers that have connected to this leader. */
  readonly followers: readonly { readonly nodeId: NodeId; readonly logEndOffset: bigint }[]
}

/** Undefined if the local replica is not the leader or is not loaded. */
export function progressOf({
  topic,
  partition,
  log,
  leader,
}: Pick<LocalReplica, 'topic' | 'partition' | 'log' | 'leader'>): PartitionProgress | undefined {
  if (leader === undefined) return undefined
  const { logEndOffset, highWatermark } = leader
  const followers = [...leader.followers.values()].map(({ nodeId, logEndOffset: end }) => {
    return { nodeId, logEndOffset: end }
  })
  return { topic, partition, logEndOffset, highWatermark, sizeBytes: log.sizeBytes, followers }
}
