/** A member of a group with the classic protocol: all members join, and the leader among them assigns the partitions. */
import { pause } from '@naru/base'
import { type KafkaError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { apis, consumerAssignment, consumerSubscription, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { checkAnswer } from '../errors.ts'
import { byTopic, type NamedPartition, namedPartitions } from '../partition-views.ts'
import { type AssignorName, assignors, type Subscriber } from './assignors.ts'
import type { MemberIdentity } from './committed-offsets.ts'
import type { CoordinatorLink } from './coordinator-link.ts'
import { type Membership, type Share, without } from './membership.ts'
import { TopicCounts } from './topic-counts.ts'

export interface ClassicMemberOptions {
  readonly groupId: string
  readonly topics: readonly string[]
  readonly instanceId: string | null
  readonly strategies: readonly AssignorName[]
  readonly heartbeatMs: number
  readonly sessionTimeoutMs: number
  /** How long the others wait for this member to join again. */
  readonly rebalanceTimeoutMs: number
}

const protocolType = 'consumer'
const newestVersion = 3
const { UNKNOWN_MEMBER_ID, ILLEGAL_GENERATION, MEMBER_ID_REQUIRED } = kafkaErrors
const { REBALANCE_IN_PROGRESS } = kafkaErrors

type Joined = ResponseOf<typeof apis.joinGroup>

/** Why a member does not stay as it is. */
type Turn = 'rebalance' | 'stalled' | KafkaError

export class ClassicMember implements Membership {
  readonly #cluster: Cluster
  readonly #options: ClassicMemberOptions
  readonly #link: CoordinatorLink
  readonly #share: Share
  readonly #stopped = Promise.withResolvers<undefined>()
  #isStopped = false
  #memberId = ''
  #generationId = -1
  /** The topics that this member has assigned as the leader. Undefined for others. */
  #topics: TopicCounts | undefined

  constructor(
    cluster: Cluster,
    options: ClassicMemberOptions,
    { link, share }: { link: CoordinatorLink; share: Share },
  ) {
    this.#cluster = cluster
    this.#options = options
    this.#link = link
    this.#share = share
  }

  get identity(): MemberIdentity {
    const { instanceId } = this.#options
    return { memberId: this.#memberId, generationId: this.#generationId, instanceId }
  }

  async run(): Promise<void> {
    while (!this.#isStopped) {
      if (this.#share.isStalled) await this.#leaveWhileStalled()
      const assigned = await Promise.race([this.#joinAndSync(), this.#stopped.promise])
      if (assigned !== undefined) await this.#runGeneration(assigned)
    }
    await this.#share.giveBack(this.#share.partitions)
    await this.#leave()
  }

  stop(): void {
    this.#isStopped = true
    this.#stopped.resolve(undefined)
  }

  /** Reads its partitions until the next rebalance. Heartbeats continue until it is ready to join again. */
  async #runGeneration(assigned: readonly NamedPartition[]): Promise<void> {
    const staying = new AbortController()
    const turning = Promise.withResolvers<Turn>()
    turning.promise.catch(() => {})
    this.#heartbeat(staying.signal, turning.resolve).catch(turning.reject)
    try {
      const surplus = without(this.#share.partitions, assigned)
      await this.#share.giveBack(surplus)
      await this.#share.add(without(assigned, this.#share.partitions))
      // Other members wait for the partitions that were given back (KIP-429).
      if (surplus.length > 0) turning.resolve('rebalance')
      await this.#turn(await Promise.race([turning.promise, this.#stopped.promise]))
    } finally {
      staying.abort()
    }
  }

  async #turn(why: Turn | undefined): Promise<void> {
    if (why === 'rebalance') {
      if (!this.#isCooperative) await this.#share.giveBack(this.#share.partitions)
    } else if (why !== undefined && why !== 'stalled') await this.#isOut(why)
  }

  /** Leaves the group until the slow record is processed. */
  async #leaveWhileStalled(): Promise<void> {
    await this.#share.lose()
    await this.#leave()
    await Promise.race([this.#share.idle(), this.#stopped.promise])
  }

  /** The group may choose any of the strategies: if one needs all partitions back first, all are treated that way. */
  get #isCooperative(): boolean {
    return this.#options.strategies.every((name) => name === 'cooperative-sticky')
  }

  /** Joins and gets its partitions. Undefined when it has to join again. */
  async #joinAndSync(): Promise<NamedPartition[] | undefined> {
    try {
      const joined = await this.#join()
      return joined && (await this.#sync(joined))
    } catch (error) {
      if (!this.#isStopped) await this.#link.backOff(error)
      return undefined
    }
  }

  async #join(): Promise<Joined | undefined> {
    const { groupId, sessionTimeoutMs, rebalanceTimeoutMs, instanceId, strategies } = this.#options
    const subscription = {
      topics: [...this.#options.topics],
      userData: null,
      ownedPartitions: byTopic(this.#share.partitions).map(([topic, owned]) => {
        return { topic, partitions: owned.map(({ partition }) => partition) }
      }),
      generationId: this.#generationId,
      rackId: null,
    }
    const metadata = consumerSubscription.encode(newestVersion, subscription)
    const request = {
      ...{ groupId, sessionTimeoutMs, rebalanceTimeoutMs, protocolType, reason: null },
      memberId: this.#memberId,
      groupInstanceId: instanceId,
      protocols: strategies.map((name) => ({ name, metadata })),
    }
    const joined = await this.#link.requestSlowly(apis.joinGroup, request, rebalanceTimeoutMs)
    const error = kafkaErrorByCode(joined.errorCode)
    if (error === MEMBER_ID_REQUIRED) this.#memberId = joined.memberId
    if (error === MEMBER_ID_REQUIRED || (await this.#isOut(error))) return undefined
    checkAnswer(joined.errorCode, `join group ${groupId}`)
    this.#memberId = joined.memberId
    this.#generationId = joined.generationId
    return joined
  }

  async #sync(joined: Joined): Promise<NamedPartition[] | undefined> {
    const { groupId, instanceId: groupInstanceId, rebalanceTimeoutMs } = this.#options
    const { protocolName, generationId, memberId } = joined
    const isLeader = joined.leader === memberId
    const request = {
      ...{ groupId, generationId, memberId, groupInstanceId, protocolType, protocolName },
      assignments: isLeader ? await this.#shareOut(joined) : [],
    }
    if (!isLeader) this.#topics = undefined
    const answer = await this.#link.requestSlowly(apis.syncGroup, request, rebalanceTimeoutMs)
    const error = kafkaErrorByCode(answer.errorCode)
    if (error === REBALANCE_IN_PROGRESS || (await this.#isOut(error))) return undefined
    checkAnswer(answer.errorCode, `take part in group ${groupId}`)
    this.#link.succeeded()
    if (answer.assignment.length === 0) return []
    return namedPartitions(consumerAssignment.decode(answer.assignment).assignedPartitions)
  }

  async #shareOut({ members, protocolName, skipAssignment }: Joined) {
    const subscribers = members.map(({ memberId, groupInstanceId, metadata }): Subscriber => {
      // A member with a malformed subscription gets nothing, and the others carry on.
      const {
        topics = [],
        ownedPartitions = [],
        generationId = -1,
      } = consumerSubscription.tryDecode(metadata) ?? {}
      const owned = namedPartitions(ownedPartitions)
      return { memberId, instanceId: groupInstanceId, topics, owned, generationId }
    })
    const names = new Set(subscribers.flatMap(({ topics }) => topics))
    this.#topics = await TopicCounts.read(this.#cluster, [...names])
    // A static leader that returns keeps the assignment (KIP-814).
    if (skipAssignment) return []
    const assign = assignors[protocolName as AssignorName]
    return [...assign(subscribers, this.#topics.counts)].map(([memberId, share]) => {
      const assignedPartitions = byTopic(share).map(([topic, mine]) => {
        return { topic, partitions: mine.map(({ partition }) => partition) }
      })
      const assignment = { assignedPartitions, userData: null }
      return { memberId, assignment: consumerAssignment.encode(newestVersion, assignment) }
    })
  }

  /** Whether the coordinator has removed this member, which then joins anew. */
  async #isOut(error: KafkaError): Promise<boolean> {
    if (error !== UNKNOWN_MEMBER_ID && error !== ILLEGAL_GENERATION) return false
    if (error === UNKNOWN_MEMBER_ID) this.#memberId = ''
    this.#generationId = -1
    await this.#share.lose()
    return true
  }

  /** Sends heartbeats. Resolves `turn` when the member has to act. */
  async #heartbeat(signal: AbortSignal, turn: (why: Turn) => void): Promise<void> {
    const { groupId, instanceId: groupInstanceId, heartbeatMs } = this.#options
    while (!signal.aborted) {
      await pause(this.#cluster.clock, heartbeatMs, signal)
      if (signal.aborted) return
      if (this.#share.isStalled) return turn('stalled')
      try {
        const connection = await this.#link.connection()
        const { memberId, generationId } = this.identity
        const request = { groupId, groupInstanceId, memberId, generationId }
        const { errorCode } = await connection.request(apis.heartbeat, request)
        const error = kafkaErrorByCode(errorCode)
        if (error === UNKNOWN_MEMBER_ID || error === ILLEGAL_GENERATION) return turn(error)
        if (error === REBALANCE_IN_PROGRESS) turn('rebalance')
        else checkAnswer(errorCode, `stay in group ${groupId}`, { at: connection.address })
        this.#link.succeeded()
        if (await this.#topics?.haveChanged()) turn('rebalance')
      } catch (error) {
        if (!signal.aborted) await this.#link.backOff(error)
      }
    }
  }

  /** Static members do not leave: the group waits for them until their session expires. */
  async #leave(): Promise<void> {
    const { groupId, instanceId: groupInstanceId } = this.#options
    const { memberId } = this.identity
    if (memberId !== '' && groupInstanceId === null) {
      const members = [{ memberId, groupInstanceId, reason: 'the consumer is closing' }]
      await this.#link
        .connection()
        .then((connection) => connection.request(apis.leaveGroup, { groupId, memberId, members }))
        // Without this request the session expires.
        .catch(() => {})
      this.#memberId = ''
    }
    this.#generationId = -1
  }
}
