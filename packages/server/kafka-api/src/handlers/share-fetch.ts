/** ShareFetch and ShareAcknowledge (KIP-932). */
import { BufferPool } from '@naru/base'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { defineHandler, type HandlerContext } from '@naru/network'
import { onGroup, onTopic } from '@naru/pipeline'
import { apis, type RequestOf } from '@naru/protocol'
import { FetchMemory } from '@naru/replicas'
import type { ShareAcknowledgeRequest, SharePartitionResult, ShareResponse } from '@naru/shares'
import { brokerAddresses } from '../brokers.ts'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'

type FetchRequest = RequestOf<typeof apis.shareFetch>
type AcknowledgePorts = Pick<Ports, 'sharePartitions' | 'metadata' | 'access'>
type FetchPorts = AcknowledgePorts & Pick<Ports, 'memory' | 'limits' | 'fetchAllowance'>

const acquireModes = { batchOptimized: 0, recordLimit: 1 }
/** The length of a UUID as text, and Kafka's limit. */
const maxMemberIdLength = 36
/** Capacity of the pool of record buffers for responses. */
const bufferPoolBytes = 16 << 20
const noRecords = Buffer.alloc(0)

export function shareFetch(ports: FetchPorts) {
  const bufferPool = new BufferPool(bufferPoolBytes)
  const fetch = async (request: FetchRequest, context: HandlerContext) => {
    const common = parseRequest(ports, request, context)
    if (isError(common)) return common
    const invalid = validateFetch(request)
    if (invalid !== undefined) return invalid
    const allowance = ports.fetchAllowance?.(context) ?? Number.POSITIVE_INFINITY
    const memory = new FetchMemory(ports.memory, bufferPool, context)
    const limits = {
      maxWaitMs: request.maxWaitMs,
      minBytes: request.minBytes,
      maxBytes: Math.min(request.maxBytes, ports.limits.maxFetchBytes, allowance),
      maxRecords: request.maxRecords,
      isRecordLimit: request.shareAcquireMode === acquireModes.recordLimit,
      isPrefetch: request.worker?.isPrefetch ?? false,
      memory,
    }
    const response = await ports.sharePartitions
      .fetch({
        ...common,
        keepsLocks: request.worker !== undefined,
        forgotten: request.forgottenTopicsData.flatMap(({ topicId, partitions }) =>
          partitions.map((partition) => ({ topicId, partition })),
        ),
        limits: request.maxRecords > 0 && allowance > 0 ? limits : undefined,
        wait: waitOf(request, context),
        onClose: context.onClose,
        onDisconnect: context.onDisconnect,
      })
      .finally(() => context.attachToResponse(memory.finish(), () => memory.release()))
    // A long poll may have outlasted the caller's permission.
    return ports.access?.check(context, onGroup('READ', common.groupId)) ?? response
  }
  return defineHandler(apis.shareFetch, async (request, context) =>
    toResponse(ports, context, await fetch(request, context), (result) => {
      const acknowledged = errorFields(result.acknowledgeError)
      return {
        ...errorFields(result.fetchError),
        acknowledgeErrorCode: acknowledged.errorCode,
        acknowledgeErrorMessage: acknowledged.errorMessage,
        records: result.records ?? noRecords,
        acquiredRecords: [...(result.acquired ?? [])],
        inheritedRecords: result.inherited && [...result.inherited],
      }
    }),
  )
}

export function shareAcknowledge(ports: AcknowledgePorts) {
  return defineHandler(apis.shareAcknowledge, async (request, context) => {
    const parsed = parseRequest(ports, request, context)
    const response = isError(parsed) ? parsed : await ports.sharePartitions.acknowledge(parsed)
    return toResponse(ports, context, response, (result) => errorFields(result.acknowledgeError))
  })
}

