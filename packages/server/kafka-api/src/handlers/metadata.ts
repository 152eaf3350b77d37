import { maxPartitionsPerRequest, type PartitionImage, type TopicImage } from '@naru/metadata'
import {
  isError,
  isInternalTopic,
  isReservedTopic,
  type KafkaError,
  kafkaErrors,
  type TopicId,
  validateTopicName,
  zeroTopicId,
} from '@naru/model'
import {
  closeConnection,
  defineHandler,
  type HandlerContext,
  type ResponseBody,
} from '@naru/network'
import { onTopic, onTopicCreation } from '@naru/pipeline'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import {
  authorizedOperations,
  authorizedOperationsOmitted,
  clusterOperations,
} from '../authorized-operations.ts'
import { advertisedControllerId, listedBrokers } from '../brokers.ts'
import type { Ports } from '../ports.ts'
import { type ReplicaViewContext, replicaView } from '../replica-view.ts'

/** Bounds how long topic auto-creation can block later responses on the connection. */
const autoCreateTimeoutMs = 5_000
const maxAutoCreatedTopics = 256

type Request = RequestOf<typeof apis.metadata>
type Response = ResponseBody<ResponseOf<typeof apis.metadata>>
type Topic = Response['topics'][number]

type RequestedTopic = { readonly name: string | null; readonly topicId: TopicId }

export function metadata(
  ports: Pick<Ports, 'cluster' | 'nodeId' | 'metadata' | 'partitions' | 'access'> & CreationPorts,
) {
  const { image } = ports.metadata
  return defineHandler(apis.metadata, async (request, caller) => {
    const { apiVersion, listener } = caller
    if (usesUnsupportedTopicIds(request, apiVersion)) return errorResponse(request)
    const requested = requestedTopics(request, caller, ports)
    const createsTopics = ports.autoCreateTopics && request.allowAutoTopicCreation
    const mayCreate = (name: string) =>
      [onTopic('DESCRIBE', name), onTopicCreation(name)].every(
        (action) => ports.access?.allows(caller, action) ?? true,
      )
    const missing = createsTopics ? creatable(ports, requested).filter(mayCreate) : []
    const creationErrors = missing.length > 0 ? await autoCreate(ports, missing) : undefined
    const context = { ...ports, listener }
    const topics = requested.map((requestedTopic) => {
      const denial = checkAccess(ports, caller, requestedTopic, createsTopics)
      if (denial !== undefined)
        return errorTopic(requestedTopic.name, requestedTopic.topicId, denial)
      const topic = describe(context, requestedTopic, creationErrors)
      if (!request.includeTopicAuthorizedOperations || topic.name === null) return topic
      const operations = authorizedOperations(ports.access, caller, 'TOPIC', topic.name)
      return { ...topic, topicAuthorizedOperations: operations }
    })
    const brokers = listedBrokers(image, listener, ports.nodeId)
    // This broker was unregistered. The client keeps the brokers it knows and tries another.
    if (brokers.length === 0) return closeConnection
    return {
      brokers,
      clusterId: image.clusterId,
      controllerId: advertisedControllerId(brokers, ports.cluster.controllerId),
      topics,
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? clusterOperations(ports.access, caller)
        : authorizedOperationsOmitted,
      errorCode: kafkaErrors.NONE.code,
    }
  })
}

/** Versions 10 and 11 have a topic id field, but lookup by id requires v12. */
function usesUnsupportedTopicIds({ topics }: Request, apiVersion: number): boolean {
  if (apiVersion >= 12 || topics === null) return false
  return topics.some(({ name, topicId }) => name === null || topicId !== zeroTopicId)
}

function errorResponse(request: Request): Response {
  const error = kafkaErrors.INVALID_REQUEST
  return {
    brokers: [],
    clusterId: null,
    controllerId: -1,
    topics: (request.topics ?? []).map(({ name, topicId }) =>
      errorTopic(name ?? '', topicId, error),
    ),
    clusterAuthorizedOperations: authorizedOperationsOmitted,
    errorCode: error.code,
  }
}

/**
 * Null (or an empty list in v0) means all topics that the caller may describe. An id takes
 * precedence over a name. Duplicates are removed.
 */
function requestedTopics(
  request: Request,
  caller: HandlerContext,
  { metadata: { image }, access }: Pick<Ports, 'metadata' | 'access'>,
): RequestedTopic[] {
  const isAll = request.topics === null || (caller.apiVersion === 0 && request.topics.length === 0)
  if (isAll) {
    return [...image.topics.values()].filter(
      ({ name }) => access?.mayDescribe(caller, name) ?? true,
    )
  }
  const requested = new Map<string, RequestedTopic>()
  for (const { name, topicId } of request.topics ?? []) {
    if (topicId === zeroTopicId && name !== null) requested.set(`name ${name}`, { name, topicId })
    else requested.set(`id ${topicId}`, { name: null, topicId })
  }
  return [...requested.values()]
}

