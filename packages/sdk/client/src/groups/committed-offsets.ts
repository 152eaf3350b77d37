/** Reads and commits offsets of a group at its coordinator. */

import { isError, kafkaErrors, zeroTopicId } from '@naru/model'
import { apis, type ResponseOf } from '@naru/protocol'
import type { Connection } from '../connection/connection.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import { byTopic, partitionFields, type TopicPartition } from '../partition-views.ts'
import { is } from '../validation.ts'

export type { ConsumerGroupMetadata }

/** The offset that a group has committed for a partition. */
export interface CommittedOffset extends TopicPartition {
  /** Offset of the next record to consume. */
  readonly offset: bigint
  /** Leader epoch of the last consumed record; -1 if unknown. */
  readonly leaderEpoch: number
  readonly metadata: string
}

/** The offset of the next record to consume, optionally with a leader epoch and metadata. */
export type OffsetToCommit = Pick<CommittedOffset, 'topic' | 'partition' | 'offset'> &
  Partial<CommittedOffset>

export const nonMember: ConsumerGroupMetadata = {
  groupId: '',
  memberId: '',
  generationId: -1,
  groupInstanceId: null,
}

/** A negative offset stands for none, so committing one would erase the group's progress. */
export const isOffsetList = is.arrayOf(
  is.shape({
    ...partitionFields,
    offset: is.offset,
    leaderEpoch: is.optional(is.int32),
    metadata: is.optional(is.nullable(is.string)),
  }),
)

/** Later versions have topic ids instead of names. */
export const maxVersionWithTopicNames = 9

/**
 * Fetches committed offsets for `partitions`, or all if null. Uncommitted partitions are omitted.
 */
export async function fetchOffsets(
  connection: Connection,
  groupId: string,
  {
    partitions = null,
    requireStable = true,
  }: { partitions?: readonly TopicPartition[] | null; requireStable?: boolean } = {},
): Promise<CommittedOffset[]> {
  const topics =
    partitions &&
    byTopic(partitions).map(([name, topicPartitions]) => {
      const partitionIndexes = topicPartitions.map(({ partition }) => partition)
      return { name, topicId: zeroTopicId, partitionIndexes }
    })
  const request = {
    groupId,
    topics,
    requireStable,
    groups: [{ groupId, memberId: null, memberEpoch: -1, topics }],
  }
  const response = await connection.request(apis.offsetFetch, request, {
    maxVersion: maxVersionWithTopicNames,
  })
  return offsetsIn(response.groups[0] ?? response, groupId, connection)
}

/** The offsets of one group in a response. Throws its first error. */
export function offsetsIn(
  group: Pick<ResponseOf<typeof apis.offsetFetch>, 'errorCode' | 'topics'>,
  groupId: string,
  connection: Connection,
): CommittedOffset[] {
  const operation = `read the offsets of group ${groupId}`
  checkErrorCode(group.errorCode, operation, { address: connection.address })
  return group.topics.flatMap(({ name: topic, partitions: results }) =>
    results.flatMap(({ partitionIndex: partition, errorCode, ...committed }) => {
      checkErrorCode(errorCode, `${operation} in ${topic}:${partition}`, {
        address: connection.address,
      })
      const { committedOffset: offset, committedLeaderEpoch: leaderEpoch, metadata } = committed
      return offset < 0n
        ? []
        : [{ topic, partition, offset, leaderEpoch, metadata: metadata ?? '' }]
    }),
  )
}

interface Commit {
  readonly offsets: readonly OffsetToCommit[]
  readonly member?: ConsumerGroupMetadata
  /**
   * The id of the topic from which each offset was read, if known. It replaces the name on brokers
   * that support it (KIP-848). Otherwise, a late commit for a deleted topic would make the group
   * skip the first records of a new one with that name.
   */
  readonly topicIds?: readonly (string | undefined)[]
}

export async function commitOffsets(
  connection: Connection,
  groupId: string,
  { offsets, member = nonMember, topicIds = [] }: Commit,
): Promise<void> {
  const entries = offsets.map((entry, i) => ({ ...entry, topicId: topicIds[i] ?? zeroTopicId }))
  // A request has either names or ids.
  for (const [hasIds, part] of Map.groupBy(entries, ({ topicId }) => topicId !== zeroTopicId))
    await sendCommit(connection, { ...member, groupId }, part, { hasIds })
}

async function sendCommit(
  connection: Connection,
  member: ConsumerGroupMetadata,
  entries: readonly (OffsetToCommit & { readonly topicId: string })[],
  { hasIds }: { hasIds: boolean },
): Promise<void> {
  const { groupId } = member
  const groups = Map.groupBy(entries, ({ topic, topicId }) => (hasIds ? topicId : topic))
  const response = await connection.request(
    apis.offsetCommit,
    {
      groupId,
      memberId: member.memberId,
      generationIdOrMemberEpoch: member.generationId,
      groupInstanceId: member.groupInstanceId,
      retentionTimeMs: -1n,
      topics: [...groups].map(([key, committed]) => ({
        name: committed[0]?.topic ?? '',
        topicId: hasIds ? key : zeroTopicId,
        partitions: committed.map(({ partition, offset, leaderEpoch = -1, metadata = '' }) => ({
          partitionIndex: partition,
          committedOffset: offset,
          committedLeaderEpoch: leaderEpoch,
          committedMetadata: metadata,
        })),
      })),
    },
    hasIds ? {} : { maxVersion: maxVersionWithTopicNames },
  )
  for (const { partitions, ...topic } of response.topics) {
    const name = topic.name || groups.get(topic.topicId)?.[0]?.topic
    for (const { partitionIndex, errorCode } of partitions) {
      const operation = `commit an offset of ${name}:${partitionIndex} for group ${groupId}`
      checkErrorCode(errorCode, operation, { address: connection.address })
    }
  }
}

/** Whether a commit failed because the coordinator has removed the member, generation or group. */
export function isFencedError(error: unknown): boolean {
  const { ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH, GROUP_ID_NOT_FOUND } =
    kafkaErrors
  const fenced = [ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH, GROUP_ID_NOT_FOUND]
  return NaruError.is(error) && fenced.some((entry) => isError(error.kafka, entry))
}
