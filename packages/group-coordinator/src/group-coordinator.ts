/**
 * The core of the coordinator for one partition of `__consumer_offsets`. Requests produce records and answers; an answer may be sent when
 * the records before it are committed. After `replay` of all records it continues where another coordinator has stopped.
 */
import { type KafkaError, kafkaErrors, type NamedPartition, type TopicId } from '@naru/model'
import {
  ClassicGroup,
  type JoinedGroup,
  type JoinRequest,
  joinGroup,
  type MemberClaim,
  type SyncedGroup,
  type SyncRequest,
  syncGroup,
} from './classic/index.ts'
import * as consumer from './consumer/index.ts'
import type { GroupContext } from './context.ts'
import {
  commitRefusal,
  expire,
  type Group,
  heartbeat,
  leaveGroup,
  nextDeadlineOf,
  resume,
  subscribedTopics,
} from './group.ts'
import { type GroupSummary, type GroupView, summaryOf, viewOf } from './group-view.ts'
import { Groups } from './groups.ts'
import {
  type CommitRequest,
  CommittedOffsets,
  type GroupOffsets,
  isOffsetExpired,
  offsetToKeep,
} from './offsets/index.ts'
import { type Answer, type GroupOutput, Outbox } from './outbox.ts'
import type { GroupRecord } from './records.ts'
import type { GroupSettings } from './settings.ts'
import {
  isCommitTooLarge,
  isJoinTooLarge,
  isSubscriptionTooLarge,
  isSyncTooLarge,
} from './size-limits.ts'

/** `nowMs`: of the monotonic clock. `timestampMs`: since the epoch. */
export type Moment = Pick<GroupContext, 'nowMs' | 'timestampMs'>

/** The outcome for each part of a request. Undefined: done. */
export type Outcomes = readonly (KafkaError | undefined)[]

export class GroupCoordinator {
  readonly #settings: GroupSettings
  readonly #topics: consumer.GroupTopics
  readonly #groups = new Groups()
  readonly #outbox = new Outbox()
  readonly #offsets = new CommittedOffsets(this.#outbox)
  #nextDeadlineMs = Number.POSITIVE_INFINITY
  #retentionMs = Number.POSITIVE_INFINITY

  constructor(settings: GroupSettings, topics: consumer.GroupTopics) {
    this.#settings = settings
    this.#topics = topics
  }

