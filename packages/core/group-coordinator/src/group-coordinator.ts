/**
 * The coordinator state machine for one partition of `__consumer_offsets`. Requests produce records
 * and responses; a response may be sent once the preceding records are committed. Replaying the
 * records restores the state after failover.
 */
import {
  isError,
  type KafkaError,
  kafkaErrors,
  type Result,
  type TopicId,
  type TopicPartition,
} from '@naru/model'
import {
  ClassicGroup,
  type JoinedGroup,
  type JoinRequest,
  joinGroup,
  type MemberIdentity,
  type SyncedGroup,
  type SyncRequest,
  syncGroup,
} from './classic/index.ts'
import * as consumer from './consumer/index.ts'
import type { GroupContext } from './context.ts'
import {
  expire,
  type Group,
  heartbeat,
  isOffsetExpired,
  leaveGroup,
  nextDeadline,
  restartTimeouts,
  subscribedTopics,
  validateOffsetCommit,
} from './group.ts'
import { type GroupSummary, type GroupView, toGroupSummary, toGroupView } from './group-view.ts'
import { Groups } from './groups.ts'
import {
  commitGrowth,
  emptyGroupBytes,
  type GroupCaller,
  GroupOwners,
  groupBytes,
  type Holding,
  heartbeatGrowth,
  isCommitTooLarge,
  isJoinTooLarge,
  isSubscriptionTooLarge,
  isSyncTooLarge,
  joinGrowth,
  type StateQuota,
  syncGrowth,
} from './limits/index.ts'
import {
  type CommitRequest,
  CommittedOffsets,
  type GroupOffsets,
  toCommittedOffset,
} from './offsets/index.ts'
import { type GroupOutput, Outbox, type Responder } from './outbox.ts'
import type { GroupRecord } from './records.ts'
import * as share from './share/index.ts'

type GroupSettings = GroupContext['settings']

/** `nowMs` is monotonic time; `timestampMs` is wall-clock time since the Unix epoch. */
export type ClockReading = Pick<GroupContext, 'nowMs' | 'timestampMs'>

/** One error per request item; undefined means success. */
export type Outcomes = readonly (KafkaError | undefined)[]

export interface GroupProgress {
  readonly groupId: string
  readonly memberCount: number
  readonly offsets: GroupOffsets
}

export class GroupCoordinator {
  readonly #settings: GroupSettings
  readonly #topics: consumer.GroupTopics
  readonly #owners: GroupOwners
  readonly #groups = new Groups()
  readonly #shareGroups = new share.ShareGroups(this.#groups)
  readonly #outbox = new Outbox()
  readonly #offsets = new CommittedOffsets(this.#outbox)
  #nextDeadlineMs = Number.POSITIVE_INFINITY
  #nextRetentionCheckMs = Number.POSITIVE_INFINITY

  constructor(settings: GroupSettings, topics: consumer.GroupTopics, quota?: StateQuota) {
    this.#owners = new GroupOwners(quota, (groupId) => this.#groups.get(groupId) !== undefined)
    this.#settings = settings
    this.#topics = topics
  }