/** A denial does not reveal whether a named topic exists, or the name that belongs to an id. */
function checkAccess(
  { metadata: { image }, access }: Pick<Ports, 'metadata' | 'access'>,
  caller: HandlerContext,
  requested: RequestedTopic,
  createsTopics: boolean,
): KafkaError | undefined {
  if (access === undefined) return undefined
  const name = requested.name ?? image.topicsById.get(requested.topicId)?.name
  if (name === undefined) return undefined
  const denial = access.check(caller, onTopic('DESCRIBE', name))
  if (denial !== undefined || !createsTopics || image.topics.has(name)) return denial
  return access.check(caller, onTopicCreation(name))
}

function describe(
  ports: ReplicaViewContext,
  requested: RequestedTopic,
  creationErrors: ReadonlyMap<string, KafkaError> | undefined,
): Topic {
  const { image } = ports.metadata
  const { name, topicId } = requested
  if (name === null) {
    const topic = image.topicsById.get(topicId)
    return topic === undefined
      ? errorTopic(null, topicId, kafkaErrors.UNKNOWN_TOPIC_ID)
      : describeTopic(topic, ports)
  }
  const topic = image.topics.get(name)
  if (topic !== undefined) return describeTopic(topic, ports)
  if (validateTopicName(name) !== undefined) {
    return errorTopic(name, zeroTopicId, kafkaErrors.INVALID_TOPIC_EXCEPTION)
  }
  return errorTopic(
    name,
    zeroTopicId,
    creationErrors?.get(name) ?? kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION,
  )
}

/** Excludes internal topics, which their owning components create with the required configs. */
function creatable(ports: Pick<Ports, 'metadata'>, requested: readonly RequestedTopic[]): string[] {
  return requested
    .map(({ name }) => name ?? '')
    .filter(
      (name) =>
        !ports.metadata.image.topics.has(name) &&
        validateTopicName(name) === undefined &&
        !isInternalTopic(name) &&
        !isReservedTopic(name),
    )
}

type CreationPorts = Pick<Ports, 'topics' | 'autoCreateTopics' | 'defaultPartitions'>

/** Topics beyond the limits get a retriable error, and are created when the client retries. */
async function autoCreate(
  { topics, defaultPartitions }: CreationPorts,
  names: readonly string[],
): Promise<Map<string, KafkaError>> {
  const errors = new Map<string, KafkaError>(
    names.map((name) => [name, kafkaErrors.LEADER_NOT_AVAILABLE]),
  )
  const count = Math.min(
    maxAutoCreatedTopics,
    Math.max(1, Math.floor(maxPartitionsPerRequest / defaultPartitions)),
  )
  const create = async (name: string) => {
    const topic = { name, partitions: -1, replicationFactor: -1, assignments: [], configs: [] }
    const created = await topics.create(topic, false, autoCreateTimeoutMs)
    // Clients know LEADER_NOT_AVAILABLE as the error of a topic that is being created.
    const isPending = [kafkaErrors.TOPIC_ALREADY_EXISTS, kafkaErrors.REPLICA_NOT_AVAILABLE].some(
      (error) => isError(created, error),
    )
    if (isError(created) && !isPending) errors.set(name, created)
  }
  await Promise.all(names.slice(0, count).map(create))
  return errors
}

function errorTopic(name: string | null, topicId: string, error: KafkaError): Topic {
  return {
    errorCode: error.code,
    name,
    topicId,
    isInternal: name !== null && isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations: authorizedOperationsOmitted,
  }
}

function describeTopic(topic: TopicImage, ports: ReplicaViewContext): Topic {
  return {
    errorCode: kafkaErrors.NONE.code,
    name: topic.name,
    topicId: topic.topicId,
    isInternal: isInternalTopic(topic.name),
    partitions: topic.partitions.map((partition) => partitionOf(topic, partition, ports)),
    topicAuthorizedOperations: authorizedOperationsOmitted,
  }
}

function partitionOf(
  topic: TopicImage,
  partition: PartitionImage,
  ports: ReplicaViewContext,
): Topic['partitions'][number] {
  const { errorCode, leaderId, offlineReplicas } = replicaView(topic.name, partition, ports)
  return {
    errorCode,
    partitionIndex: partition.partition,
    leaderId,
    leaderEpoch: partition.leaderEpoch,
    replicaNodes: [...partition.replicas],
    isrNodes: [...partition.isr],
    offlineReplicas,
  }
}
