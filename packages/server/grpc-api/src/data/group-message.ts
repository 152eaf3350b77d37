/** Converts consumer groups to protobuf messages. */
import type { GroupMemberView, GroupView, PartitionLag } from '@naru/client'
import type { GetGroupResponse, GroupOffset, GroupType } from '@naru/proto/v1'
import { invalidField } from '../calls/rejection.ts'

export const missingGroup = invalidField('group', 'group is required')

const groupTypes: Readonly<Record<string, GroupType>> = {
  classic: 'GROUP_TYPE_CLASSIC',
  consumer: 'GROUP_TYPE_CONSUMER',
  share: 'GROUP_TYPE_SHARE',
}

export function groupTypeOf(type: string): GroupType {
  return groupTypes[type] ?? 'GROUP_TYPE_UNSPECIFIED'
}

export function groupMessage({
  groupId,
  type,
  state,
  assignor,
  coordinator,
  members,
}: GroupView): GetGroupResponse {
  return {
    group: groupId,
    type: groupTypeOf(type),
    state,
    assignor,
    coordinatorId: coordinator,
    members: members.map(memberMessage),
  }
}

function memberMessage({ instanceId, assigned, subscribed, ...member }: GroupMemberView) {
  return { ...member, instanceId: instanceId ?? '', partitions: assigned, topics: subscribed }
}

export function offsetMessage({
  topic,
  partition,
  committed,
  end,
  lag,
  deleted,
}: PartitionLag): GroupOffset {
  return {
    topic,
    partition,
    offset: committed?.toString(),
    endOffset: end?.toString(),
    lag: lag?.toString(),
    deleted: deleted?.toString(),
  }
}
