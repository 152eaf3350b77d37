/** Groups as an administrator sees them. */
import {
  type apis,
  consumerAssignment,
  consumerSubscription,
  type ResponseOf,
} from '@naru/protocol'
import { type NamedPartition, namedPartitions } from '../partition-views.ts'

export interface GroupListing {
  readonly groupId: string
  /** `classic`, `consumer` and others. Empty from brokers before Kafka 3.8. */
  readonly type: string
  /** `consumer` for consumers. Others, such as Kafka Connect, assign other things than partitions. */
  readonly protocolType: string
  /** Empty from brokers before Kafka 2.6. */
  readonly state: string
}

export interface GroupMemberView {
  readonly memberId: string
  /** Of static members. */
  readonly instanceId: string | null
  readonly clientId: string
  readonly host: string
  /** Empty during a rebalance, and for other things than partitions. */
  readonly assigned: readonly NamedPartition[]
  readonly subscribed: readonly string[]
}

export interface GroupView {
  readonly groupId: string
  readonly type: 'classic' | 'consumer'
  readonly protocolType: string
  readonly state: string
  /** How partitions are assigned; empty without members. */
  readonly assignor: string
  /** Undefined for classic groups. */
  readonly epoch: number | undefined
  /** Node id of the broker. */
  readonly coordinator: number
  readonly members: readonly GroupMemberView[]
}

type ClassicGroup = ResponseOf<typeof apis.describeGroups>['groups'][number]
type ConsumerGroup = ResponseOf<typeof apis.consumerGroupDescribe>['groups'][number]

export function classicGroupView(group: ClassicGroup, coordinator: number): GroupView {
  const { groupId, protocolType, groupState: state, protocolData: assignor } = group
  const isConsumer = protocolType === 'consumer'
  const members = group.members.map((member): GroupMemberView => {
    const { memberId, groupInstanceId: instanceId, clientId, clientHost } = member
    const { memberMetadata, memberAssignment } = member
    const assignment = isConsumer ? consumerAssignment.tryDecode(memberAssignment) : undefined
    const subscription = isConsumer ? consumerSubscription.tryDecode(memberMetadata) : undefined
    return {
      ...{ memberId, instanceId, clientId, host: clientHost },
      assigned: namedPartitions(assignment?.assignedPartitions ?? []),
      subscribed: subscription?.topics ?? [],
    }
  })
  const known = { groupId, protocolType, state, assignor, coordinator }
  return { ...known, type: 'classic', epoch: undefined, members }
}

export function consumerGroupView(group: ConsumerGroup, coordinator: number): GroupView {
  const { groupId, groupState: state, groupEpoch: epoch, assignorName: assignor } = group
  const members = group.members.map((member): GroupMemberView => {
    const { memberId, instanceId, clientId, clientHost, subscribedTopicNames } = member
    const { subscribedTopicRegex: expression, assignment } = member
    const partitions = assignment.topicPartitions.map(({ topicName, partitions: numbers }) => {
      return { topic: topicName, partitions: numbers }
    })
    return {
      ...{ memberId, instanceId, clientId, host: clientHost },
      assigned: namedPartitions(partitions),
      subscribed: expression ? [...subscribedTopicNames, expression] : subscribedTopicNames,
    }
  })
  const known = { groupId, protocolType: 'consumer', state, assignor, coordinator }
  return { ...known, type: 'consumer', epoch, members }
}
