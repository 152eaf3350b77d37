import { BufferPool } from '@naru/base'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler, type HandlerContext, type ResponseBody } from '@naru/network'
import { onTopic } from '@naru/pipeline'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import {
  type FetchedPartition,
  FetchMemory,
  type FetchPartition,
  type FollowerReads,
  fetchError,
  fetch as read,
  type SessionPartition,
  type SessionPlan,
} from '@naru/replicas'
import type { Ports } from '../ports.ts'

type Request = RequestOf<typeof apis.fetch>
type Response = ResponseBody<ResponseOf<typeof apis.fetch>>
type Topic = Response['responses'][number]

type FetchPorts = Pick<
  Ports,
  | 'partitions'
  | 'fetchSessions'
  | 'clock'
  | 'metadata'
  | 'limits'
  | 'replicaSelector'
  | 'memory'
  | 'access'
  | 'fetchAllowance'
>

/** From this version, clients send their rack and can be redirected to a follower (KIP-392). */
const followerReadsVersion = 11
/** Capacity of the pool of record buffers for responses. */
const bufferPoolBytes = 16 << 20

export function fetch(ports: FetchPorts) {
  const bufferPool = new BufferPool(bufferPoolBytes)
  return defineHandler(apis.fetch, async (request, context) => {
    const { apiVersion, onClose } = context
    const plan = ports.fetchSessions.plan(sessionRequest(request, context))
    const allowance = ports.fetchAllowance?.(context) ?? Number.POSITIVE_INFINITY
    if (plan.error !== kafkaErrors.NONE || allowance === 0) return toResponse(plan, [])
    const isReadCommitted = request.isolationLevel === 1
    const followers = followerReads(ports, request, context)
    const memory = new FetchMemory(ports.memory, bufferPool, context)
    const results = await read(ports, {
      partitions: plan.partitions.map((partition) =>
        resolvePartition(ports, partition, { context, followers }),
      ),
      maxWaitMs: Math.max(0, request.maxWaitMs),
      minBytes: request.minBytes,
      maxBytes: Math.min(request.maxBytes, ports.limits.maxFetchBytes, allowance),
      isReadCommitted,
      followers,
      onClose,
      memory,
    }).finally(() => context.attachToResponse(memory.finish(), () => memory.release()))
    // A long poll may have outlasted the caller's permission.
    const allowed = results.map((result, index) => {
      const partition = plan.partitions[index] as SessionPartition
      const denial = result.records.length > 0 ? checkAccess(ports, partition, context) : undefined
      return denial === undefined ? result : fetchError(denial)
    })
    return toResponse(plan, groupByTopic(plan, allowed, { isReadCommitted, apiVersion }))
  })
}

function sessionRequest(request: Request, { apiVersion, principal }: HandlerContext) {
  const partitions: SessionPartition[] = []
  for (const { topic, topicId, partitions: requested } of request.topics) {
    for (const { partition, partitionMaxBytes: maxBytes, ...rest } of requested) {
      const { fetchOffset, currentLeaderEpoch, lastFetchedEpoch } = rest
      const position = { fetchOffset, currentLeaderEpoch, lastFetchedEpoch }
      partitions.push({ topic, topicId, partition, maxBytes, ...position })
    }
  }
  const forgotten = request.forgottenTopicsData.flatMap(({ topic, topicId, partitions: numbers }) =>
    numbers.map((partition) => ({ topic, topicId, partition })),
  )
  const { sessionId, sessionEpoch } = request
  return {
    principal,
    sessionId,
    sessionEpoch,
    usesTopicIds: apiVersion >= 13,
    partitions,
    forgotten,
  }
}

/** Undefined for older clients and replicas, which read from leaders only. */
function followerReads(
  { replicaSelector }: Pick<Ports, 'replicaSelector'>,
  { rackId: rack, replicaId, replicaState }: Request,
  { apiVersion, listener }: HandlerContext,
): FollowerReads | undefined {
  const isConsumer = (replicaState?.replicaId ?? replicaId) < 0
  if (apiVersion < followerReadsVersion || !isConsumer) return undefined
  return {
    selectReadReplica: (leader, fetchOffset) =>
      replicaSelector(leader, { rack, listener, fetchOffset }),
  }
}

