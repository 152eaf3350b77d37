import { type MetadataImage, validateDeletion } from '@naru/metadata'
import { isError } from '@naru/model'
import type { CreateTopicRequest, TrimTopicRequest } from '@naru/proto/admin'
import { lookupTopic, validatePartitions } from '../calls/local-metadata.ts'
import { invalidField } from '../calls/rejection.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import type { AdminFor, LocalAdmin } from './local-admin.ts'
import { updateTopic } from './update-topic.ts'

export interface TopicPorts {
  readonly image: MetadataImage
  readonly adminFor: AdminFor
}

/** The replication factor is an int16 in the Kafka protocol. */
const maxReplicationFactor = 32_767

export function topicService({
  image,
  adminFor,
}: TopicPorts): Service<'naru.admin.v1.TopicService'> {
  const withTopic =
    <Q extends { readonly name: string }, R>(
      handle: (request: Q, call: CallContext) => Promise<R>,
    ) =>
    async (request: Q, call: CallContext) => {
      if (request.name === '') return invalidField('name', 'name is required')
      return handle(request, call)
    }
  return {
    name: 'naru.admin.v1.TopicService',
    unary: {
      CreateTopic: withTopic((request, call) => createTopic(adminFor(call), request)),
      UpdateTopic: withTopic((request, call) => updateTopic(adminFor(call), request)),
      DeleteTopic: withTopic(async ({ name, validateOnly }, call) => {
        const topic = validateOnly
          ? lookupTopic(image, name, 'name')
          : await adminFor(call).deleteTopic(name)
        if (isError(topic)) return topic
        return (validateOnly ? validateDeletion(image, name) : undefined) ?? {}
      }),
      TrimTopic: withTopic((request, call) => trimTopic(image, request, call)),
    },
  }
}

async function createTopic(admin: LocalAdmin, request: CreateTopicRequest) {
  const { name, partitions, replicationFactor, configs, validateOnly } = request
  if (partitions < 0)
    return invalidField('partitions', `partitions must be >= 0, got ${partitions}`)
  if (replicationFactor < 0 || replicationFactor > maxReplicationFactor) {
    return invalidField(
      'replication_factor',
      `replication_factor must be between 0 and ${maxReplicationFactor}, got ${replicationFactor}`,
    )
  }
  const topic = {
    name,
    // -1 selects the cluster default.
    partitions: partitions || -1,
    replicationFactor: replicationFactor || -1,
    assignments: [],
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  }
  const created = await admin.createTopic(topic, validateOnly)
  if (isError(created)) return created
  return { partitions: created.partitions, replicationFactor: created.replicationFactor }
}

/** Forwarded, because the leaders of the partitions delete the records. */
async function trimTopic(image: MetadataImage, request: TrimTopicRequest, call: CallContext) {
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
  const { admin } = call.caller.client.withSignal(call.signal)
  const logStartOffsets = await admin.deleteRecords(
    name,
    new Map(indexes.map((partition, index) => [partition, offsets[index] as bigint])),
    { validateOnly, force: request.force },
  )
  const trimmed = indexes.map((partition) => {
    return { partition, logStartOffset: String(logStartOffsets.get(partition)) }
  })
  return { partitions: trimmed }
}
