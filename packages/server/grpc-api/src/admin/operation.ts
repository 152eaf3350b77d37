/**
 * Partition reassignments as long-running operations. An operation is not stored: it is derived
 * from the current partition state.
 */

import type { MetadataImage, PartitionImage } from '@naru/metadata'
import { isError, type KafkaError, type Result, type TopicPartition } from '@naru/model'
import type { Operation } from '@naru/proto/admin'
import { lookupTopic, validatePartitions } from '../calls/local-metadata.ts'
import { invalidField } from '../calls/rejection.ts'

export function operationOf(topic: string, image: PartitionImage): Operation {
  const { partition, replicas, addingReplicas, removingReplicas } = image
  return {
    name: `moves/${topic}/${partition}`,
    isDone: addingReplicas.length + removingReplicas.length === 0,
    replicaIds: replicas.filter((nodeId) => !addingReplicas.includes(nodeId)),
    addingIds: addingReplicas,
    removingIds: removingReplicas,
  }
}

export function listOperations({ topics }: MetadataImage): Operation[] {
  return [...topics.values()].flatMap(({ name, partitions }) =>
    partitions.map((image) => operationOf(name, image)).filter(({ isDone }) => !isDone),
  )
}

export function parseOperationName(name: string): Result<TopicPartition> {
  const match = /^moves\/([^/]+)\/(\d{1,9})$/.exec(name)
  if (match === null)
    return invalidField('name', `name must have the form moves/TOPIC/PARTITION, got "${name}"`)
  return { topic: match[1] as string, partition: Number(match[2]) }
}

export function findOperation(
  image: MetadataImage,
  topicPartition: TopicPartition,
): Result<Operation> {
  const topic = lookupTopic(image, topicPartition.topic, 'name')
  if (isError(topic)) return topic
  const partition = topic.partitions[topicPartition.partition]
  if (partition !== undefined) return operationOf(topic.name, partition)
  return validatePartitions(topic, [topicPartition.partition]) as KafkaError
}
