import type { OffsetToCommit, Outcomes } from '@naru/group-coordinator'
import type { MetadataImage } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type RequestOf } from '@naru/protocol'
import { toErrorCode } from '../group-responses.ts'
import type { Ports } from '../ports.ts'

type Topic = RequestOf<typeof apis.offsetCommit>['topics'][number]

export function offsetCommit({ groups, metadata }: Pick<Ports, 'groups' | 'metadata'>) {
  return defineHandler(apis.offsetCommit, async (request, { apiVersion }) => {
    const byId = apiVersion >= 10
    const requested = request.topics.flatMap((topic) => offsetsOf(topic, byId, metadata.image))
    const offsets = requested.filter((entry): entry is OffsetToCommit => !isError(entry))
    const { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch: generationId } = request
    const identity = { groupId, memberId, groupInstanceId, generationId }
    const commit = { ...identity, retentionMs: request.retentionTimeMs, offsets }
    const outcomes = await groups.commit<Outcomes>(groupId, (coordinator, respond, time) =>
      coordinator.commitOffsets(commit, respond, time),
    )
    let next = 0
    let nextCommitted = 0
    const nextOutcome = (): KafkaError | undefined => {
      const entry = requested[next++]
      if (entry !== undefined && isError(entry)) return entry
      if (!isError(outcomes)) return outcomes[nextCommitted++]
      // Older versions do not have this error (KIP-848).
      const isTooOld = isError(outcomes, kafkaErrors.STALE_MEMBER_EPOCH) && apiVersion < 9
      return isTooOld ? kafkaErrors.UNSUPPORTED_VERSION : outcomes
    }
    const topics = request.topics.map(({ name, topicId, partitions }) => ({
      name,
      topicId,
      partitions: partitions.map(({ partitionIndex }) => {
        return { partitionIndex, errorCode: toErrorCode(nextOutcome()) }
      }),
    }))
    return { topics }
  })
}

/** The offsets to commit in a topic, or an error for each unknown partition. */
function offsetsOf(
  { name, topicId, partitions }: Topic,
  byId: boolean,
  image: MetadataImage,
): Result<OffsetToCommit>[] {
  const topic = byId ? image.topicsById.get(topicId) : image.topics.get(name)
  const missing = byId ? kafkaErrors.UNKNOWN_TOPIC_ID : kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
  return partitions.map((partition) => {
    if (topic === undefined) return missing
    if (topic.partitions[partition.partitionIndex] === undefined) {
      return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
    }
    return {
      topic: topic.name,
      topicId: topic.topicId,
      partition: partition.partitionIndex,
      offset: partition.committedOffset,
      leaderEpoch: partition.committedLeaderEpoch,
      metadata: partition.committedMetadata ?? '',
    }
  })
}
