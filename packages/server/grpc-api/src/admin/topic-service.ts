import type { Client } from '@naru/client'
import type { MetadataImage } from '@naru/metadata'
import { isError } from '@naru/model'
import type { CreateTopicRequest, TrimTopicRequest } from '@naru/proto/admin'
import { lookupTopic, validatePartitions } from '../calls/local-metadata.ts'
import { invalidField } from '../calls/rejection.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import { updateTopic } from './update-topic.ts'

type Admin = Client['admin']

/** The replication factor is an int16 in the Kafka protocol. */
const maxReplicationFactor = 32_767

export function topicService(image: MetadataImage): Service<'naru.admin.v1.TopicService'> {
  const withTopic =
    <Q extends { readonly name: string }, R>(handle: (admin: Admin, request: Q) => Promise<R>) =>
    async (request: Q, { caller, signal }: CallContext) => {
      if (request.name === '') return invalidField('name', 'name is required')
      return handle(caller.client.withSignal(signal).admin, request)
    }
  return {
    name: 'naru.admin.v1.TopicService',
    unary: {
      CreateTopic: withTopic(createTopic),
      UpdateTopic: withTopic(updateTopic),
      DeleteTopic: withTopic(async (admin, { name, validateOnly }) => {
        const topic = validateOnly
          ? lookupTopic(image, name, 'name')
          : await admin.deleteTopic(name)
        return isError(topic) ? topic : {}
      }),
      TrimTopic: withTopic((admin, request) => trimTopic(image, admin, request)),
    },
  }
}

async function createTopic(admin: Admin, request: CreateTopicRequest) {
  const { name, partitions, replicationFactor, configs, validateOnly } = request
  if (partitions < 0)
    return invalidField('partitions', `partitions must be >= 0, got ${partitions}`)
  if (replicationFactor < 0 || replicationFactor > maxReplicationFactor) {
    return invalidField(
      'replication_factor',
      `replication_factor must be between 0 and ${maxReplicationFactor}, got ${replicationFactor}`,
    )
  }
  const created = await admin.createTopic(name, {
    configs,
    validateOnly,
    ...(partitions > 0 && { partitions }),
    ...(replicationFactor > 0 && { replicas: replicationFactor }),
  })
  return { partitions: created.partitions, replicationFactor: created.replicas }
}

async function trimTopic(image: MetadataImage, admin: Admin, request: TrimTopicRequest) {
  const { name, partitions, validateOnly } = request
  const topic = lookupTopic(image, name, 'name')
  if (isError(topic)) return topic
  if (partitions.length === 0) return invalidField('partitions', 'partitions must not be empty')
  const indexes = partitions.map(({ partition }) => partition)
  const invalid = validatePartitions(topic, indexes)
  if (invalid !== undefined) return invalid
  const offsets = partitions.map(({ beforeOffset }) => BigInt(beforeOffset))
  if (offsets.some((offset) => offset < -1n)) {
    return invalidField(
      'partitions.before_offset',
      `before_offset must be >= -1, got ${offsets.find((offset) => offset < -1n)}`,
    )
  }
  const logStartOffsets = await admin.deleteRecords(
    name,
    new Map(indexes.map((partition, index) => [partition, offsets[index] as bigint])),
    { validateOnly },
  )
  const trimmed = indexes.map((partition) => {
    return { partition, logStartOffset: String(logStartOffsets.get(partition)) }
  })
  return { partitions: trimmed }
}
