/** Evaluates each partition of a multi-partition request independently. */
import { isError, kafkaErrors, type Result, type TopicId } from '@naru/model'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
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
  ) => Result<readonly MetadataRecord[]>,
): Decision<{ readonly partitions: readonly PartitionResult[] }> {
  const records: MetadataRecord[] = []
  const seen = new Set<PartitionImage>()
  const partitions = requested.map((entry) => {
    const { topicId, partition } = entry
    const resolved = findPartition(image, entry, seen)
    const result = isError(resolved) ? resolved : decideOne(entry, resolved)
    if (isError(result)) {
      return { topicId, partition, errorCode: result.code, message: result.message }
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
): Result<{ topic: string; before: PartitionImage }> {
  const topic = image.topicsById.get(topicId)
  const before = topic?.partitions[partition]
  if (topic === undefined || before === undefined) {
    const message = `Partition ${partition} of ${topic?.name ?? topicId} does not exist`
    return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage(message)
  }
  if (seen.has(before))
    return kafkaErrors.INVALID_REQUEST.withMessage(
      `Duplicate partition ${topic.name}-${partition} in the request`,
    )
  seen.add(before)
  return { topic: topic.name, before }
}
