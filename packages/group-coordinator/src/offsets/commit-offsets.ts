import { min } from '@naru/base'
import { type KafkaError, kafkaErrors, type TopicId } from '@naru/model'
import type { GroupContext } from '../context.ts'
import type { CommittedOffset } from './committed-offsets.ts'

export interface OffsetToCommit {
  readonly topic: string
  readonly topicId: TopicId
  readonly partition: number
  readonly offset: bigint
  /** -1 where the client does not know it. */
  readonly leaderEpoch: number
  readonly metadata: string
}

export interface CommitRequest {
  readonly groupId: string
  /** Empty without a member. */
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** Generation or member epoch; -1 without a member. */
  readonly generationId: number
  /** From clients up to version 4. -1: the broker's setting. */
  readonly retentionMs: bigint
  readonly offsets: readonly OffsetToCommit[]
}

const maxInt64 = 2n ** 63n - 1n

/** The value to store for an offset, or an error. */
export function offsetToKeep(
  { metadata, offset, leaderEpoch, topicId }: OffsetToCommit,
  retentionMs: bigint,
  { timestampMs, settings }: GroupContext,
): CommittedOffset | KafkaError {
  if (Buffer.byteLength(metadata) > settings.offsetMetadataBytesMax) {
    return kafkaErrors.OFFSET_METADATA_TOO_LARGE
  }
  const commitTimestamp = BigInt(timestampMs)
  const expireTimestamp = retentionMs < 0n ? -1n : min(commitTimestamp + retentionMs, maxInt64)
  return { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId }
}