  /** When to call `expire` next. It may find nothing to do. */
  get nextDeadlineMs(): number {
    return Math.min(this.#nextDeadlineMs, this.#retentionMs)
  }

  /** The output of all calls since the last `take`. */
  take(): GroupOutput {
    return this.#outbox.take()
  }

  joinGroup(request: JoinRequest, answer: Answer<JoinedGroup>, at: Moment): void {
    const { groupId, memberId, sessionTimeoutMs } = request
    const { sessionTimeoutMsMin, sessionTimeoutMsMax } = this.#settings
    const context = this.#context(at)
    if (sessionTimeoutMs < sessionTimeoutMsMin || sessionTimeoutMs > sessionTimeoutMsMax) {
      this.#outbox.answer(answer, kafkaErrors.INVALID_SESSION_TIMEOUT)
      return
    }
    if (this.#groups.get(groupId) === undefined && memberId !== '') {
      this.#outbox.answer(answer, kafkaErrors.UNKNOWN_MEMBER_ID)
      return
    }
    if (isJoinTooLarge(this.#groups.get(groupId), request)) {
      this.#outbox.answer(answer, kafkaErrors.GROUP_MAX_SIZE_REACHED)
      return
    }
    const group = this.#groups.joinedClassic(groupId, context)
    if (group.kind === 'classic') {
      joinGroup(group, request, answer, context)
      if (group.members.size + group.pendingMembers.size > 0) this.#groups.add(group)
      this.#awaitDeadlineOf(group)
    } else {
      this.#outbox.answer(answer, consumer.joinAsClassic(group, request, context))
      this.#awaitDeadlineOf(this.#groups.adapted(group, context))
    }
  }

  syncGroup(request: SyncRequest, answer: Answer<SyncedGroup>, at: Moment): void {
    const group = this.#groups.get(request.groupId)
    const context = this.#context(at)
    if (group === undefined) {
      this.#outbox.answer(answer, kafkaErrors.UNKNOWN_MEMBER_ID)
    } else if (isSyncTooLarge(request)) {
      this.#outbox.answer(answer, kafkaErrors.INVALID_REQUEST)
    } else if (group.kind === 'classic') {
      syncGroup(group, request, answer, context)
      this.#awaitDeadlineOf(group)
    } else {
      this.#outbox.answer(answer, consumer.syncAsClassic(group, request, context))
    }
  }

  heartbeat(
    { groupId, ...claim }: MemberClaim & { readonly groupId: string },
    answer: Answer<undefined>,
    at: Moment,
  ): void {
    const group = this.#groups.get(groupId)
    const refused =
      group === undefined
        ? kafkaErrors.UNKNOWN_MEMBER_ID
        : heartbeat(group, claim, this.#context(at))
    this.#outbox.answer(answer, refused)
  }

  leaveGroup(
    groupId: string,
    members: readonly Pick<MemberClaim, 'memberId' | 'groupInstanceId'>[],
    answer: Answer<Outcomes>,
    at: Moment,
  ): void {
    const group = this.#groups.get(groupId)
    const context = this.#context(at)
    const outcomes = members.map((member) =>
      group === undefined ? kafkaErrors.UNKNOWN_MEMBER_ID : leaveGroup(group, member, context),
    )
    if (group !== undefined) this.#awaitDeadlineOf(this.#groups.adapted(group, context))
    this.#outbox.answer(answer, outcomes)
  }

  /** Heartbeat of the consumer protocol (KIP-848), also to join and to leave. */
  consumerHeartbeat(
    request: consumer.ConsumerHeartbeat,
    answer: Answer<consumer.HeardMember>,
    at: Moment,
  ): void {
    if (isSubscriptionTooLarge(request)) {
      this.#outbox.answer(answer, kafkaErrors.INVALID_REQUEST)
      return
    }
    const context = this.#context(at)
    const group =
      consumer.invalidHeartbeat(request, context) ?? this.#groups.joinedConsumer(request, context)
    if ('code' in group) {
      this.#outbox.answer(answer, group)
      return
    }
    this.#outbox.answer(answer, consumer.heartbeat(group, request, context))
    const member = group.members.get(request.memberId)
    if (member === undefined) this.#awaitDeadlineOf(this.#groups.adapted(group, context))
    else this.#awaitUntil(consumer.expiryOf(member))
  }

  /** Commits all offsets of a request, except those with too much metadata. */
  commitOffsets(request: CommitRequest, answer: Answer<Outcomes>, at: Moment): void {
    if (isCommitTooLarge(request)) {
      this.#outbox.answer(answer, kafkaErrors.INVALID_COMMIT_OFFSET_SIZE)
      return
    }
    const { groupId, generationId, retentionMs, offsets } = request
    const context = this.#context(at)
    const group = this.#groups.get(groupId)
    const refused =
      group === undefined ? unknownGroup(generationId) : commitRefusal(group, request, context)
    if (refused !== undefined) {
      this.#outbox.answer(answer, refused)
      return
    }
    const outcomes = offsets.map((each) => {
      const value = offsetToKeep(each, retentionMs, context)
      if ('code' in value) return value
      const { topic, partition } = each
      this.#offsets.commit({ groupId, topic, partition }, value)
      return undefined
    })
    if (group === undefined) this.#groups.add(new ClassicGroup(groupId, at.timestampMs))
    this.#outbox.answer(answer, outcomes)
  }

  /** An unknown group has no offsets. `reader`: the member that asks, if given (KIP-848). */
  fetchOffsets(groupId: string, answer: Answer<GroupOffsets>, reader?: MemberClaim): void {
    const group = this.#groups.get(groupId)
    const refused =
      group?.kind === 'consumer' && reader !== undefined
        ? consumer.fetchRefusal(group, reader)
        : undefined
    this.#outbox.answer(answer, refused ?? this.#offsets.of(groupId))
  }

  deleteOffsets(
    groupId: string,
    partitions: readonly NamedPartition[],
    answer: Answer<Outcomes>,
    at: Moment,
  ): void {
    const group = this.#groups.get(groupId)
    if (group === undefined) {
      this.#outbox.answer(answer, kafkaErrors.GROUP_ID_NOT_FOUND)
      return
    }
    const subscribed = subscribedTopics(group, this.#context(at))
    if (subscribed === undefined) {
      this.#outbox.answer(answer, kafkaErrors.NON_EMPTY_GROUP)
      return
    }
    const outcomes = partitions.map(({ topic, partition }) => {
      if (subscribed.has(topic)) return kafkaErrors.GROUP_SUBSCRIBED_TO_TOPIC
      this.#offsets.forget(
        groupId,
        (offset) => offset.topic === topic && offset.partition === partition,
      )
      return undefined
    })
    this.#outbox.answer(answer, outcomes)
  }

  deleteGroup(groupId: string, answer: Answer<undefined>): void {
    const group = this.#groups.get(groupId)
    const refused =
      group === undefined
        ? kafkaErrors.GROUP_ID_NOT_FOUND
        : group.state === 'Empty'
          ? undefined
          : kafkaErrors.NON_EMPTY_GROUP
    if (refused === undefined && group !== undefined) this.#deleteGroup(group)
    this.#outbox.answer(answer, refused)
  }

  describeGroup(groupId: string, answer: Answer<GroupView>): void {
    const group = this.#groups.get(groupId)
    this.#outbox.answer(
      answer,
      group?.kind === 'classic' ? viewOf(group) : kafkaErrors.GROUP_ID_NOT_FOUND,
    )
  }

  describeConsumerGroup(
    groupId: string,
    answer: Answer<consumer.ConsumerGroupView>,
    at: Moment,
  ): void {
    const group = this.#groups.get(groupId)
    this.#outbox.answer(
      answer,
      group?.kind === 'consumer'
        ? consumer.consumerViewOf(group, this.#context(at))
        : kafkaErrors.GROUP_ID_NOT_FOUND,
    )
  }

  listGroups(answer: Answer<readonly GroupSummary[]>): void {
    this.#outbox.answer(answer, this.#groups.all().map(summaryOf))
  }

  /** Deletes the offsets of deleted topics. */
  forgetTopics(isDeleted: (topicId: TopicId) => boolean): void {
    for (const groupId of this.#offsets.groupIds()) {
      this.#offsets.forget(groupId, ({ value }) => isDeleted(value.topicId))
    }
  }

  replay(record: GroupRecord): void {
    if (record.type === 'offset') this.#offsets.replay(record)
    this.#groups.replay(record)
  }

  /** Called after the replay: the timeouts of members start. */
  begin(at: Moment): void {
    const context = this.#context(at)
    for (const group of this.#groups.all()) {
      resume(group, context)
      this.#awaitDeadlineOf(group)
    }
    this.#retentionMs = at.nowMs + this.#settings.retentionCheckMs
  }

  /** Removes members that have expired, and old offsets. */
  expire(at: Moment): void {
    const context = this.#context(at)
    this.#nextDeadlineMs = Number.POSITIVE_INFINITY
    for (const group of this.#groups.all()) {
      if (nextDeadlineOf(group) > at.nowMs) {
        this.#awaitDeadlineOf(group)
        continue
      }
      expire(group, context)
      this.#awaitDeadlineOf(this.#groups.adapted(group, context))
    }
    if (this.#retentionMs > at.nowMs) return
    this.#retentionMs = at.nowMs + this.#settings.retentionCheckMs
    for (const group of this.#groups.all()) this.#expireOffsets(group, context)
  }

  #expireOffsets(group: Group, context: GroupContext): void {
    const { groupId } = group
    this.#offsets.forget(groupId, (offset) => isOffsetExpired(group, offset, context))
    const hasPending = group.kind === 'classic' && group.pendingMembers.size > 0
    const isUsed = group.state !== 'Empty' || hasPending
    if (!isUsed && this.#offsets.of(groupId).size === 0) this.#deleteGroup(group)
  }

  #deleteGroup(group: Group): void {
    this.#offsets.forget(group.groupId, () => true)
    this.#groups.delete(group, { outbox: this.#outbox })
  }

  #context(at: Moment): GroupContext {
    return { ...at, settings: this.#settings, topics: this.#topics, outbox: this.#outbox }
  }

  #awaitDeadlineOf(group: Group): void {
    this.#awaitUntil(nextDeadlineOf(group))
  }

  #awaitUntil(deadlineMs: number): void {
    this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, deadlineMs)
  }
}

/** A commit without a generation may create a group. One of a member means that its group is gone. */
function unknownGroup(generationId: number): KafkaError | undefined {
  return generationId < 0 ? undefined : kafkaErrors.ILLEGAL_GENERATION
}
