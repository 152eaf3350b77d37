/** Consumers that take part in a group's protocol, but read nothing. */
import { setTimeout as sleep } from 'node:timers/promises'
import { checkErrorCode } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { apis, consumerAssignment, consumerSubscription, type RequestOf } from '@naru/protocol'
import { call, type RequestConnection } from './request-connection.ts'
import { partitionsPerTopic } from './sizes.ts'

export interface Member {
  readonly groupId: string
  readonly topics: readonly string[]
  /** Aborts when the member should leave. */
  readonly leaving: AbortSignal
  /** The epoch or generation, and the partitions. Undefined while the assignment is changing. */
  settled: { readonly epoch: number; readonly partitions: readonly string[] } | undefined
}

/** Joins, and takes part until the member has left. Rejects after any error response. */
export type GroupProtocol = (connection: RequestConnection, member: Member) => Promise<void>

/** The defaults of the Java consumer. */
const rebalanceTimeoutMs = 300_000
const sessionTimeoutMs = 45_000
const classicHeartbeatIntervalMs = 3_000
const leaveEpoch = -1

/** KIP-848. As in the Java consumer, a new assignment is acknowledged at once. */
export const consumerProtocol: GroupProtocol = async (connection, member) => {
  const { groupId, leaving } = member
  const topics = [...member.topics]
  const unchanged = {
    groupId,
    memberId: crypto.randomUUID(),
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: -1,
    subscribedTopicNames: null,
    subscribedTopicRegex: null,
    serverAssignor: null,
    topicPartitions: null,
  }
  const heartbeat = async (fields: Partial<HeartbeatRequest> & { memberEpoch: number }) => {
    const request = call(apis.consumerGroupHeartbeat, 1, { ...unchanged, ...fields })
    const response = await connection.send(request)
    checkErrorCode(response.errorCode, `stay in group ${groupId}`, {
      message: response.errorMessage,
    })
    return response
  }
  const subscription = { rebalanceTimeoutMs, subscribedTopicNames: topics, topicPartitions: [] }
  let response = await heartbeat({ memberEpoch: 0, ...subscription })
  let partitions: readonly string[] = []
  while (!leaving.aborted) {
    const { memberEpoch, assignment, heartbeatIntervalMs } = response
    if (assignment === null) {
      member.settled = { epoch: memberEpoch, partitions }
      if (await waitUnlessLeaving(heartbeatIntervalMs, member)) break
    } else {
      member.settled = undefined
      partitions = assignment.topicPartitions.flatMap((topic) =>
        topic.partitions.map((partition) => `${topic.topicId}:${partition}`),
      )
    }
    response = await heartbeat({ memberEpoch, ...assignment })
  }
  await heartbeat({ memberEpoch: leaveEpoch })
}

type HeartbeatRequest = RequestOf<typeof apis.consumerGroupHeartbeat>

/** Eager rebalances with round-robin assignment. All members must have the same topics. */
export const classicProtocol: GroupProtocol = async (connection, member) => {
  const { groupId, leaving } = member
  const topics = [...member.topics]
  const subscription = {
    topics,
    userData: null,
    ownedPartitions: [],
    generationId: -1,
    rackId: null,
  }
  const join = {
    groupId,
    groupInstanceId: null,
    sessionTimeoutMs,
    rebalanceTimeoutMs,
    protocolType: 'consumer',
    protocols: [{ name: 'roundrobin', metadata: consumerSubscription.encode(0, subscription) }],
    reason: null,
  }
  const isRebalancing = ({ errorCode }: { errorCode: number }) => {
    if (errorCode === kafkaErrors.REBALANCE_IN_PROGRESS.code) return true
    checkErrorCode(errorCode, `stay in group ${groupId}`)
    return false
  }
  let memberId = ''
  while (!leaving.aborted) {
    member.settled = undefined
    // Version 3 is the last that admits a new member in one request.
    const joined = await connection.send(call(apis.joinGroup, 3, { ...join, memberId }))
    if (isRebalancing(joined)) continue
    memberId = joined.memberId
    const identity = { groupId, memberId, generationId: joined.generationId, groupInstanceId: null }
    const assignments = assignRoundRobin(joined.members, topics)
    const sync = call(apis.syncGroup, 3, {
      ...identity,
      protocolType: null,
      protocolName: null,
      assignments,
    })
    const synced = await connection.send({
      request: sync.request,
      decode: (frame) => sync.decode(Buffer.from(frame)),
    })
    if (isRebalancing(synced)) continue
    member.settled = { epoch: joined.generationId, partitions: partitionsIn(synced.assignment) }
    const heartbeat = call(apis.heartbeat, 3, identity)
    while (!(await waitUnlessLeaving(classicHeartbeatIntervalMs, member))) {
      if (isRebalancing(await connection.send(heartbeat))) break
    }
  }
  await connection.send(call(apis.leaveGroup, 2, { groupId, memberId, members: [] }))
}

/** `members` is empty except for the leader. */
function assignRoundRobin(members: readonly { memberId: string }[], topics: readonly string[]) {
  return members.map(({ memberId }, first) => {
    const assignedPartitions = []
    for (let index = first; index < topics.length * partitionsPerTopic; index += members.length) {
      const topic = topics[Math.floor(index / partitionsPerTopic)] as string
      assignedPartitions.push({ topic, partitions: [index % partitionsPerTopic] })
    }
    return {
      memberId,
      assignment: consumerAssignment.encode(0, { assignedPartitions, userData: null }),
    }
  })
}

function partitionsIn(assignment: Buffer): string[] {
  const { assignedPartitions } = consumerAssignment.decode(assignment)
  return assignedPartitions.flatMap(({ topic, partitions }) =>
    partitions.map((partition) => `${topic}:${partition}`),
  )
}

/** Resolves with true, and early, if the member should leave. */
function waitUnlessLeaving(delayMs: number, { leaving }: Member): Promise<boolean> {
  return sleep(delayMs, false, { signal: leaving }).catch(() => true)
}
