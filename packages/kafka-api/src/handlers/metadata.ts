import type { PartitionImage, TopicImage } from '@naru/metadata'
import { isRefusal, partitionsPerRequestMax } from '@naru/metadata'
import {
  invalidTopicName,
  isInternalTopic,
  isReservedTopic,
  type KafkaError,
  kafkaErrors,
  type TopicId,
  zeroTopicId,
} from '@naru/model'
import { closeConnection, defineHandler } from '@naru/network'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import { clusterOperations, operationsNotAsked, topicOperations } from '../authorized-operations.ts'
import { controllerAmong, listedBrokers } from '../brokers.ts'
import type { Ports } from '../ports.ts'
import { replicaView } from '../replica-view.ts'

/** Limits how long the creation of a topic holds up later answers of the connection. */
const creationMsMax = 5_000
const maxAutoCreatedTopics = 256

type Request = RequestOf<typeof apis.metadata>
type Response = ResponseOf<typeof apis.metadata>
type Topic = Response['topics'][number]

type Wanted = { readonly name: string | null; readonly topicId: TopicId }

export function metadata(ports: Pick<Ports, 'cluster'> & CreationPorts & ReplicaPorts) {
  const { image } = ports.metadata
  return defineHandler(apis.metadata, async (request, { apiVersion, listener }) => {
    if (namesByIdTooEarly(request, apiVersion)) return refused(request)
    const operations = request.includeTopicAuthorizedOperations
      ? topicOperations
      : operationsNotAsked
    const wanted = [...wantedTopics(request, apiVersion, ports)]
    const missing =
      ports.autoCreates && request.allowAutoTopicCreation ? creatable(ports, wanted) : []
    const creationErrors = missing.length > 0 ? await autoCreate(ports, missing) : undefined
    const topics = wanted.map((topic) => describe(ports, topic, creationErrors))
    const brokers = listedBrokers(image, listener, ports.nodeId)
    // This broker was unregistered. The client keeps the brokers it knows and tries another.
    if (brokers.length === 0) return closeConnection
    return {
      throttleTimeMs: 0,
      brokers,
      clusterId: image.clusterId,
      controllerId: controllerAmong(brokers, ports.cluster.controllerId),
      topics: topics.map((topic) => ({ ...topic, topicAuthorizedOperations: operations })),
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? clusterOperations
        : operationsNotAsked,
      errorCode: kafkaErrors.NONE.code,
    }
  })
}

/** Versions 10 and 11 have ids, but look-ups by id came with version 12. */
function namesByIdTooEarly({ topics }: Request, apiVersion: number): boolean {
  if (apiVersion >= 12 || topics === null) return false
  return topics.some(({ name, topicId }) => name === null || topicId !== zeroTopicId)
}

function refused(request: Request): Response {
  const error = kafkaErrors.INVALID_REQUEST
  return {
    throttleTimeMs: 0,
    brokers: [],
    clusterId: null,
    controllerId: -1,
    topics: (request.topics ?? []).map(({ name, topicId }) => absent(name ?? '', topicId, error)),
    clusterAuthorizedOperations: operationsNotAsked,
    errorCode: error.code,
  }
}

/** Null means all topics, in version 0 an empty list does. An id wins over a name. Each topic is described once. */
function wantedTopics(
  request: Request,
  apiVersion: number,
  ports: Pick<Ports, 'metadata'>,
): Iterable<Wanted> {
  const isAll = request.topics === null || (apiVersion === 0 && request.topics.length === 0)
  if (isAll) return [...ports.metadata.image.topics.values()]
  const wanted = new Map<string, Wanted>()
  for (const { name, topicId } of request.topics ?? []) {
    if (topicId === zeroTopicId && name !== null) wanted.set(`name ${name}`, { name, topicId })
    else wanted.set(`id ${topicId}`, { name: null, topicId })
  }
  return wanted.values()
}

function describe(
  ports: ReplicaPorts,
  wanted: Wanted,
  creationErrors: ReadonlyMap<string, KafkaError> | undefined,
): Topic {
  const { image } = ports.metadata
  const { name, topicId } = wanted
  if (name === null) {
    const topic = image.topicsById.get(topicId)
    return topic === undefined
      ? absent(null, topicId, kafkaErrors.UNKNOWN_TOPIC_ID)
      : present(topic, ports)
  }
  const topic = image.topics.get(name)
  if (topic !== undefined) return present(topic, ports)
  if (invalidTopicName(name) !== undefined) {
    return absent(name, zeroTopicId, kafkaErrors.INVALID_TOPIC_EXCEPTION)
  }
  return absent(
    name,
    zeroTopicId,
    creationErrors?.get(name) ?? kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION,
  )
}

/** Internal topics are created by their features, with the settings that those need. */
function creatable(ports: Pick<Ports, 'metadata'>, wanted: readonly Wanted[]): string[] {
  return wanted
    .map(({ name }) => name ?? '')
    .filter(
      (name) =>
        !ports.metadata.image.topics.has(name) &&
        invalidTopicName(name) === undefined &&
        !isInternalTopic(name) &&
        !isReservedTopic(name),
    )
}

type CreationPorts = Pick<Ports, 'topics' | 'autoCreates' | 'defaultPartitions'>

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
    Math.max(1, Math.floor(partitionsPerRequestMax / defaultPartitions)),
  )
  const create = async (name: string) => {
    const topic = { name, partitions: -1, replicationFactor: -1, assignments: [], configs: [] }
    const created = await topics.create(topic, false, creationMsMax)
    if (isRefusal(created) && created.error !== kafkaErrors.TOPIC_ALREADY_EXISTS)
      errors.set(name, created.error)
  }
  await Promise.all(names.slice(0, count).map(create))
  return errors
}

function absent(name: string | null, topicId: string, error: KafkaError): Topic {
  return {
    errorCode: error.code,
    name,
    topicId,
    isInternal: name !== null && isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations: operationsNotAsked,
  }
}

type ReplicaPorts = Pick<Ports, 'nodeId' | 'metadata' | 'partitions'>

function present(topic: TopicImage, ports: ReplicaPorts): Topic {
  return {
    errorCode: kafkaErrors.NONE.code,
    name: topic.name,
    topicId: topic.topicId,
    isInternal: isInternalTopic(topic.name),
    partitions: topic.partitions.map((partition) => partitionOf(topic, partition, ports)),
    topicAuthorizedOperations: operationsNotAsked,
  }
}

function partitionOf(
  topic: TopicImage,
  partition: PartitionImage,
  ports: ReplicaPorts,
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
