/** Converts consumer groups to protobuf messages. */
import type { GroupMemberView, GroupView, PartitionLag } from '@naru/client'
import { invalidField } from '../calls/rejection.ts'

export const missingGroup = invalidField('group', 'group is required')

export const groupTypes: Readonly<Record<string, string>> = {
  classic: 'GROUP_TYPE_CLASSIC',
  consumer: 'GROUP_TYPE_CONSUMER',
}

export function groupMessage({ groupId, type, state, assignor, coordinator, members }: GroupView) {
  return {
    group: groupId,
    type: groupTypes[type],
    state,
    assignor,
    coordinatorId: coordinator,
    members: members.map(memberMessage),
  }
}

function memberMessage({ instanceId, assigned, subscribed, ...member }: GroupMemberView) {
  return { ...member, instanceId: instanceId ?? '', partitions: assigned, topics: subscribed }
}

export function offsetMessage({ topic, partition, committed, end, lag }: PartitionLag) {
  return {
    topic,
    partition,
    offset: committed?.toString(),
    endOffset: end?.toString(),
    lag: lag?.toString(),
  }
}
