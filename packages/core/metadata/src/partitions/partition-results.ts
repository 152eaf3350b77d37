/** Evaluates each partition of a multi-partition request independently. */
import { kafkaErrors, type TopicId } from '@naru/model'
import { type Decision, isRejection, type Rejection, rejectWith } from '../decision.ts'
import type { MetadataImage, PartitionImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'

export interface PartitionResult {
  readonly topicId: TopicId
  readonly partition: number
  readonly errorCode: number
  readonly message: string
}

interface TopicIdPartition {
  readonly topicId: TopicId
  readonly partition: number
}

/** `decideOne` receives the current partition and its topic name. */
export function decideEach<A extends TopicIdPartition>(
  image: MetadataImage,
  requested: readonly A[],
  decideOne: (
    requested: A,
    resolved: { readonly topic: string; readonly before: PartitionImage },
  ) => readonly MetadataRecord[] | Rejection,
): Decision<{ readonly partitions: readonly PartitionResult[] }> {
  const records: MetadataRecord[] = []
  const seen = new Set<PartitionImage>()
  const partitions = requested.map((entry) => {
    const { topicId, partition } = entry
    const resolved = findPartition(image, entry, seen)
    const result = isRejection(resolved) ? resolved : decideOne(entry, resolved)
    if ('error' in result) {
      return { topicId, partition, errorCode: result.error.code, message: result.message }
    }
    records.push(...result)
    return { topicId, partition, errorCode: kafkaErrors.NONE.code, message: '' }
  })
  return { records, response: { partitions } }
}

function findPartition(
  image: MetadataImage,
  { topicId, partition }: TopicIdPartition,
  seen: Set<PartitionImage>,
): { topic: string; before: PartitionImage } | Rejection {
  const topic = image.topicsById.get(topicId)
  const before = topic?.partitions[partition]
  if (topic === undefined || before === undefined) {
    const message = `Partition ${partition} of ${topic?.name ?? topicId} does not exist`
    return rejectWith(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION, message)
  }
  if (seen.has(before))
    return rejectWith(
      kafkaErrors.INVALID_REQUEST,
      `Duplicate partition ${topic.name}-${partition} in the request`,
    )
  seen.add(before)
  return { topic: topic.name, before }
}
