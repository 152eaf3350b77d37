/**
 * A group that uses the consumer protocol (KIP-848), in which the coordinator assigns partitions.
 * The group epoch is bumped when members or topics change, and each member then reconciles
 * independently toward its target assignment. Persistent state changes only through `replay`.
 *
 * A share group (KIP-932) is the same, except that its members do not own their partitions: several
 * may have the same one, and none has to revoke anything.
 */
import { type TopicId, topicPartitionKey } from '@naru/model'
import type { GroupContext } from '../context.ts'
import { EarliestDeadline } from '../earliest-deadline.ts'
import { Tally } from '../tally.ts'
import {
  type ConsumerMember,
  emptySubscription,
  initialAssignment,
  type MemberAssignment,
  type MemberSubscription,
  memberDeadline,
} from './consumer-member.ts'
import type { ConsumerRecord } from './consumer-records.ts'
import { GroupSubscriptions } from './group-subscriptions.ts'
import { noPartitions } from './partitions.ts'
import type { PendingTarget } from './pending-target.ts'

export type ConsumerState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable'

export class ConsumerGroup {
  readonly kind: 'consumer' | 'share'
  readonly protocolType: string
  readonly groupId: string
  epoch = 0
  metadataHash = 0n
  /**
   * The id that each topic name had when a share group subscribed to it, or the zero id if there
   * was no such topic. A topic with another id was created later.
   */
  initialTopicIds: ReadonlyMap<string, TopicId> | undefined
  /** The group epoch for which the targets were computed. */
  targetEpoch = 0
  /** The target assignment that is being computed. It is not stored. */
  pendingTarget: PendingTarget | undefined
  /** Monotonic time at which the target assignment was last computed. */
  lastAssignmentMs = Number.NEGATIVE_INFINITY
  /** The `GroupTopics` version for which the metadata hash is current, if any. */
  topicsVersion: number | undefined
  /** Wall-clock time at which the group became empty. After loading, that of its last record. */
  stateTimestampMs = 0
  readonly subscriptions = new GroupSubscriptions(() => {
    this.topicsVersion = undefined
  })
  readonly earliestDeadline = new EarliestDeadline(() => this.#members.values().map(memberDeadline))
  /** In join order. */
  readonly #members = new Map<string, ConsumerMember>()
  readonly #staticMembers = new Map<string, string>()
  /** The current owner of each partition, including partitions pending revocation. */
  readonly #owners = new Map<string, string>()
  /** The epochs of the members that have reached their target assignment. */
  readonly #stableEpochs = new Tally<number>()

  constructor(groupId: string, kind: ConsumerGroup['kind'] = 'consumer') {
    this.kind = kind
    this.protocolType = kind
    this.groupId = groupId
  }

  get members(): ReadonlyMap<string, ConsumerMember> {
    return this.#members
  }

  getOrCreateMember(memberId: string): ConsumerMember {
    const existing = this.#members.get(memberId)
    if (existing !== undefined) return existing
    const member: ConsumerMember = {
      memberId,
      subscription: emptySubscription,
      visibleMatches: undefined,
      assignment: initialAssignment,
      assignmentEpochs: new Map(),
      target: noPartitions,
      sessionDeadlineMs: Number.POSITIVE_INFINITY,
      rebalanceDeadlineMs: Number.POSITIVE_INFINITY,
    }
    this.#members.set(memberId, member)
    this.#countEpoch(member, 1)
    return member
  }

  staticMember(instanceId: string): ConsumerMember | undefined {
    return this.#members.get(this.#staticMembers.get(instanceId) ?? '')
  }

  get state(): ConsumerState {
    if (this.#members.size === 0) return 'Empty'
    if (this.kind === 'share') return 'Stable'
    if (this.epoch > this.targetEpoch) return 'Assigning'
    const isReconciled = this.#stableEpochs.count(this.targetEpoch) === this.#members.size
    return isReconciled ? 'Stable' : 'Reconciling'
  }

  setSessionDeadline(member: ConsumerMember, deadlineMs: number): void {
    member.sessionDeadlineMs = deadlineMs
    this.earliestDeadline.include(deadlineMs)
  }

  setRebalanceDeadline(member: ConsumerMember, deadlineMs: number): void {
    member.rebalanceDeadlineMs = deadlineMs
    this.earliestDeadline.include(deadlineMs)
  }

  /** Whether no other member owns the partition. */
  isFree(topicId: TopicId, partition: number, { memberId }: ConsumerMember): boolean {
    return (this.#owners.get(topicPartitionKey(topicId, partition)) ?? memberId) === memberId
  }

  /** Queues the record for writing and applies it to the group. */
  append(record: ConsumerRecord, { outbox }: GroupContext): void {
    outbox.write(this.toRecord(record))
    this.replay(record)
  }

  /** Marks the record with the type of this group, which selects its stored format. */
  toRecord(record: ConsumerRecord): ConsumerRecord {
    return this.kind === 'share' ? { ...record, isShareGroup: true } : record
  }

  /** Applies a record. Compaction may have removed earlier ones. */
  replay(record: ConsumerRecord): void {
    switch (record.type) {
      case 'consumerGroup':
        this.epoch = record.value?.epoch ?? 0
        this.metadataHash = record.value?.metadataHash ?? 0n
        this.initialTopicIds = record.value?.initialTopicIds
        return
      case 'consumerTarget':
        this.targetEpoch = record.value?.epoch ?? 0
        this.pendingTarget = undefined
        return
      case 'consumerMember':
        if (record.value === null) this.#remove(record.memberId)
        else this.#subscribe(this.getOrCreateMember(record.memberId), record.value)
        return
      case 'consumerMemberTarget':
        if (record.value === null && !this.#members.has(record.memberId)) return
        this.getOrCreateMember(record.memberId).target = record.value ?? noPartitions
        return
      case 'consumerMemberAssignment':
        if (record.value === null && !this.#members.has(record.memberId)) return
        this.#assign(this.getOrCreateMember(record.memberId), record.value ?? initialAssignment)
    }
  }

  #subscribe(member: ConsumerMember, subscription: MemberSubscription): void {
    const { instanceId } = subscription
    this.#releaseInstanceId(member)
    if (instanceId !== null) this.#staticMembers.set(instanceId, member.memberId)
    const hasSamePattern = subscription.topicPattern === member.subscription.topicPattern
    const matches = hasSamePattern ? member.visibleMatches : undefined
    this.subscriptions.update(member, subscription, matches)
  }

  #assign(member: ConsumerMember, assignment: MemberAssignment): void {
    this.#release(member)
    const owned = [...ownedPartitionKeys(assignment)]
    if (this.kind === 'consumer')
      for (const partition of owned) this.#owners.set(partition, member.memberId)
    const { memberEpoch } = assignment
    member.assignmentEpochs = new Map(
      owned.map((key) => [key, member.assignmentEpochs.get(key) ?? memberEpoch]),
    )
    member.assignment = assignment
    this.#countEpoch(member, 1)
  }

  #release(member: ConsumerMember): void {
    this.#countEpoch(member, -1)
    for (const partition of member.assignmentEpochs.keys()) {
      if (this.#owners.get(partition) === member.memberId) this.#owners.delete(partition)
    }
  }

  #countEpoch({ assignment }: ConsumerMember, delta: 1 | -1): void {
    if (assignment.state === 'stable') this.#stableEpochs.add(assignment.memberEpoch, delta)
  }

  #remove(memberId: string): void {
    const member = this.#members.get(memberId)
    if (member === undefined) return
    this.#release(member)
    this.#releaseInstanceId(member)
    this.subscriptions.remove(member)
    this.#members.delete(memberId)
    if (this.#members.size === 0) this.earliestDeadline.reset()
  }

  #releaseInstanceId({ memberId, subscription: { instanceId } }: ConsumerMember): void {
    if (instanceId !== null && this.#staticMembers.get(instanceId) === memberId) {
      this.#staticMembers.delete(instanceId)
    }
  }
}

function* ownedPartitionKeys({ assigned, revoking }: MemberAssignment): Generator<string> {
  for (const [topicId, partitions] of [...assigned, ...revoking]) {
    for (const partition of partitions) yield topicPartitionKey(topicId, partition)
  }
}