function topicNameOf({ partitions }: FetchPorts, partition: SessionPartition, apiVersion: number) {
  return apiVersion >= 13 ? partitions.topicName(partition.topicId) : partition.topic
}

/** Covers the cached partitions of a session too, so that a revocation applies to it. */
function checkAccess(ports: FetchPorts, partition: SessionPartition, context: HandlerContext) {
  const name = ports.access && topicNameOf(ports, partition, context.apiVersion)
  return name === undefined ? undefined : ports.access?.check(context, onTopic('READ', name))
}

function resolvePartition(
  ports: FetchPorts,
  partition: SessionPartition,
  { context, followers }: { context: HandlerContext; followers: FollowerReads | undefined },
): FetchPartition {
  const denial = checkAccess(ports, partition, context)
  if (denial !== undefined) return { ...partition, replica: undefined, missing: denial }
  const { partitions } = ports
  const number = partition.partition
  const name = topicNameOf(ports, partition, context.apiVersion)
  const replica =
    name === undefined
      ? kafkaErrors.UNKNOWN_TOPIC_ID
      : followers === undefined
        ? partitions.getLeader(name, number)
        : partitions.getReplica(name, number)
  if (!isError(replica)) return { ...partition, replica }
  return { ...partition, replica: undefined, missing: replica }
}

/**
 * Groups results by topic in request order. Incremental fetches omit unchanged partitions
 * (KIP-227).
 */
function groupByTopic(
  plan: SessionPlan,
  results: readonly FetchedPartition[],
  { isReadCommitted, apiVersion }: { isReadCommitted: boolean; apiVersion: number },
): Topic[] {
  const topics: Topic[] = []
  for (const [index, partition] of plan.partitions.entries()) {
    const result = results[index] as FetchedPartition
    const hasFailed = result.error !== kafkaErrors.NONE
    const { highWatermark, lastStableOffset, logStartOffset } = result
    const offsets = { highWatermark, lastStableOffset, logStartOffset }
    const mustRespond = plan.mustRespond?.(partition, {
      offsets,
      hasRecords: result.records.length > 0,
      isForced:
        hasFailed || result.divergingEpoch !== null || result.preferredReplica !== undefined,
    })
    if (mustRespond === false) continue
    let topic = topics.at(-1)
    if (topic?.topic !== partition.topic || topic.topicId !== partition.topicId) {
      topic = { topic: partition.topic, topicId: partition.topicId, partitions: [] }
      topics.push(topic)
    }
    topic.partitions.push({
      partitionIndex: partition.partition,
      errorCode: errorFor(result.error, apiVersion).code,
      ...offsets,
      divergingEpoch: result.divergingEpoch,
      currentLeader: null,
      snapshotId: null,
      abortedTransactions: hasAbortedList(result, isReadCommitted)
        ? [...(result.abortedTransactions ?? [])]
        : null,
      preferredReadReplica: result.preferredReplica ?? -1,
      records: result.records,
    })
  }
  return topics
}

/** Aborted transactions are null where they were not looked up. */
function hasAbortedList(
  { error, preferredReplica }: FetchedPartition,
  isReadCommitted: boolean,
): boolean {
  if (preferredReplica !== undefined) return false
  if (error === kafkaErrors.NONE) return isReadCommitted
  return (
    isError(error, kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION) ||
    isError(error, kafkaErrors.UNKNOWN_TOPIC_ID)
  )
}

/**
 * Older clients treat KAFKA_STORAGE_ERROR as fatal; NOT_LEADER_OR_FOLLOWER makes them refresh
 * metadata.
 */
function errorFor(error: KafkaError, apiVersion: number): KafkaError {
  const isStorage = isError(error, kafkaErrors.KAFKA_STORAGE_ERROR)
  return isStorage && apiVersion <= 5 ? kafkaErrors.NOT_LEADER_OR_FOLLOWER : error
}

function toResponse(plan: SessionPlan, responses: Topic[]): Response {
  return {
    errorCode: plan.error.code,
    sessionId: plan.sessionId,
    responses,
    nodeEndpoints: [],
  }
}