function parseRequest(
  { access }: AcknowledgePorts,
  request: RequestOf<typeof apis.shareAcknowledge>,
  context: HandlerContext,
): Result<ShareAcknowledgeRequest> {
  const { groupId, memberId } = request
  if (!groupId) return kafkaErrors.INVALID_REQUEST.withMessage('The group id must not be empty')
  const onOwnGroup = onGroup('READ', groupId)
  const denial = access?.check(context, onOwnGroup)
  if (denial !== undefined) return denial
  if (!memberId || memberId.length > maxMemberIdLength) {
    const message = `The member id must have 1 to ${maxMemberIdLength} characters, got ${memberId?.length ?? 0}`
    return kafkaErrors.INVALID_REQUEST.withMessage(message)
  }
  return {
    groupId,
    memberId,
    principal: context.principal,
    sessionEpoch: request.shareSessionEpoch,
    isRenewAck: request.isRenewAck,
    partitions: request.topics.flatMap(({ topicId, partitions }) =>
      partitions.map(({ partitionIndex: partition, acknowledgementBatches: acknowledgements }) => ({
        topicId,
        partition,
        acknowledgements,
      })),
    ),
    authorize: (topic) =>
      access?.check(context, onOwnGroup) ?? access?.check(context, onTopic('READ', topic)),
  }
}

function waitOf({ worker, maxRecords, maxWaitMs }: FetchRequest, context: HandlerContext) {
  if (worker === undefined || maxRecords !== 0) return undefined
  const onInterrupt = (callback: () => void) => {
    context.onClose(callback)
    context.onNextRequest(callback)
  }
  return { maxWaitMs, onInterrupt }
}

function validateFetch(request: FetchRequest): KafkaError | undefined {
  const { shareAcquireMode: mode } = request
  if (mode !== acquireModes.batchOptimized && mode !== acquireModes.recordLimit)
    return kafkaErrors.INVALID_REQUEST.withMessage(`The acquire mode must be 0 or 1, got ${mode}`)
  // A renewal must not wait behind a long poll (KIP-1222).
  const limits = ['maxWaitMs', 'minBytes', 'maxBytes', 'maxRecords'] as const
  const name = request.isRenewAck && limits.find((limit) => request[limit] !== 0)
  if (!name) return undefined
  const message = `${name} must be 0 in a request that renews locks, got ${request[name]}`
  return kafkaErrors.INVALID_REQUEST.withMessage(message)
}

function toResponse<Fields>(
  { metadata: { image } }: AcknowledgePorts,
  { listener }: HandlerContext,
  response: Result<ShareResponse>,
  fieldsOf: (result: SharePartitionResult) => Fields,
) {
  if (isError(response)) {
    const empty = { acquisitionLockTimeoutMs: 0, responses: [], nodeEndpoints: [] }
    return { ...errorFields(response), ...empty }
  }
  const leaderIds = new Set<number>()
  // Lets the client go to the new leader without a Metadata request (KIP-951).
  const leaderOf = ({ topicId, partition, fetchError, acknowledgeError }: SharePartitionResult) => {
    if (!isNotLeader(fetchError) && !isNotLeader(acknowledgeError))
      return { leaderId: 0, leaderEpoch: 0 }
    const state = image.topicsById.get(topicId)?.partitions[partition]
    if (state === undefined || state.leader < 0) return { leaderId: -1, leaderEpoch: -1 }
    leaderIds.add(state.leader)
    return { leaderId: state.leader, leaderEpoch: state.leaderEpoch }
  }
  const byTopic = Map.groupBy(response.partitions, ({ topicId }) => topicId)
  const responses = [...byTopic].map(([topicId, results]) => ({
    topicId,
    partitions: results.map((result) => ({
      partitionIndex: result.partition,
      currentLeader: leaderOf(result),
      ...fieldsOf(result),
    })),
  }))
  const brokers = leaderIds.size === 0 ? [] : brokerAddresses(image, listener)
  return {
    ...errorFields(undefined),
    acquisitionLockTimeoutMs: response.lockDurationMs,
    responses,
    hasRecords: response.hasRecords,
    nodeEndpoints: brokers.filter(({ nodeId }) => leaderIds.has(nodeId)),
  }
}

function isNotLeader(error: KafkaError | undefined): boolean {
  return isError(error, kafkaErrors.NOT_LEADER_OR_FOLLOWER)
}
