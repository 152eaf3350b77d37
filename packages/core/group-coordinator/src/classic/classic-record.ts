/**
 * The persisted form of a generation. Members that are still joining are omitted and rejoin after a
 * failover.
 */
import type { ClassicGroupRecord, ClassicGroupValue } from '../records.ts'
import { ClassicGroup } from './classic-group.ts'
import { memberMetadata } from './classic-member.ts'

export function toGroupRecord(group: ClassicGroup): ClassicGroupRecord {
  const { groupId, protocolType, protocolName, generationId, leaderId, stateTimestampMs } = group
  const members = [...group.members.values()].map((member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    rebalanceTimeout: member.rebalanceTimeoutMs,
    sessionTimeout: member.sessionTimeoutMs,
    subscription: memberMetadata(member, protocolName),
    assignment: member.assignment,
  }))
  return {
    type: 'classicGroup',
    groupId,
    value: {
      protocolType: protocolType ?? '',
      generation: generationId,
      protocol: protocolName,
      leader: leaderId,
      currentStateTimestamp: BigInt(stateTimestampMs),
      members,
    },
  }
}

/** Restores a group from its record. Session timeouts start once loading completes. */
export function fromGroupRecord(groupId: string, value: ClassicGroupValue): ClassicGroup {
  const timestampMs = Number(value.currentStateTimestamp)
  const group = new ClassicGroup(groupId, timestampMs)
  group.protocolType = value.protocolType === '' ? null : value.protocolType
  group.protocolName = value.protocol
  group.generationId = value.generation
  for (const member of value.members) {
    group.add({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeoutMs: member.rebalanceTimeout,
      sessionTimeoutMs: member.sessionTimeout,
      protocols: [{ name: value.protocol ?? '', metadata: member.subscription }],
      assignment: member.assignment,
      isNew: false,
      sessionDeadlineMs: Number.POSITIVE_INFINITY,
      awaitingJoin: undefined,
      awaitingSync: undefined,
    })
  }
  group.leaderId = value.leader
  if (value.members.length > 0) group.transitionTo('Stable', timestampMs)
  return group
}
