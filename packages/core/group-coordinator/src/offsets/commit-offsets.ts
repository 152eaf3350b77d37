import { min } from '@naru/base'
import { kafkaErrors, type Result, type TopicId } from '@naru/model'
import type { GroupContext } from '../context.ts'
import type { CommittedOffset } from '../records.ts'

export interface OffsetToCommit {
  readonly topic: string
  readonly topicId: TopicId
  readonly partition: number
  readonly offset: bigint
  /** -1 if unknown. */
  readonly leaderEpoch: number
  readonly metadata: string
}

export interface CommitRequest {
  readonly groupId: string
  /** Empty for a commit from a non-member. */
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** Generation or member epoch; -1 for a non-member. */
  readonly generationId: number
  /** Sent up to OffsetCommit v4. -1 selects the broker default. */
  readonly retentionMs: bigint
  readonly offsets: readonly OffsetToCommit[]
  /** Set for a transactional commit. */
  readonly producerId?: bigint
}

const maxInt64 = 2n ** 63n - 1n

/** The value to store for an offset, or an error. */
export function toCommittedOffset(
  { metadata, offset, leaderEpoch, topicId }: OffsetToCommit,
  retentionMs: bigint,
  { timestampMs, settings }: Pick<GroupContext, 'timestampMs' | 'settings'>,
): Result<CommittedOffset> {
  if (Buffer.byteLength(metadata) > settings.maxOffsetMetadataBytes) {
    return kafkaErrors.OFFSET_METADATA_TOO_LARGE
  }
  const commitTimestamp = BigInt(timestampMs)
  const expireTimestamp = retentionMs < 0n ? -1n : min(commitTimestamp + retentionMs, maxInt64)
  return { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId }
}
