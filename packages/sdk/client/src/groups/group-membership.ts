/** The classic group protocol (JoinGroup, SyncGroup, Heartbeat) for any protocol type. */

import { unlessAborted } from '@naru/async'
import { sleep } from '@naru/base'
import { isError, type KafkaError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { apis, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import {
  type CloseOptions,
  closeTimeoutError,
  closeTimeoutOf,
  resolvesWithin,
} from '../resources.ts'
import { checkArguments, is, rejectSurplus } from '../validation.ts'
import { CoordinatorClient } from './coordinator-client.ts'
import type { Generation, GroupProtocol } from './group-protocol.ts'
import { Handlers } from './handlers.ts'
import { groupDefaults, type Membership } from './membership.ts'

/** The identity and the timeouts of a `GroupMembership`. */
export interface GroupMembershipOptions {
  /** The group to join (`group.id`). */
  readonly groupId: string
  /** `group.instance.id`. A static member keeps its assignment across restarts (KIP-345). */
  readonly instanceId?: string | null | undefined
  /** Default: 3 s. */
  readonly heartbeatIntervalMs?: number | undefined
  /** Default: 45 s. */
  readonly sessionTimeoutMs?: number | undefined
  /** How long the coordinator waits for this member to rejoin. Default: 5 minutes. */
  readonly rebalanceTimeoutMs?: number | undefined
}

type JoinGroupResponse = ResponseOf<typeof apis.joinGroup>

/** The reason why a generation ends for this member. */
type EndReason = 'rebalance' | 'leave' | 'stalled' | KafkaError

const { UNKNOWN_MEMBER_ID, ILLEGAL_GENERATION, MEMBER_ID_REQUIRED } = kafkaErrors
const { REBALANCE_IN_PROGRESS } = kafkaErrors

/**
 * A member of a classic group with an application-defined protocol, which distributes anything,
 * such as tasks or a leader role. Created by `Client.groupMembership`.
 *
 * @example
 * ```ts
 * import { connect, type GroupProtocol } from '@naru/client'
 *
 * const election: GroupProtocol = {
 *   protocolType: 'election',
 *   protocols: () => [{ name: 'v1', metadata: Buffer.alloc(0) }],
 *   assign: ({ leaderId }) => new Map([[leaderId, Buffer.from('primary')]]),
 *   onAssigned: ({ assignment }) => console.log(assignment.length > 0 ? 'primary' : 'standby'),
 * }
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await client.groupMembership({ groupId: 'scheduler' }, election).run()
 * ```
 */
export class GroupMembership implements Membership, AsyncDisposable {
  readonly #cluster: Cluster
  readonly #options: GroupMembershipOptions
  readonly #protocol: GroupProtocol
  readonly #coordinator: CoordinatorClient
  readonly #handlers: Handlers
  readonly #stopping = new AbortController()
  /** Aborts when `close` has run out of time. */
  readonly #abandoning = new AbortController()
  /** Replaced before each join, so that a rejoin requested during a rebalance is not lost. */
  #generationEnd = Promise.withResolvers<EndReason>()
  #running: Promise<void> | undefined
  #hasAssignment = false
  #memberId = ''
  #generationId = -1

  /** @internal */
  constructor(
    cluster: Cluster,
    options: GroupMembershipOptions,
    protocol: GroupProtocol,
    coordinator = new CoordinatorClient(cluster, options.groupId),
  ) {
    this.#cluster = cluster
    this.#options = options
    this.#protocol = protocol
    this.#coordinator = coordinator
    this.#handlers = new Handlers((error) => cluster.report('handler', error, options.groupId))
  }

  /** Identifies this member in offset commits. The generation id is -1 while it is not a member. */
  get groupMetadata(): ConsumerGroupMetadata {
    const { groupId, instanceId: groupInstanceId = null } = this.#options
    return { groupId, generationId: this.#generationId, memberId: this.#memberId, groupInstanceId }
  }

  /**
   * Participates in the group until `stop` or `close`, through outages of any length. Rejects on a
   * fatal error, such as a missing ACL or a failed callback. A membership runs only once.
   */
  run(): Promise<void> {
    const rejection = rejectSurplus('run', arguments.length)
    if (rejection !== undefined) return rejection
    this.#running ??= this.#runRegistered()
    return this.#running
  }

  /**
   * Rejoins with current metadata. The coordinator rebalances the group if the metadata has changed
   * or this member is the leader.
   */
  requestRejoin(): void {
    checkArguments('requestRejoin', arguments)
    this.#generationEnd.resolve('rebalance')
  }

  /** Starts to leave the group. `run` resolves when the member has left. */
  stop(): void {
    checkArguments('stop', arguments)
    this.#stopping.abort()
    this.#generationEnd.resolve('leave')
  }

  /**
   * Stops, and waits for at most `timeoutMs` until the member has left. Failures are reported by
   * `run`. A callback may call it, and is then no longer waited for.
   */
  async close(options: CloseOptions = {}): Promise<void> {
    checkArguments('close', arguments, { options: is.options })
    const timeoutMs = closeTimeoutOf(options)
    this.stop()
    this.#handlers.abandonCaller()
    const left = Promise.allSettled([this.run()])
    if (await resolvesWithin(this.#cluster.clock, timeoutMs, left)) return
    this.#cluster.report('close', closeTimeoutError(timeoutMs), this.#options.groupId)
    this.#abandoning.abort()
    this.#handlers.abandonAll()
    await this.#coordinator.close()
  }

  /** Calls `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #isStopped(): boolean {
    return this.#stopping.signal.aborted
  }

  get #sessionTimeoutMs(): number {
    return this.#options.sessionTimeoutMs ?? groupDefaults.sessionTimeoutMs
  }

  get #rebalanceTimeoutMs(): number {
    return this.#options.rebalanceTimeoutMs ?? groupDefaults.maxPollIntervalMs
  }

  async #runRegistered(): Promise<void> {
    using _ = this.#isStopped ? undefined : this.#cluster.resources.addMember(this)
    await unlessAborted(this.participate(), this.#abandoning.signal)
  }

  /**
   * Like `run`, for a member that its consumer closes.
   * @internal
   */
  async participate(): Promise<void> {
    try {
      while (!this.#isStopped) {
        this.#generationEnd = Promise.withResolvers()
        // The promise is awaited only once the member has an assignment.
        this.#generationEnd.promise.catch(() => {})
        await this.#leaveWhileStalled()
        const joined = await this.#attempt(() => this.#join())
        if (joined !== undefined) await this.#runGeneration(joined)
      }
      await this.#revoke('leave')
    } catch (error) {
      await this.#lose()
      throw error
    } finally {
      await this.#leave()
      await this.#coordinator.close()
    }
  }

  /** Runs a step of a rebalance. Returns undefined if the member must rejoin, or has stopped. */
  async #attempt<T>(step: () => Promise<T | undefined>): Promise<T | undefined> {
    try {
      return this.#isStopped ? undefined : await unlessAborted(step(), this.#stopping.signal)
    } catch (error) {
      const kafka = NaruError.is(error) ? error.kafka : undefined
      if (kafka !== undefined && isFenced(kafka)) await this.#lose(kafka)
      else if (!isError(kafka, REBALANCE_IN_PROGRESS))
        await this.#coordinator.backOff(error, this.#stopping.signal)
      return undefined
    }
  }

  async #runGeneration(joined: JoinGroupResponse): Promise<void> {
    const heartbeats = new AbortController()
    const end = this.#generationEnd
    this.#heartbeat(heartbeats.signal, end.resolve).catch(end.reject)
    try {
      const assignment = await this.#attempt(() => this.#sync(joined))
      if (assignment === undefined) return
      this.#hasAssignment = true
      const generation = generationOf(joined)
      this.#cluster.observe?.({ type: 'group-join', groupId: this.#options.groupId, ...generation })
      await this.#handlers.run(() => this.#protocol.onAssigned({ ...generation, assignment }))
      const reason = await end.promise
      if (isError(reason)) await this.#lose(reason)
      else if (reason !== 'stalled') await this.#revoke(reason)
    } finally {
      heartbeats.abort()
    }
  }

  async #join(): Promise<JoinGroupResponse | undefined> {
    const { groupId, memberId, groupInstanceId } = this.groupMetadata
    const rebalanceTimeoutMs = this.#rebalanceTimeoutMs
    const request = {
      groupId,
      memberId,
      groupInstanceId,
      sessionTimeoutMs: this.#sessionTimeoutMs,
      rebalanceTimeoutMs,
      protocolType: this.#protocol.protocolType,
      protocols: [...(await this.#protocol.protocols())],
      reason: null,
    }
    const joined = await this.#coordinator.requestBlocking(
      apis.joinGroup,
      request,
      rebalanceTimeoutMs,
    )
    if (joined.errorCode === MEMBER_ID_REQUIRED.code) {
      this.#memberId = joined.memberId
      return undefined
    }
    checkErrorCode(joined.errorCode, `join group ${groupId}`)
    this.#memberId = joined.memberId
    this.#generationId = joined.generationId
    return joined
  }

  async #sync(joined: JoinGroupResponse): Promise<Buffer> {
    const request = {
      ...this.groupMetadata,
      protocolType: this.#protocol.protocolType,
      protocolName: joined.protocolName,
      assignments: joined.leader === joined.memberId ? await this.#assign(joined) : [],
    }
    const response = await this.#coordinator.requestBlocking(
      apis.syncGroup,
      request,
      this.#rebalanceTimeoutMs,
    )
    checkErrorCode(response.errorCode, `sync group ${request.groupId}`)
    this.#coordinator.resetBackoff()
    return response.assignment
  }

  async #assign(joined: JoinGroupResponse) {
    const group = { ...generationOf(joined), members: joined.members }
    if (joined.skipAssignment) {
      await this.#protocol.onAssignmentSkipped?.(group)
      return []
    }
    const assignments = await this.#protocol.assign(group)
    return [...assignments].map(([memberId, assignment]) => ({ memberId, assignment }))
  }

  /** Sends heartbeats until `signal` aborts, and calls `end` when the generation ends. */
  async #heartbeat(signal: AbortSignal, end: (reason: EndReason) => void): Promise<void> {
    const { groupId, heartbeatIntervalMs = groupDefaults.heartbeatIntervalMs } = this.#options
    const { clock } = this.#cluster
    const startSession = () => clock.setTimer(this.#sessionTimeoutMs, () => end(ILLEGAL_GENERATION))
    let session = startSession()
    signal.addEventListener('abort', () => session.cancel())
    await sleep(clock, heartbeatIntervalMs, signal)
    while (!signal.aborted) {
      if (this.#protocol.stalledUntil?.() !== undefined) return end('stalled')
      try {
        const connection = await this.#coordinator.connection()
        const { errorCode } = await connection.request(apis.heartbeat, this.groupMetadata)
        if (signal.aborted) return
        const error = kafkaErrorByCode(errorCode)
        if (isFenced(error)) return end(error)
        if (isError(error, REBALANCE_IN_PROGRESS)) end('rebalance')
        else
          checkErrorCode(errorCode, `heartbeat to group ${groupId}`, {
            address: connection.address,
          })
        this.#coordinator.resetBackoff()
        session.cancel()
        session = startSession()
        await sleep(clock, heartbeatIntervalMs, signal)
      } catch (error) {
        if (!signal.aborted) await this.#coordinator.backOff(error, signal)
      }
    }
  }

  async #revoke(reason: 'rebalance' | 'leave'): Promise<void> {
    if (this.#hasAssignment) await this.#handlers.run(() => this.#protocol.onRevoked?.(reason))
    if (reason === 'leave') this.#hasAssignment = false
  }

  async #lose(error?: KafkaError): Promise<void> {
    const hadAssignment = this.#hasAssignment
    this.#hasAssignment = false
    // Reset afterwards: the coordinator does not fence a transactional commit without a member id.
    if (hadAssignment) await this.#handlers.run(() => this.#protocol.onLost?.())
    if (isError(error, UNKNOWN_MEMBER_ID)) this.#memberId = ''
    this.#generationId = -1
  }

  async #leaveWhileStalled(): Promise<void> {
    const recovery = this.#protocol.stalledUntil?.()
    if (recovery === undefined) return
    await this.#lose()
    await this.#leave()
    await unlessAborted(recovery, this.#stopping.signal)
  }

  /** Static members send no LeaveGroup; they keep their assignment until the session expires. */
  async #leave(): Promise<void> {
    const { groupId, memberId, groupInstanceId } = this.groupMetadata
    if (memberId !== '' && groupInstanceId === null) {
      const members = [{ memberId, groupInstanceId, reason: 'the member is closing' }]
      await this.#coordinator
        .connection()
        .then((connection) => connection.request(apis.leaveGroup, { groupId, memberId, members }))
        // Best effort: otherwise the session timeout removes the member.
        .catch((error: unknown) => this.#cluster.report('membership', error, groupId))
      this.#memberId = ''
    }
    this.#generationId = -1
  }
}

function isFenced(error: KafkaError): boolean {
  return isError(error, UNKNOWN_MEMBER_ID) || isError(error, ILLEGAL_GENERATION)
}

function generationOf({
  generationId,
  memberId,
  leader,
  protocolName,
}: JoinGroupResponse): Generation {
  return { generationId, memberId, leaderId: leader, protocolName: protocolName ?? '' }
}
