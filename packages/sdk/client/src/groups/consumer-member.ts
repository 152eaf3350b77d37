/**
 * Group membership under the consumer protocol (KIP-848): server-side assignment over heartbeats.
 */

import { SerialQueue } from '@naru/async'
import { sleep } from '@naru/base'
import { isError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import { brokerError, checkErrorCode, NaruError } from '../errors.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import { byTopic, flattenPartitions, type TopicPartition } from '../partition-views.ts'
import type { CoordinatorClient } from './coordinator-client.ts'
import {
  type AssignmentHandler,
  difference,
  groupDefaults,
  type MemberHost,
  type Membership,
} from './membership.ts'
import { type Subscription, TopicWatch } from './topic-watch.ts'

export interface ConsumerMemberOptions {
  readonly groupId: string
  readonly memberId: string
  readonly topics: Subscription
  readonly topicRefreshIntervalMs: number
  readonly instanceId: string | null
  /** Null selects the broker's default. */
  readonly assignor: string | null
  readonly rebalanceTimeoutMs: number
  readonly rack: string | null
  readonly host?: MemberHost | undefined
}

type HeartbeatRequest = RequestOf<typeof apis.consumerGroupHeartbeat>
type HeartbeatResponse = ResponseOf<typeof apis.consumerGroupHeartbeat>
type Assignment = NonNullable<HeartbeatResponse['assignment']>

/** Sentinel member epochs. */
const joinEpoch = 0
const leaveEpoch = -1
const staticLeaveEpoch = -2
const { FENCED_MEMBER_EPOCH, UNKNOWN_MEMBER_ID, UNKNOWN_TOPIC_ID } = kafkaErrors
const { FENCED_INSTANCE_ID, UNRELEASED_INSTANCE_ID } = kafkaErrors
/** The group is not found if it has expired or reverted to the classic protocol meanwhile. */
const removalErrors = [FENCED_MEMBER_EPOCH, UNKNOWN_MEMBER_ID, kafkaErrors.GROUP_ID_NOT_FOUND]

export class ConsumerMember implements Membership {
  readonly #cluster: Cluster
  readonly #options: ConsumerMemberOptions
  readonly #coordinator: CoordinatorClient
  readonly #handler: AssignmentHandler
  /** Patterns are matched here, since the coordinator's RE2 differs from JavaScript's syntax. */
  readonly #subscription: TopicWatch
  readonly #topicIds = new Map<string, string>()
  #epoch = joinEpoch
  /**
   * Whether the coordinator has this member's full state, so that heartbeats can be incremental.
   */
  #hasSentFullState = false
  #needsAck = false
  #target: readonly TopicPartition[] | undefined
  readonly #reconciliations = new SerialQueue()
  /** Aborted to send the next heartbeat immediately. */
  #wakeup = new AbortController()
  #failure: { readonly error: unknown } | undefined
  #isStopped = false
  /** When the last successful heartbeat was sent. */
  #confirmedMs = 0
  /** Whether a join got no response, so that the coordinator may know this member already. */
  #hasLostJoin = false
  /** Whether the member has given up its session, which the coordinator may still hold. */
  #isExpired = false

  constructor(
    cluster: Cluster,
    options: ConsumerMemberOptions,
    { coordinator, handler }: { coordinator: CoordinatorClient; handler: AssignmentHandler },
  ) {
    this.#cluster = cluster
    this.#options = options
    this.#coordinator = coordinator
    this.#handler = handler
    this.#subscription = new TopicWatch(cluster, options)
  }

  get groupMetadata(): ConsumerGroupMetadata {
    const { groupId, memberId, instanceId } = this.#options
    return { groupId, generationId: this.#epoch, memberId, groupInstanceId: instanceId }
  }

  async run(): Promise<void> {
    try {
      while (!this.#isStopped) await this.#step()
      await this.#reconciliations.drain()
      if (this.#failure !== undefined) throw this.#failure.error
      await this.#handler.revoke(this.#handler.partitions)
    } catch (error) {
      this.#isStopped = true
      await this.#handler.lose()
      throw error
    } finally {
      await this.#leave()
    }
  }

  /** The coordinator assigns continuously, so this only sends the full state again. */
  requestRejoin(): void {
    this.#hasSentFullState = false
    this.#wakeup.abort()
  }

  stop(): void {
    this.#isStopped = true
    this.#wakeup.abort()
  }

  async #step(): Promise<void> {
    try {
      if (this.#isExpired) await this.#endExpiredSession()
      const intervalMs = await this.#sendHeartbeat()
      await sleep(this.#cluster.clock, intervalMs, this.#wakeup.signal)
    } catch (error) {
      this.#hasSentFullState = false
      this.#hasLostJoin ||=
        this.#epoch === joinEpoch && NaruError.is(error) && error.outcome === 'unknown'
      if (!this.#isStopped) await this.#coordinator.backOff(error, this.#wakeup.signal)
      await this.#loseIfExpired()
    }
    if (!this.#isStopped) this.#wakeup = new AbortController()
    if (this.#failure !== undefined) throw this.#failure.error
    if (this.#handler.isStalled) await this.#leaveWhileStalled()
  }

  /**
   * A member that is cut off from its coordinator must stop consuming. The protocol does not reveal
   * the session timeout, so this assumes the brokers' default.
   */
  async #loseIfExpired(): Promise<void> {
    if (this.#cluster.clock.monotonic() - this.#confirmedMs < groupDefaults.sessionTimeoutMs) return
    this.#isExpired ||= this.#epoch > joinEpoch
    await this.#lose('its session has expired')
  }

  /**
   * Leaves, so that the next join gets a new epoch. In the old one, a transaction could still
   * commit the records that the member is about to read again. A static member also sends
   * `leaveEpoch`, because a temporary leave does not advance the group's epoch.
   */
  async #endExpiredSession(): Promise<void> {
    const connection = await this.#coordinator.connection()
    const request = this.#fullRequest(leaveEpoch)
    const { errorCode } = await connection.request(apis.consumerGroupHeartbeat, request)
    if (!removalErrors.some(({ code }) => code === errorCode))
      checkErrorCode(errorCode, `leave group ${request.groupId}`, { address: connection.address })
    await this.#reconciliations.drain()
    this.#resetEpoch()
    this.#isExpired = false
  }

  /** Also cancels the reconciliation in progress, which would add the lost partitions again. */
  async #lose(reason: string): Promise<void> {
    this.#target = undefined
    const { host, groupId } = this.#options
    if (host !== undefined && this.#epoch > joinEpoch)
      throw brokerError(UNKNOWN_MEMBER_ID, `keep the member in group ${groupId}`, {
        message: reason,
      })
    return this.#handler.lose()
  }

  /** Sends one heartbeat. Returns the time until the next. */
  async #sendHeartbeat(): Promise<number> {
    if (await this.#subscription.refreshTopics()) this.#hasSentFullState = false
    const connection = await this.#coordinator.connection()
    const sentMs = this.#cluster.clock.monotonic()
    const needsAck = this.#needsAck
    this.#needsAck = false
    const response = await connection.request(
      apis.consumerGroupHeartbeat,
      this.#hasSentFullState ? this.#incrementalRequest(needsAck) : this.#fullRequest(this.#epoch),
    )
    const error = kafkaErrorByCode(response.errorCode)
    if (this.#epoch !== joinEpoch && removalErrors.some((entry) => isError(error, entry))) {
      await this.#lose('the coordinator has removed it')
      await this.#reconciliations.drain()
      this.#resetEpoch()
      return 0
    }
    const operation = `heartbeat to group ${this.#options.groupId}`
    if (isError(error, UNRELEASED_INSTANCE_ID) && (await this.#releaseInstanceId(connection)))
      return 0
    checkErrorCode(response.errorCode, operation, {
      message: response.errorMessage,
      address: connection.address,
    })
    this.#epoch = response.memberEpoch
    this.#confirmedMs = sentMs
    this.#hasLostJoin = false
    if (response.assignment !== null)
      this.#reconcile(await this.#resolveTopicNames(response.assignment))
    this.#hasSentFullState = true
    this.#coordinator.resetBackoff()
    return this.#needsAck ? 0 : response.heartbeatIntervalMs
  }

  /**
   * The holder of the instance id may be this member itself: if it was fenced, or if a join or a
   * leave got no response. Leaving then releases the id. Returns false if another member holds it.
   */
  async #releaseInstanceId(connection: Connection): Promise<boolean> {
    const request = this.#fullRequest(staticLeaveEpoch)
    const { errorCode } = await connection.request(apis.consumerGroupHeartbeat, request)
    if (errorCode === FENCED_INSTANCE_ID.code) return false
    // The holder's session has just expired.
    if (errorCode !== UNKNOWN_MEMBER_ID.code)
      checkErrorCode(errorCode, `leave group ${request.groupId}`, { address: connection.address })
    return true
  }

  /** Reconciles in the background, because revocation waits for in-flight records. */
  #reconcile(target: readonly TopicPartition[]): void {
    this.#target = target
    void this.#reconciliations.run(async () => {
      try {
        if (this.#target !== target || this.#isStopped) return
        await this.#handler.revoke(difference(this.#handler.partitions, target))
        if (this.#target !== target || this.#isStopped) return
        await this.#handler.add(difference(target, this.#handler.partitions))
        this.#needsAck = true
        this.#forgetUnusedTopics()
      } catch (error) {
        this.#failure = { error }
      } finally {
        this.#wakeup.abort()
      }
    })
  }

  /** A pattern can match ever new topics. Must not run while partitions are being added. */
  #forgetUnusedTopics(): void {
    const partitions = [...this.#handler.partitions, ...(this.#target ?? [])]
    const used = new Set([...this.#subscription.topics, ...partitions.map(({ topic }) => topic)])
    for (const name of this.#topicIds.keys()) if (!used.has(name)) this.#topicIds.delete(name)
  }

  /** Leaves the group until the slow record is processed. */
  async #leaveWhileStalled(): Promise<void> {
    await this.#lose(`it has made no progress for ${this.#options.rebalanceTimeoutMs} ms`)
    await this.#leave()
    this.#resetEpoch()
    await this.#handler.idle()
  }

  async #leave(): Promise<void> {
    const { instanceId, host } = this.#options
    const isTemporary = instanceId !== null && (host?.expectsSuccessor() ?? true)
    const epoch = isTemporary ? staticLeaveEpoch : leaveEpoch
    if (this.#epoch > joinEpoch || this.#hasLostJoin) {
      await this.#coordinator
        .connection()
        .then((connection) =>
          connection.request(apis.consumerGroupHeartbeat, this.#fullRequest(epoch)),
        )
        // Best effort: otherwise the session timeout removes the member.
        .catch((error: unknown) => this.#cluster.report('membership', error, this.#options.groupId))
    }
  }

  #resetEpoch(): void {
    this.#epoch = joinEpoch
    this.#hasSentFullState = false
  }

  #incrementalRequest(needsAck: boolean): HeartbeatRequest {
    return {
      groupId: this.#options.groupId,
      memberId: this.#options.memberId,
      memberEpoch: this.#epoch,
      instanceId: this.#options.instanceId,
      rackId: null,
      rebalanceTimeoutMs: -1,
      subscribedTopicNames: null,
      subscribedTopicRegex: null,
      serverAssignor: null,
      topicPartitions: needsAck ? this.#owned : null,
    }
  }

  #fullRequest(memberEpoch: number): HeartbeatRequest {
    const { rack: rackId, rebalanceTimeoutMs, assignor: serverAssignor } = this.#options
    return {
      ...this.#incrementalRequest(true),
      memberEpoch,
      rackId,
      rebalanceTimeoutMs,
      serverAssignor,
      subscribedTopicNames: this.#subscription.topics,
    }
  }

  get #owned(): Assignment['topicPartitions'] {
    return byTopic(this.#handler.partitions).map(([topic, entries]) => ({
      topicId: this.#topicIds.get(topic) as string,
      partitions: entries.map(({ partition }) => partition),
    }))
  }

  /** Resolves topic ids to names. Throws a retriable error if the metadata is missing a topic. */
  async #resolveTopicNames({ topicPartitions }: Assignment): Promise<TopicPartition[]> {
    const { topics } = await this.#cluster.metadata(this.#subscription.topics)
    for (const { name, topicId } of topics) this.#topicIds.set(name ?? '', topicId)
    const resolved = topicPartitions.map(({ topicId, partitions }) => {
      const topic = topics.find((entry) => entry.topicId === topicId)?.name ?? undefined
      if (topic !== undefined) return { topic, partitions }
      throw brokerError(UNKNOWN_TOPIC_ID, `find the topic with id ${topicId}`)
    })
    return flattenPartitions(resolved)
  }
}