  /** A lower bound on the time at which `expire` must next be called. */
  get nextDeadlineMs(): number {
    return Math.min(this.#nextDeadlineMs, this.#nextRetentionCheckMs)
  }

  /** Estimates the memory of each group with its offsets, in linear time. */
  measure(): Holding[] {
    this.#owners.prune()
    return this.#groups
      .all()
      .map((group) => this.#owners.measure(group.groupId, groupBytes(group, this.#offsets)))
  }

  /** For monitoring only: includes changes whose records are not committed yet. */
  *progress(): Generator<GroupProgress> {
    for (const { groupId, kind, members } of this.#groups.all())
      if (kind !== 'share')
        yield { groupId, memberCount: members.size, offsets: this.#offsets.get(groupId) }
  }

  /** Returns and clears the pending records and responses. */
  drain(): GroupOutput {
    return this.#outbox.drain()
  }

  joinGroup(
    request: JoinRequest & GroupCaller,
    respond: Responder<JoinedGroup>,
    time: ClockReading,
  ): void {
    const { groupId, memberId, sessionTimeoutMs } = request
    const { minSessionTimeoutMs, maxSessionTimeoutMs } = this.#settings
    const context = this.#context(time)
    if (sessionTimeoutMs < minSessionTimeoutMs || sessionTimeoutMs > maxSessionTimeoutMs) {
      this.#outbox.respond(respond, kafkaErrors.INVALID_SESSION_TIMEOUT)
      return
    }
    if (this.#groups.get(groupId) === undefined && memberId !== '') {
      this.#outbox.respond(respond, kafkaErrors.UNKNOWN_MEMBER_ID)
      return
    }
    if (this.#groups.get(groupId)?.kind === 'share') {
      this.#outbox.respond(respond, kafkaErrors.INCONSISTENT_GROUP_PROTOCOL)
      return
    }
    if (isJoinTooLarge(this.#groups.get(groupId), request)) {
      this.#outbox.respond(respond, kafkaErrors.GROUP_MAX_SIZE_REACHED)
      return
    }
    const growth = joinGrowth(this.#groups.get(groupId), request)
    if (!this.#admit(request, growth, respond, time)) return
    const group = this.#groups.resolveForJoin(groupId, context)
    if (group.kind === 'classic') {
      joinGroup(group, request, respond, context)
      if (group.members.size + group.pendingMembers.size > 0) this.#groups.add(group)
      this.#trackGroupDeadline(group)
    } else {
      this.#outbox.respond(respond, consumer.joinAsClassic(group, request, context))
      this.#trackGroupDeadline(this.#groups.maybeDowngrade(group, context))
    }
  }

  syncGroup(
    request: SyncRequest & GroupCaller,
    respond: Responder<SyncedGroup>,
    time: ClockReading,
  ): void {
    const group = this.#groups.getUnlessShare(request.groupId)
    const context = this.#context(time)
    if (group === undefined) {
      this.#outbox.respond(respond, kafkaErrors.UNKNOWN_MEMBER_ID)
    } else if (isSyncTooLarge(request)) {
      this.#outbox.respond(respond, kafkaErrors.INVALID_REQUEST)
    } else if (group.kind === 'classic') {
      if (!this.#admit(request, syncGrowth(group, request), respond, time)) return
      syncGroup(group, request, respond, context)
      this.#trackGroupDeadline(group)
    } else {
      this.#outbox.respond(respond, consumer.syncAsClassic(group, request, context))
    }
  }

  heartbeat(
    { groupId, ...identity }: MemberIdentity & { readonly groupId: string },
    respond: Responder<undefined>,
    time: ClockReading,
  ): void {
    const group = this.#groups.getUnlessShare(groupId)
    const error =
      group === undefined
        ? kafkaErrors.UNKNOWN_MEMBER_ID
        : heartbeat(group, identity, this.#context(time))
    this.#outbox.respond(respond, error)
  }

  leaveGroup(
    groupId: string,
    members: readonly Pick<MemberIdentity, 'memberId' | 'groupInstanceId'>[],
    respond: Responder<Outcomes>,
    time: ClockReading,
  ): void {
    const group = this.#groups.getUnlessShare(groupId)
    const context = this.#context(time)
    const outcomes = members.map((member) =>
      group === undefined ? kafkaErrors.UNKNOWN_MEMBER_ID : leaveGroup(group, member, context),
    )
    if (group !== undefined) this.#trackGroupDeadline(this.#groups.maybeDowngrade(group, context))
    this.#outbox.respond(respond, outcomes)
  }

  /** Handles ConsumerGroupHeartbeat (KIP-848), including joins and leaves. */
  consumerHeartbeat(
    request: consumer.ConsumerHeartbeat & GroupCaller,
    respond: Responder<consumer.ConsumerHeartbeatResult>,
    time: ClockReading,
  ): void {
    const resolve = (context: GroupContext) =>
      consumer.validateHeartbeat(request, context) ??
      this.#groups.resolveForHeartbeat(request, context)
    this.#heartbeat(request, resolve, respond, time)
  }

  /** Handles ShareGroupHeartbeat (KIP-932), including joins and leaves. */
  shareHeartbeat(
    request: share.ShareHeartbeat & GroupCaller,
    respond: Responder<consumer.ConsumerHeartbeatResult>,
    time: ClockReading,
  ): void {
    const resolve = (context: GroupContext) =>
      share.validateHeartbeat(request) ?? this.#shareGroups.resolveForHeartbeat(request, context)
    this.#heartbeat(share.toConsumerHeartbeat(request), resolve, respond, time)
  }

  /** Whether share-partition state may be created for the group. */
  isShareGroup(groupId: string): boolean {
    return this.#shareGroups.has(groupId)
  }

  /** Whether a topic was created after the share group subscribed to its name. */
  isNewShareTopic(groupId: string, name: string, topicId: TopicId): Result<boolean> {
    return this.#shareGroups.isNewTopic(groupId, name, topicId)
  }

  /** Keeps an empty share group empty until the returned function is called. */
  beginShareGroupChange(
    request: GroupCaller & { readonly change: share.ShareGroupChange },
    respond: Responder<undefined>,
    time: ClockReading,
  ): (() => void) | undefined {
    const { groupId, change } = request
    const isCreating = change === 'alterOffsets' && this.#groups.get(groupId) === undefined
    if (isCreating && !this.#admit(request, emptyGroupBytes(groupId), respond, time)) return
    const end = this.#shareGroups.beginChange(groupId, change, this.#context(time))
    this.#outbox.respond(respond, isError(end) ? end : undefined)
    return isError(end) ? undefined : end
  }

  #heartbeat(
    request: consumer.ConsumerHeartbeat & GroupCaller,
    resolve: (context: GroupContext) => Result<consumer.ConsumerGroup>,
    respond: Responder<consumer.ConsumerHeartbeatResult>,
    time: ClockReading,
  ): void {
    if (isSubscriptionTooLarge(request)) {
      this.#outbox.respond(respond, kafkaErrors.INVALID_REQUEST)
      return
    }
    const growth = heartbeatGrowth(this.#groups.get(request.groupId), request)
    if (!this.#admit(request, growth, respond, time)) return
    const context = this.#context(time)
    const group = resolve(context)
    if (isError(group)) {
      this.#outbox.respond(respond, group)
      return
    }
    this.#outbox.respond(respond, consumer.heartbeat(group, request, context))
    const member = group.members.get(request.memberId)
    if (member === undefined) this.#trackGroupDeadline(this.#groups.maybeDowngrade(group, context))
    else this.#trackDeadline(consumer.memberDeadline(member))
  }

  /** Commits the offsets of a request, rejecting individually those with oversized metadata. */
  commitOffsets(
    request: CommitRequest & GroupCaller,
    respond: Responder<Outcomes>,
    time: ClockReading,
  ): void {
    if (isCommitTooLarge(request)) {
      this.#outbox.respond(respond, kafkaErrors.INVALID_COMMIT_OFFSET_SIZE)
      return
    }
    const { groupId, retentionMs, offsets } = request
    const context = this.#context(time)
    const group = this.#groups.get(groupId)
    const error = validateOffsetCommit(group, request, context)
    if (error !== undefined) {
      this.#outbox.respond(respond, error)
      return
    }
    const growth = commitGrowth(this.#offsets.get(groupId), request)
    if (!this.#admit(request, growth, respond, time)) return
    const outcomes = offsets.map((offset) => {
      const value = toCommittedOffset(offset, retentionMs, context)
      if (isError(value)) return value
      const { topic, partition } = offset
      this.#offsets.commit({ groupId, topic, partition }, value, request.producerId)
      return undefined
    })
    if (group === undefined) this.#groups.add(new ClassicGroup(groupId, time.timestampMs))
    this.#outbox.respond(respond, outcomes)
  }

  /** An unknown group has no offsets. `member` identifies the requester, if provided (KIP-848). */
  fetchOffsets(groupId: string, respond: Responder<GroupOffsets>, member?: MemberIdentity): void {
    const group = this.#groups.get(groupId)
    const error =
      group?.kind === 'consumer' && member !== undefined
        ? consumer.validateOffsetFetch(group, member)
        : undefined
    this.#outbox.respond(respond, error ?? this.#offsets.get(groupId))
  }

  /** The partitions for which an open transaction has committed an offset. */
  unstablePartitions(groupId: string): readonly TopicPartition[] {
    return this.#offsets.pending.ofGroup(groupId)
  }

  completeTransaction(producerId: bigint, isCommit: boolean): void {
    this.#offsets.completeTransaction(producerId, isCommit)
  }

  deleteOffsets(
    groupId: string,
    partitions: readonly TopicPartition[],
    respond: Responder<Outcomes>,
    time: ClockReading,
  ): void {
    const group = this.#groups.getUnlessShare(groupId)
    if (group === undefined) {
      this.#outbox.respond(respond, kafkaErrors.GROUP_ID_NOT_FOUND)
      return
    }
    const subscribed = subscribedTopics(group, this.#context(time))
    if (subscribed === undefined) {
      this.#outbox.respond(respond, kafkaErrors.NON_EMPTY_GROUP)
      return
    }
    const outcomes = partitions.map(({ topic, partition }) => {
      if (subscribed.has(topic)) return kafkaErrors.GROUP_SUBSCRIBED_TO_TOPIC
      this.#offsets.deleteIf(
        groupId,
        (offset) => offset.topic === topic && offset.partition === partition,
      )
      return undefined
    })
    this.#outbox.respond(respond, outcomes)
  }

  deleteGroup(groupId: string, respond: Responder<undefined>): void {
    const group = this.#groups.get(groupId)
    const error =
      group === undefined
        ? kafkaErrors.GROUP_ID_NOT_FOUND
        : group.state === 'Empty'
          ? undefined
          : kafkaErrors.NON_EMPTY_GROUP
    if (error === undefined && group !== undefined) this.#deleteGroup(group)
    this.#outbox.respond(respond, error)
  }

  describeGroup(groupId: string, respond: Responder<GroupView>): void {
    const group = this.#groups.get(groupId)
    this.#outbox.respond(
      respond,
      group?.kind === 'classic' ? toGroupView(group) : kafkaErrors.GROUP_ID_NOT_FOUND,
    )
  }

  describeConsumerGroup(
    groupId: string,
    respond: Responder<consumer.ConsumerGroupView>,
    time: ClockReading,
  ): void {
    const group = this.#groups.get(groupId)
    this.#outbox.respond(
      respond,
      group?.kind === 'consumer'
        ? consumer.toConsumerGroupView(group, this.#context(time))
        : kafkaErrors.GROUP_ID_NOT_FOUND,
    )
  }

  describeShareGroup(
    groupId: string,
    respond: Responder<consumer.ConsumerGroupView>,
    time: ClockReading,
  ): void {
    const group = this.#shareGroups.get(groupId)
    const view = isError(group) ? group : consumer.toConsumerGroupView(group, this.#context(time))
    this.#outbox.respond(respond, view)
  }

  listGroups(respond: Responder<readonly GroupSummary[]>): void {
    this.#outbox.respond(respond, this.#groups.all().map(toGroupSummary))
  }

  /** Deletes the offsets of deleted topics. */
  onTopicsDeleted(isDeleted: (topicId: TopicId) => boolean): void {
    for (const groupId of this.#offsets.groupIds()) {
      this.#offsets.deleteIf(groupId, ({ value }) => isDeleted(value.topicId))
    }
  }

  replay(record: GroupRecord, producerId?: bigint): void {
    if (record.type === 'offset') this.#offsets.replay(record, producerId)
    this.#groups.replay(record)
  }

  /** Called after replay. Starts the member timeouts. */
  onLoaded(time: ClockReading): void {
    const context = this.#context(time)
    for (const group of this.#groups.all()) {
      restartTimeouts(group, context)
      this.#trackGroupDeadline(group)
    }
    this.#nextRetentionCheckMs = time.nowMs + this.#settings.retentionCheckMs
  }

  /** Removes expired members and offsets. */
  expire(time: ClockReading): void {
    const context = this.#context(time)
    this.#nextDeadlineMs = Number.POSITIVE_INFINITY
    for (const group of this.#groups.all()) {
      if (nextDeadline(group) > time.nowMs) {
        this.#trackGroupDeadline(group)
        continue
      }
      expire(group, context)
      this.#trackGroupDeadline(this.#groups.maybeDowngrade(group, context))
    }
    if (this.#nextRetentionCheckMs > time.nowMs) return
    this.#nextRetentionCheckMs = time.nowMs + this.#settings.retentionCheckMs
    for (const group of this.#groups.all()) this.#expireOffsets(group, context)
  }

  #expireOffsets(group: Group, context: GroupContext): void {
    // As in Kafka, a share group keeps its position until it is deleted.
    if (group.kind === 'share') return
    const { groupId } = group
    const { pending } = this.#offsets
    this.#offsets.deleteIf(
      groupId,
      (offset) => !pending.has({ ...offset, groupId }) && isOffsetExpired(group, offset, context),
    )
    const hasPending = group.kind === 'classic' && group.pendingMembers.size > 0
    const isUsed = group.state !== 'Empty' || hasPending || pending.ofGroup(groupId).length > 0
    if (!isUsed && this.#offsets.get(groupId).size === 0) this.#deleteGroup(group)
  }

  #deleteGroup(group: Group): void {
    this.#offsets.deleteIf(group.groupId, () => true)
    this.#groups.delete(group, { outbox: this.#outbox })
    this.#owners.delete(group.groupId)
  }

  /** Responds with a retriable error if the caller may not add `bytes` to the group. */
  #admit<T>(
    caller: GroupCaller,
    bytes: number,
    respond: Responder<T>,
    time: ClockReading,
  ): boolean {
    const isAdmitted = this.#owners.admit(caller, bytes, time.nowMs)
    if (!isAdmitted) this.#outbox.respond(respond, kafkaErrors.COORDINATOR_NOT_AVAILABLE)
    return isAdmitted
  }

  #context(time: ClockReading): GroupContext {
    return { ...time, settings: this.#settings, topics: this.#topics, outbox: this.#outbox }
  }

  #trackGroupDeadline(group: Group): void {
    this.#trackDeadline(nextDeadline(group))
  }

  #trackDeadline(deadlineMs: number): void {
    this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, deadlineMs)
  }
}
