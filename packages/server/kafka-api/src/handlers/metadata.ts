import { type MetadataImage, maxPartitionsPerRequest, type TopicImage } from '@naru/metadata'
import {
  isError,
  isInternalTopic,
  isReservedTopic,
  type KafkaError,
  kafkaErrors,
  publicClusterId,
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
import { apis, metadataArrays, type RequestOf, type ResponseOf } from '@naru/protocol'
import {
  authorizedOperations,
  authorizedOperationsOmitted,
  clusterOperations,
} from '../authorized-operations.ts'
import { advertisedControllerId, listedBrokers, withoutDepartingBrokers } from '../brokers.ts'
import { PartitionMetadata } from '../partition-metadata.ts'
import type { Ports } from '../ports.ts'
import type { ReplicaViewContext } from '../replica-view.ts'
import { stepCounter } from '../response-steps.ts'

/** Bounds how long topic auto-creation can block later responses on the connection. */
const autoCreateTimeoutMs = 5_000
const maxAutoCreatedTopics = 256

type Request = RequestOf<typeof apis.metadata>
type Response = ResponseBody<ResponseOf<typeof apis.metadata>>
type Topic = Response['topics'][number]
/** A topic whose partitions are not described yet. */
type TopicSummary = Omit<Topic, 'partitions'> & Pick<TopicImage, 'partitions'>

type RequestedTopic = { readonly name: string | null; readonly topicId: TopicId }

export function metadata(
  ports: Pick<Ports, 'cluster' | 'nodeId' | 'metadata' | 'partitions' | 'executor'> & CreationPorts,
) {
  const { image } = ports.metadata
  const partitionMetadata = new PartitionMetadata()
  const autoCreate = autoCreator(ports)
  return defineHandler(apis.metadata, async (request, caller) => {
    const { apiVersion, listener } = caller
    if (usesUnsupportedTopicIds(request, apiVersion)) return errorResponse(request)
    // Null, or an empty list in v0, means all topics that the caller may describe.
    const isAll = request.topics === null || (apiVersion === 0 && request.topics.length === 0)
    const requested = isAll ? [...image.topics.values()] : uniqueTopics(request)
    const createsTopics = !isAll && ports.autoCreateTopics && request.allowAutoTopicCreation
    const mayCreate = (name: string) =>
      [onTopic('DESCRIBE', name), onTopicCreation(name)].every(
        (action) => ports.access?.allows(caller, action) ?? true,
      )
    const missing = createsTopics ? creatable(ports, requested).filter(mayCreate) : []
    const creationErrors = missing.length > 0 ? await autoCreate(caller, missing) : undefined
    // A topic that is deleted during a pause is omitted: its error would fail a client's listing.
    const isListed = (name: string) =>
      image.topics.has(name) && (ports.access?.mayDescribe(caller, name) ?? true)
    const summarize = (requestedTopic: RequestedTopic): TopicSummary | undefined => {
      const { name, topicId } = requestedTopic
      if (isAll && !isListed(name ?? '')) return undefined
      const denial = isAll ? undefined : checkAccess(ports, caller, requestedTopic, createsTopics)
      if (denial !== undefined) return errorTopic(name, topicId, denial)
      const topic = find(image, requestedTopic, creationErrors)
      if (!request.includeTopicAuthorizedOperations || topic.name === null) return topic
      const operations = authorizedOperations(ports.access, caller, 'TOPIC', topic.name)
      return { ...topic, topicAuthorizedOperations: operations }
    }
    const existing = () => requested.flatMap((topic) => lookUp(image, topic) ?? [])
    const listBrokers = () =>
      withoutDepartingBrokers(listedBrokers(image, listener, ports.nodeId), image, existing)
    const before = listBrokers()
    const summaries = requested.values().map(summarize)
    const topics = await ports.executor.build(
      describeTopics(summaries, apiVersion, partitionMetadata, { ...ports, listener }),
      caller,
    )
    if (topics === undefined) return closeConnection
    // The image may change during a large response, whose leaders must all be listed.
    const byId = new Map([...before, ...listBrokers()].map((broker) => [broker.nodeId, broker]))
    const brokers = [...byId.values()]
    // This broker was unregistered. The client keeps the brokers it knows and tries another.
    if (brokers.length === 0) return closeConnection
    return {
      brokers,
      clusterId: publicClusterId(image.clusterId),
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

/** An id takes precedence over a name. */
function uniqueTopics(request: Request): RequestedTopic[] {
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

function lookUp(image: MetadataImage, { name, topicId }: RequestedTopic): TopicImage | undefined {
  return name === null ? image.topicsById.get(topicId) : image.topics.get(name)
}

function find(
  image: MetadataImage,
  requested: RequestedTopic,
  creationErrors: ReadonlyMap<string, KafkaError> | undefined,
): TopicSummary {
  const { name, topicId } = requested
  const topic = lookUp(image, requested)
  if (topic !== undefined) return summaryOf(topic)
  if (name === null) return errorTopic(null, topicId, kafkaErrors.UNKNOWN_TOPIC_ID)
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

type CreationPorts = Pick<
  Ports,
  'topics' | 'autoCreateTopics' | 'defaultPartitions' | 'access' | 'logger'
>

/** Topics beyond the limits get a retriable error, and are created when the client retries. */
function autoCreator({ topics, defaultPartitions, access, logger }: CreationPorts) {
  const count = Math.min(
    maxAutoCreatedTopics,
    Math.max(1, Math.floor(maxPartitionsPerRequest / defaultPartitions)),
  )
  let loggedReason: string | undefined

  /** Resolves to an error unless the topic exists, or may once the client retries. */
  async function create(caller: HandlerContext, name: string): Promise<KafkaError | undefined> {
    const topic = { name, partitions: -1, replicationFactor: -1, assignments: [], configs: [] }
    const created = await topics.create(topic, false, autoCreateTimeoutMs)
    const errors = isError(created) ? [created] : []
    const operation = { api: apis.metadata.name, errors, hasFailed: isError(created) }
    access?.auditChange(caller, operation, name)
    if (!isError(created) || created.code === kafkaErrors.TOPIC_ALREADY_EXISTS.code)
      return undefined
    if (!created.retriable) return created
    // The response cannot carry the reason, and clients retry many times per second.
    if (created.message !== loggedReason)
      logger?.warn('topic-awaiting-brokers', { topic: name, reason: created.message })
    loggedReason = created.message
    return undefined
  }

  return async (caller: HandlerContext, names: readonly string[]) => {
    const errors = await Promise.all(names.slice(0, count).map((name) => create(caller, name)))
    // Clients know LEADER_NOT_AVAILABLE as the error of a topic that is being created.
    return new Map(
      names.map((name, index) => [name, errors[index] ?? kafkaErrors.LEADER_NOT_AVAILABLE]),
    )
  }
}

function errorTopic(name: string | null, topicId: string, error: KafkaError) {
  return {
    errorCode: error.code,
    name,
    topicId,
    isInternal: name !== null && isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations: authorizedOperationsOmitted,
  }
}

function summaryOf({ name, topicId, partitions }: TopicImage): TopicSummary {
  return {
    errorCode: kafkaErrors.NONE.code,
    name,
    topicId,
    isInternal: isInternalTopic(name),
    partitions,
    topicAuthorizedOperations: authorizedOperationsOmitted,
  }
}

/** Describes and encodes the topics in steps. An undefined summary is a hidden topic. */
function* describeTopics(
  summaries: Iterable<TopicSummary | undefined>,
  apiVersion: number,
  partitionMetadata: PartitionMetadata,
  view: ReplicaViewContext,
): Generator<void, Topic[]> {
  const version = apis.metadata.responseVersion(apiVersion)
  const context = { ...view, version, isStepDone: stepCounter() }
  const topics = metadataArrays.topics.builder(version)
  for (const topic of summaries) {
    if (topic !== undefined) {
      const source = { name: topic.name ?? '', partitions: topic.partitions }
      topics.push({ ...topic, partitions: yield* partitionMetadata.describe(source, context) })
    }
    if (context.isStepDone()) yield
  }
  return topics.values
}
