import type { FetchedOffset, OffsetFetcher } from '@naru/coordinators'
import type { MetadataImage } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result, zeroTopicId } from '@naru/model'
import { closeConnection, defineHandler, type HandlerContext } from '@naru/network'
import { onGroup, onTopic } from '@naru/pipeline'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import type { Ports } from '../ports.ts'

type Request = RequestOf<typeof apis.offsetFetch>
type RequestedGroup = Request['groups'][number]
type RequestedTopic = NonNullable<RequestedGroup['topics']>[number]
type FetchedGroup = ResponseOf<typeof apis.offsetFetch>['groups'][number]
type FetchedTopic = FetchedGroup['topics'][number]

type FetchPorts = Pick<Ports, 'executor' | 'offsetFetcher' | 'metadata' | 'access'>

interface Call {
  readonly context: HandlerContext
  readonly requireStable: boolean
  readonly fetch: ReturnType<OffsetFetcher['forRequest']>
}

export function offsetFetch(ports: FetchPorts) {
  return defineHandler(apis.offsetFetch, async (request, context) => {
    const requested = context.apiVersion < 8 ? [onlyGroup(request)] : request.groups
    const fetch = ports.offsetFetcher.forRequest({
      mayForward: isFromConsumer(requested, context),
      onClose: context.onClose,
    })
    const call = { context, requireStable: request.requireStable, fetch }
    const groups = await ports.executor.query(requested, (group) => fetchGroup(group, call, ports))
    // The client may reach a coordinator that this broker cannot. No error makes every client both
    // look for the coordinator and repeat its request, but a closed connection does.
    if (!groups.every((group) => group !== undefined)) return closeConnection
    if (context.apiVersion >= 8) return { errorCode: kafkaErrors.NONE.code, topics: [], groups }
    const { errorCode, topics } = groups[0] as FetchedGroup
    return { errorCode, topics, groups: [] }
  })
}

function onlyGroup({ groupId, topics }: Request): RequestedGroup {
  const withIds = topics?.map((topic) => ({ ...topic, topicId: zeroTopicId })) ?? null
  return { groupId, memberId: null, memberEpoch: -1, topics: withIds }
}

/**
 * A consumer asks for given partitions of one group, and learns of a new coordinator from its
 * heartbeats and commits. Tools and the gRPC API need NOT_COORDINATOR for that.
 */
function isFromConsumer(groups: readonly RequestedGroup[], context: HandlerContext): boolean {
  return groups.length === 1 && groups[0]?.topics !== null && !context.isForwarded
}

/** Undefined if the request could not be forwarded. */
async function fetchGroup(
  { topics, ...group }: RequestedGroup,
  { context, requireStable, fetch }: Call,
  ports: FetchPorts,
): Promise<FetchedGroup | undefined> {
  const { metadata, access } = ports
  const { groupId } = group
  const groupError = (error: KafkaError) => {
    const repeated = isRepeatedPerPartition(error, context.apiVersion) ? (topics ?? []) : []
    const errorTopics = repeated.map((topic) => errorTopic(topic, error))
    return { groupId, errorCode: error.code, topics: errorTopics }
  }
  const denial = access?.check(context, onGroup('DESCRIBE', groupId))
  if (denial !== undefined) return groupError(denial)
  const named = topics?.map((topic) => ({ topic, name: authorizedName(topic, context, ports) }))
  const allowed = named?.flatMap(({ topic, name }) => (isError(name) ? [] : { ...topic, name }))
  const offsets = await fetch({ ...group, requireStable, topics: allowed ?? null })
  if (offsets === undefined) return undefined
  if (isError(offsets)) return groupError(offsets)
  const byTopic = new Map<string, Map<number, FetchedOffset>>()
  for (const offset of offsets)
    byTopic.getOrInsertComputed(offset.topic, () => new Map()).set(offset.partition, offset)
  const fetched =
    named?.map(({ topic, name }) =>
      isError(name) ? errorTopic(topic, name) : fetchedTopic({ ...topic, name }, byTopic.get(name)),
    ) ??
    allTopics(byTopic, metadata.image).filter(
      ({ name }) => access?.mayDescribe(context, name) ?? true,
    )
  return { groupId, errorCode: kafkaErrors.NONE.code, topics: fetched }
}

/**
 * Whether each requested partition carries the error of its group. Version 1 has no other field.
 *
 * Later versions have a top-level error, with which Kafka sends no partitions. But aiokafka 0.14
 * reads only the partitions, and takes a missing one to have no committed offset. If the
 * coordinator moved just after a rebalance, the consumer would skip to the end of the log.
 * Versions from 8 on have another layout, which such clients do not read.
 */
function isRepeatedPerPartition(error: KafkaError, apiVersion: number): boolean {
  return apiVersion < 2 || (apiVersion < 8 && error.retriable)
}

function authorizedName(
  topic: RequestedTopic,
  context: HandlerContext,
  { metadata, access }: FetchPorts,
): Result<string> {
  const byId = context.apiVersion >= 10
  const name = byId ? metadata.image.topicsById.get(topic.topicId)?.name : topic.name
  if (name === undefined) return kafkaErrors.UNKNOWN_TOPIC_ID
  return access?.check(context, onTopic('DESCRIBE', name)) ?? name
}

function fetchedTopic(
  { name, topicId, partitionIndexes }: RequestedTopic,
  offsets: ReadonlyMap<number, FetchedOffset> | undefined,
): FetchedTopic {
  // The coordinator may know another topic by this name than this broker did.
  const isOfOtherTopic = (offset: FetchedOffset | undefined) =>
    topicId !== zeroTopicId && offset?.topicId !== zeroTopicId && offset?.topicId !== topicId
  const partitions = partitionIndexes.map((index) => {
    const offset = offsets?.get(index)
    return fetchedPartition(index, isOfOtherTopic(offset) ? undefined : offset)
  })
  return { name, topicId, partitions }
}

function allTopics(
  offsets: ReadonlyMap<string, ReadonlyMap<number, FetchedOffset>>,
  image: MetadataImage,
): FetchedTopic[] {
  return [...offsets].map(([name, partitions]) => ({
    name,
    topicId: image.topics.get(name)?.topicId ?? zeroTopicId,
    partitions: [...partitions].map(([index, offset]) => fetchedPartition(index, offset)),
  }))
}

function errorTopic({ name, topicId, partitionIndexes }: RequestedTopic, { code }: KafkaError) {
  const partitions = partitionIndexes.map((index) => {
    return { ...fetchedPartition(index, undefined), errorCode: code }
  })
  return { name, topicId, partitions }
}

function fetchedPartition(partitionIndex: number, fetched: FetchedOffset | undefined) {
  const error = fetched?.isUnstable ? kafkaErrors.UNSTABLE_OFFSET_COMMIT : kafkaErrors.NONE
  return {
    partitionIndex,
    committedOffset: fetched?.offset ?? -1n,
    committedLeaderEpoch: fetched?.leaderEpoch ?? -1,
    metadata: fetched?.metadata ?? '',
    errorCode: error.code,
  }
}
