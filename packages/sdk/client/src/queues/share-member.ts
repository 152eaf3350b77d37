/** Membership in a share group (KIP-932). Partitions are shared, so none is ever revoked. */
import { backoffMs, sleep } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import { apis, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import { CoordinatorClient } from '../groups/coordinator-client.ts'
import { TopicWatch, type TopicWatchOptions } from '../groups/topic-watch.ts'
import { applyWorkerConfigs, type WorkerConfigOptions } from './worker-configs.ts'

export type ShareAssignment = NonNullable<
  ResponseOf<typeof apis.shareGroupHeartbeat>['assignment']
>['topicPartitions']

export interface ShareMemberOptions extends TopicWatchOptions, WorkerConfigOptions {
  readonly memberId: string
  readonly instanceId?: string | undefined
  readonly rack?: string | undefined
  /** Also called when the group has changed otherwise, as when a topic has more partitions. */
  onAssignment(assignment: ShareAssignment, topics: readonly string[]): void
  /** Called before `onAssignment`, with whether the cluster has Naru's extensions for queues. */
  onHeartbeat(hasExtensions: boolean): void
}

const joinEpoch = 0
const leaveEpoch = -1
const { FENCED_MEMBER_EPOCH, UNKNOWN_MEMBER_ID, GROUP_ID_NOT_FOUND } = kafkaErrors
const removalCodes = [FENCED_MEMBER_EPOCH.code, UNKNOWN_MEMBER_ID.code, GROUP_ID_NOT_FOUND.code]
/**
 * The first heartbeats are frequent, because Kafka assigns a topic only in a heartbeat that follows
 * the creation of the group's state for it.
 */
const firstIntervalMs = 50

export class ShareMember {
  readonly #cluster: Cluster
  readonly #options: ShareMemberOptions
  readonly #coordinator: CoordinatorClient
  readonly #subscription: TopicWatch
  #epoch = joinEpoch
  #assignment: ShareAssignment = []
  #warning: string | null = null
  #hasSentFullState = false
  /** Until the group has the worker's configs, no assignment is passed on. */
  #isConfigured = false
  /** Whether the coordinator may know this member. */
  #hasSentJoin = false
  /** The heartbeats since the member joined or its topics changed. */
  #heartbeats = 0

  constructor(cluster: Cluster, options: ShareMemberOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#coordinator = new CoordinatorClient(cluster, options.groupId)
    const namesDeadLetters = String(options.topics).includes('dlq')
    const excludes = (name: string) => !namesDeadLetters && isDeadLetterTopic(name)
    this.#subscription = new TopicWatch(cluster, { ...options, excludes })
  }

  /** Sends heartbeats until `signal` aborts, and leaves. Rejects if the membership has failed. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      while (!signal.aborted) {
        try {
          // If all brokers go down meanwhile, only this timer keeps a worker's process alive.
          await sleep(this.#cluster.foregroundClock, await this.#sendHeartbeat(signal), signal)
        } catch (error) {
          this.#hasSentFullState = false
          if (!signal.aborted) await this.#coordinator.backOff(error, signal)
        }
      }
    } finally {
      await this.#leave()
    }
  }

  disconnect(): Promise<void> {
    this.#hasSentJoin = false
    return this.#coordinator.close()
  }

  /** Returns the time until the next heartbeat. */
  async #sendHeartbeat(signal: AbortSignal): Promise<number> {
    const { groupId, memberId, rack = null } = this.#options
    if (await this.#subscription.refresh()) {
      this.#hasSentFullState = false
      this.#heartbeats = 0
    }
    const { topics } = this.#subscription
    const connection = await this.#coordinator.connection()
    // A member cannot join without topics, as when its pattern matches none yet.
    if (topics.length === 0 && this.#epoch === joinEpoch) return this.#nextIntervalMs(1_000)
    const isFull = !this.#hasSentFullState
    connection.versionOf(apis.shareGroupHeartbeat)
    this.#hasSentJoin = true
    const response = await connection.request(apis.shareGroupHeartbeat, {
      groupId,
      memberId,
      memberEpoch: this.#epoch,
      rackId: isFull ? rack : null,
      subscribedTopicNames: isFull ? topics : null,
      createsQueue: true,
    })
    if (this.#epoch !== joinEpoch && this.#shouldRejoin(response.errorCode)) {
      this.#epoch = joinEpoch
      this.#hasSentFullState = false
      this.#heartbeats = 0
      return 0
    }
    const details = { message: response.errorMessage, address: connection.address }
    checkErrorCode(response.errorCode, `heartbeat to share group ${groupId}`, details)
    const hasChanged =
      !this.#isConfigured || response.assignment !== null || response.memberEpoch !== this.#epoch
    this.#epoch = response.memberEpoch
    this.#assignment = response.assignment?.topicPartitions ?? this.#assignment
    this.#hasSentFullState = true
    if (!this.#isConfigured)
      await applyWorkerConfigs(this.#cluster.withSignal(signal), this.#options)
    this.#isConfigured = true
    this.#coordinator.resetBackoff()
    this.#warn(response.queue?.warning ?? null)
    this.#options.onHeartbeat(response.queue !== undefined)
    if (hasChanged) this.#options.onAssignment(this.#assignment, topics)
    return this.#nextIntervalMs(response.heartbeatIntervalMs)
  }

  /**
   * A static member that the group does not know may have been replaced by one that has left since.
   * If it rejoined, it would take records for a worker that no longer exists.
   */
  #shouldRejoin(errorCode: number): boolean {
    if (errorCode === UNKNOWN_MEMBER_ID.code) return this.#options.instanceId === undefined
    return removalCodes.includes(errorCode)
  }

  #warn(warning: string | null): void {
    if (warning !== null && warning !== this.#warning)
      this.#cluster.report(
        'membership',
        new NaruError('NARU_INVALID', warning),
        this.#options.groupId,
      )
    this.#warning = warning
  }

  #nextIntervalMs(maxMs: number): number {
    return backoffMs({ initialMs: firstIntervalMs, maxMs }, this.#heartbeats++)
  }

  /** Best effort: otherwise the session timeout removes the member. */
  async #leave(): Promise<void> {
    if (!this.#hasSentJoin || this.#cluster.closed.aborted) return
    const { groupId, memberId } = this.#options
    try {
      const connection = await this.#coordinator.connection()
      await connection.request(apis.shareGroupHeartbeat, {
        groupId,
        memberId,
        memberEpoch: leaveEpoch,
        rackId: null,
        subscribedTopicNames: null,
      })
    } catch (error) {
      this.#cluster.report('membership', error, groupId)
    }
  }
}

/** A pattern such as /emails/ would otherwise run the failed jobs of `dlq.emails` again. */
function isDeadLetterTopic(name: string): boolean {
  return name.startsWith('dlq.')
}
