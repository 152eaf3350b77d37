/** Group membership under the classic protocol: JoinGroup, client-side assignment, SyncGroup. */
import { sleep } from '@naru/base'
import { isError, type KafkaError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { apis, consumerAssignment, consumerSubscription, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { checkErrorCode } from '../errors.ts'
import { byTopic, flattenPartitions, type TopicPartition } from '../partition-views.ts'
import { type AssignorName, assignors, type Subscriber } from './assignors.ts'
import type { MemberIdentity } from './committed-offsets.ts'
import type { CoordinatorClient } from './coordinator-client.ts'
import { type AssignmentHandler, difference, type Membership } from './membership.ts'
import { PartitionCounts } from './partition-counts.ts'

export interface ClassicMemberOptions {
  readonly groupId: string
  readonly topics: readonly string[]
  readonly instanceId: string | null
  readonly strategies: readonly AssignorName[]
  readonly heartbeatIntervalMs: number
  readonly sessionTimeoutMs: number
  /** How long the coordinator waits for this member to rejoin. */
  readonly rebalanceTimeoutMs: number
}

const protocolType = 'consumer'
const consumerProtocolVersion = 3
const { UNKNOWN_MEMBER_ID, ILLEGAL_GENERATION, MEMBER_ID_REQUIRED } = kafkaErrors
const { REBALANCE_IN_PROGRESS } = kafkaErrors

type JoinGroupResponse = ResponseOf<typeof apis.joinGroup>

/** The reason why a generation ends for this member. */
type RejoinReason = 'rebalance' | 'stalled' | KafkaError

export class ClassicMember implements Membership {
  readonly #cluster: Cluster
  readonly #options: ClassicMemberOptions
  readonly #coordinator: CoordinatorClient
  readonly #handler: AssignmentHandler
  readonly #stopped = Promise.withResolvers<undefined>()
  #isStopped = false
  #memberId = ''
  #generationId = -1
  /** The metadata on which this member based its assignment. Undefined unless it is the leader. */
  #topics: PartitionCounts | undefined

  constructor(
    cluster: Cluster,
    options: ClassicMemberOptions,
    { coordinator, handler }: { coordinator: CoordinatorClient; handler: AssignmentHandler },
  ) {
    this.#cluster = cluster
    this.#options = options
    this.#coordinator = coordinator
    this.#handler = handler
  }

  get identity(): MemberIdentity {
    const { instanceId } = this.#options
    return { memberId: this.#memberId, generationId: this.#generationId, instanceId }
  }

  async run(): Promise<void> {
    while (!this.#isStopped) {
      if (this.#handler.isStalled) await this.#leaveWhileStalled()
      const assigned = await Promise.race([this.#joinAndSync(), this.#stopped.promise])
      if (assigned !== undefined) await this.#runGeneration(assigned)
    }
    await this.#handler.revoke(this.#handler.partitions)
    await this.#leave()
  }

  stop(): void {
    this.#isStopped = true
    this.#stopped.resolve(undefined)
  }

  /** Consumes the assignment until the next rebalance, heartbeating until ready to rejoin. */
  async #runGeneration(assigned: readonly TopicPartition[]): Promise<void> {
    const heartbeats = new AbortController()
    const rejoin = Promise.withResolvers<RejoinReason>()
    rejoin.promise.catch(() => {})
    this.#heartbeat(heartbeats.signal, rejoin.resolve).catch(rejoin.reject)
    try {
      const revoked = difference(this.#handler.partitions, assigned)
      await this.#handler.revoke(revoked)
      await this.#handler.add(difference(assigned, this.#handler.partitions))
      // Rejoin so that the revoked partitions can be assigned to other members (KIP-429).
      if (revoked.length > 0) rejoin.resolve('rebalance')
      await this.#prepareRejoin(await Promise.race([rejoin.promise, this.#stopped.promise]))
    } finally {
      heartbeats.abort()
    }
  }

  async #prepareRejoin(reason: RejoinReason | undefined): Promise<void> {
    if (reason === 'rebalance') {
      if (!this.#isCooperative) await this.#handler.revoke(this.#handler.partitions)
    } else if (reason !== undefined && reason !== 'stalled') await this.#resetIfFenced(reason)
  }

  /** Leaves the group until the slow record is processed. */
  async #leaveWhileStalled(): Promise<void> {
    await this.#handler.lose()
    await this.#leave()
    await Promise.race([this.#handler.idle(), this.#stopped.promise])
  }

  /** The group may select any listed strategy, so one eager strategy forces eager revocation. */
  get #isCooperative(): boolean {
    return this.#options.strategies.every((name) => name === 'cooperative-sticky')
  }

  /** Returns the assignment, or undefined if the member must rejoin. */
  async #joinAndSync(): Promise<TopicPartition[] | undefined> {
    try {
      const joined = await this.#join()
      return joined && (await this.#sync(joined))
    } catch (error) {
      if (!this.#isStopped) await this.#coordinator.backOff(error)
      return undefined
    }
  }

  async #join(): Promise<JoinGroupResponse | undefined> {
    const { groupId, sessionTimeoutMs, rebalanceTimeoutMs, instanceId, strategies } = this.#options
    const subscription = {
      topics: [...this.#options.topics],
      userData: null,
      ownedPartitions: byTopic(this.#handler.partitions).map(([topic, owned]) => {
        return { topic, partitions: owned.map(({ partition }) => partition) }
      }),
      generationId: this.#generationId,
      rackId: null,
    }
    const metadata = consumerSubscription.encode(consumerProtocolVersion, subscription)
    const request = {
      groupId,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      protocolType,
      reason: null,
      memberId: this.#memberId,
      groupInstanceId: instanceId,
      protocols: strategies.map((name) => ({ name, metadata })),
    }
    const joined = await this.#coordinator.requestBlocking(
      apis.joinGroup,
      request,
      rebalanceTimeoutMs,
    )
    const error = kafkaErrorByCode(joined.errorCode)
    if (isError(error, MEMBER_ID_REQUIRED)) this.#memberId = joined.memberId
    if (isError(error, MEMBER_ID_REQUIRED) || (await this.#resetIfFenced(error))) return undefined
    checkErrorCode(joined.errorCode, `join group ${groupId}`)
    this.#memberId = joined.memberId
    this.#generationId = joined.generationId
    return joined
  }

  async #sync(joined: JoinGroupResponse): Promise<TopicPartition[] | undefined> {
    const { groupId, instanceId: groupInstanceId, rebalanceTimeoutMs } = this.#options
    const { protocolName, generationId, memberId } = joined
    const isLeader = joined.leader === memberId
    const request = {
      groupId,
      generationId,
      memberId,
      groupInstanceId,
      protocolType,
      protocolName,
      assignments: isLeader ? await this.#performAssignment(joined) : [],
    }
    if (!isLeader) this.#topics = undefined
    const response = await this.#coordinator.requestBlocking(
      apis.syncGroup,
      request,
      rebalanceTimeoutMs,
    )
    const error = kafkaErrorByCode(response.errorCode)
    if (isError(error, REBALANCE_IN_PROGRESS) || (await this.#resetIfFenced(error)))
      return undefined
    checkErrorCode(response.errorCode, `sync group ${groupId}`)
    this.#coordinator.resetBackoff()
    if (response.assignment.length === 0) return []
    return flattenPartitions(consumerAssignment.decode(response.assignment).assignedPartitions)
  }

  async #performAssignment({ members, protocolName, skipAssignment }: JoinGroupResponse) {
    const subscribers = members.map(({ memberId, groupInstanceId, metadata }): Subscriber => {
      // A member with a malformed subscription gets nothing, and the others carry on.
      const {
        topics = [],
        ownedPartitions = [],
        generationId = -1,
      } = consumerSubscription.tryDecode(metadata) ?? {}
      const owned = flattenPartitions(ownedPartitions)
      return { memberId, instanceId: groupInstanceId, topics, owned, generationId }
    })
    const names = new Set(subscribers.flatMap(({ topics }) => topics))
    this.#topics = await PartitionCounts.read(this.#cluster, [...names])
    // A rejoining static leader keeps the existing assignment (KIP-814).
    if (skipAssignment) return []
    const assign = assignors[protocolName as AssignorName]
    return [...assign(subscribers, this.#topics.counts)].map(([memberId, assigned]) => {
      const assignedPartitions = byTopic(assigned).map(([topic, entries]) => {
        return { topic, partitions: entries.map(({ partition }) => partition) }
      })
      const assignment = { assignedPartitions, userData: null }
      return {
        memberId,
        assignment: consumerAssignment.encode(consumerProtocolVersion, assignment),
      }
    })
  }

  /** If `error` means that the member was fenced, resets its generation and returns true. */
  async #resetIfFenced(error: KafkaError): Promise<boolean> {
    if (!isError(error, UNKNOWN_MEMBER_ID) && !isError(error, ILLEGAL_GENERATION)) return false
    if (isError(error, UNKNOWN_MEMBER_ID)) this.#memberId = ''
    this.#generationId = -1
    await this.#handler.lose()
    return true
  }

  /** Sends heartbeats, and calls `requestRejoin` when the generation ends. */
  async #heartbeat(
    signal: AbortSignal,
    requestRejoin: (reason: RejoinReason) => void,
  ): Promise<void> {
    const { groupId, instanceId: groupInstanceId, heartbeatIntervalMs } = this.#options
    while (!signal.aborted) {
      await sleep(this.#cluster.clock, heartbeatIntervalMs, signal)
      if (signal.aborted) return
      if (this.#handler.isStalled) return requestRejoin('stalled')
      try {
        const connection = await this.#coordinator.connection()
        const { memberId, generationId } = this.identity
        const request = { groupId, groupInstanceId, memberId, generationId }
        const { errorCode } = await connection.request(apis.heartbeat, request)
        const error = kafkaErrorByCode(errorCode)
        if (isError(error, UNKNOWN_MEMBER_ID) || isError(error, ILLEGAL_GENERATION))
          return requestRejoin(error)
        if (isError(error, REBALANCE_IN_PROGRESS)) requestRejoin('rebalance')
        else
          checkErrorCode(errorCode, `heartbeat to group ${groupId}`, {
            address: connection.address,
          })
        this.#coordinator.resetBackoff()
        if (await this.#topics?.haveChanged()) requestRejoin('rebalance')
      } catch (error) {
        if (!signal.aborted) await this.#coordinator.backOff(error)
      }
    }
  }

  /** Static members send no LeaveGroup; they keep their assignment until the session expires. */
  async #leave(): Promise<void> {
    const { groupId, instanceId: groupInstanceId } = this.#options
    const { memberId } = this.identity
    if (memberId !== '' && groupInstanceId === null) {
      const members = [{ memberId, groupInstanceId, reason: 'the consumer is closing' }]
      await this.#coordinator
        .connection()
        .then((connection) => connection.request(apis.leaveGroup, { groupId, memberId, members }))
        // Best effort: otherwise the session timeout removes the member.
        .catch(() => {})
      this.#memberId = ''
    }
    this.#generationId = -1
  }
}
