/** Records of consumer and share groups: subscriptions, target and current assignments. */
import type { TopicId } from '@naru/model'
import type { MemberAssignment, MemberSubscription } from './consumer-member.ts'
import type { Partitions } from './partitions.ts'

interface GroupKeyedRecord<T extends string, V> {
  readonly type: T
  readonly groupId: string
  readonly value: V | null
  readonly isShareGroup?: true
}

interface MemberKeyedRecord<T extends string, V> extends GroupKeyedRecord<T, V> {
  readonly memberId: string
}

export interface GroupEpoch {
  readonly epoch: number
  /** Hash of the subscribed topics' metadata. A change triggers a new target assignment. */
  readonly metadataHash: bigint
  /** Only in share groups; see `ConsumerGroup.initialTopicIds`. */
  readonly initialTopicIds?: ReadonlyMap<string, TopicId> | undefined
}

export interface TargetEpoch {
  /** The group epoch for which the targets were computed. */
  readonly epoch: number
  /** Milliseconds since the epoch. */
  readonly timestamp: bigint
}

export type ConsumerRecord =
  | GroupKeyedRecord<'consumerGroup', GroupEpoch>
  | GroupKeyedRecord<'consumerTarget', TargetEpoch>
  | MemberKeyedRecord<'consumerMember', MemberSubscription>
  | MemberKeyedRecord<'consumerMemberTarget', Partitions>
  | MemberKeyedRecord<'consumerMemberAssignment', MemberAssignment>
