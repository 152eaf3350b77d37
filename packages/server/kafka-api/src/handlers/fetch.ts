import { BufferPool } from '@naru/base'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler, type HandlerContext, type ResponseBody } from '@naru/network'
import { onTopic } from '@naru/pipeline'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import {
  type FetchConditions,
  type FetchedPartition,
  FetchMemory,
  type FetchPartition,
  type FollowerReads,
  fetchError,
  isCaughtUp,
  type RemoteClient,
  type ReplicaWatch,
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
  | 'fetchSlicers'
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

interface Poll {
  readonly request: Request
  readonly context: HandlerContext
  readonly plan: SessionPlan
  readonly maxWaitMs: number
  /** The lowest of the request's, the broker's and the quota's limits. */
  readonly maxBytes: number
}

export function fetch(ports: FetchPorts) {
  const fetcher = new Fetcher(ports)
  return defineHandler(apis.fetch, (request, context) => fetcher.handle(request, context))
}

class Fetcher {
  readonly #ports: FetchPorts
  readonly #bufferPool = new BufferPool(bufferPoolBytes)

  constructor(ports: FetchPorts) {
    this.#ports = ports
  }

  handle(request: Request, context: HandlerContext): Response | Promise<Response> {
    const { fetchSessions, fetchAllowance, limits } = this.#ports
    const plan = fetchSessions.plan(sessionRequest(request, context))
    const allowance = fetchAllowance?.(context) ?? Number.POSITIVE_INFINITY
    if (plan.error !== kafkaErrors.NONE || allowance === 0) return toResponse(plan, [])
    const maxBytes = Math.min(request.maxBytes, limits.maxFetchBytes, allowance)
    const poll = { request, context, plan, maxWaitMs: Math.max(0, request.maxWaitMs), maxBytes }
    const watch = plan.idle?.watchIfIdle(this.#conditionsOf(request))
    return watch === undefined ? this.#read(poll) : this.#awaitChange(poll, watch)
  }

  /** Serves an idle session, at a cost that does not depend on its partitions. */
  async #awaitChange(poll: Poll, watch: ReplicaWatch): Promise<Response> {
    const { clock, fetchSlicers } = this.#ports
    const { request, plan, maxWaitMs } = poll
    if (Math.min(maxWaitMs, request.minBytes, poll.maxBytes) <= 0) return toResponse(plan, [])
    const deadlineMs = clock.monotonic() + maxWaitMs
    poll.context.onClose(watch.end)
    await watch.wait(clock, maxWaitMs)
    const slicer = fetchSlicers.after(watch)
    if (slicer.shouldYield()) await slicer.yield()
    if (plan.idle?.watchIfIdle(this.#conditionsOf(request))) return toResponse(plan, [])
    // A wait of 0 would stand for a client that reads only once.
    return this.#read({ ...poll, maxWaitMs: Math.max(1, deadlineMs - clock.monotonic()) })
  }

  async #read({ request, context, plan, maxWaitMs, maxBytes }: Poll): Promise<Response> {
    const ports = this.#ports
    const { apiVersion, onClose } = context
    const isReadCommitted = request.isolationLevel === 1
    const followers = followerReads(ports, request, context)
    const partitions = plan.partitions.map((partition) =>
      resolvePartition(ports, partition, { context, followers }),
    )
    const memory = new FetchMemory(ports.memory, this.#bufferPool, context)
    const { minBytes } = request
    const query = {
      partitions,
      maxWaitMs,
      minBytes,
      maxBytes,
      isReadCommitted,
      followers,
      onClose,
      memory,
      client: remoteClientOf(context),
    }
    const reportIdle = plan.idle?.observe(partitions, this.#conditionsOf(request))
    try {
      const results = await read(ports, query)
      // A long poll may have outlasted the caller's permission.
      const allowed = results.map((result, index) => {
        const partition = plan.partitions[index] as SessionPartition
        const denial =
          result.records.length > 0 ? checkAccess(ports, partition, context) : undefined
        return denial === undefined ? result : fetchError(denial)
      })
      const topics = groupByTopic(plan, allowed, { isReadCommitted, apiVersion })
      reportIdle?.(topics.length === 0 && isCaughtUp(query, results))
      return toResponse(plan, topics)
    } finally {
      context.attachToResponse(memory.finish(), () => memory.release())
    }
  }

  #conditionsOf({ isolationLevel, rackId }: Request): FetchConditions {
    const { clock, metadata } = this.#ports
    return {
      nowMs: clock.monotonic(),
      metadataIndex: metadata.lastIndex,
      isReadCommitted: isolationLevel === 1,
      rack: rackId,
    }
  }
}

/** The forwarded fetches of one client may arrive on several connections, which others use too. */
function remoteClientOf(context: HandlerContext): RemoteClient {
  const { principal, isForwarded, clientId, connection, onDisconnect } = context
  return isForwarded ? { principal, id: clientId } : { principal, id: connection, onDisconnect }
}

function sessionRequest(request: Request, { apiVersion, principal }: HandlerContext) {
  const partitions: SessionPartition[] = []
  for (const { topic, topicId, partitions: requested } of request.topics) {
    for (const entry of requested) {
      partitions.push({
        topic,
        topicId,
        partition: entry.partition,
        maxBytes: entry.partitionMaxBytes,
        fetchOffset: entry.fetchOffset,
        currentLeaderEpoch: entry.currentLeaderEpoch,
        lastFetchedEpoch: entry.lastFetchedEpoch,
      })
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
  const { fetchOffset, currentLeaderEpoch, lastFetchedEpoch, maxBytes } = partition
  const found =
    checkAccess(ports, partition, context) ?? findReplica(ports, partition, { context, followers })
  const replica = isError(found) ? undefined : found
  const missing = isError(found) ? found : undefined
  return { fetchOffset, currentLeaderEpoch, lastFetchedEpoch, maxBytes, replica, missing }
}

function findReplica(
  ports: FetchPorts,
  partition: SessionPartition,
  { context, followers }: { context: HandlerContext; followers: FollowerReads | undefined },
) {
  const name = topicNameOf(ports, partition, context.apiVersion)
  if (name === undefined) return kafkaErrors.UNKNOWN_TOPIC_ID
  return followers === undefined
    ? ports.partitions.getLeader(name, partition.partition)
    : ports.partitions.getReplica(name, partition.partition)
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
      highWatermark,
      lastStableOffset,
      logStartOffset,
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
