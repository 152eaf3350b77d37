import type { TopicId } from '@naru/model'
import { consumerAssignment } from '@naru/protocol'
import { type ClassicGroup, emptyBuffer, memberMetadata } from './classic/index.ts'
import type { Group } from './group.ts'
import type { CommittedOffset, GroupOffsets } from './offsets/index.ts'

export interface GroupSummary {
  readonly groupId: string
  /** `classic`, `consumer` (KIP-848) or `share` (KIP-932). */
  readonly kind: string
  /** Empty for a group that only commits offsets. */
  readonly protocolType: string
  readonly state: string
}

/** A classic member's assignment is client input, and may name partitions that do not exist. */
type AssignedTopic = ({ readonly topic: string } | { readonly topicId: TopicId }) & {
  readonly partitions: Iterable<number>
}

export interface GroupProgress {
  readonly groupId: string
  readonly memberCount: number
  /** Wall-clock time of the group's last commit or change of state. */
  readonly lastActiveMs: number
  /** Keyed by topic, then partition. */
  readonly offsets: ReadonlyMap<
    string,
    ReadonlyMap<number, Pick<CommittedOffset, 'offset' | 'topicId'>>
  >
  /** One entry per member, decoded on demand so that the caller can pause. Iterable once. */
  readonly assignments: Iterable<readonly AssignedTopic[]>
}

export interface GroupView extends GroupSummary {
  /** Assignment strategy. Empty while the group is not stable. */
  readonly protocolName: string
  readonly members: readonly {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly clientId: string
    readonly clientHost: string
    readonly metadata: Buffer
    readonly assignment: Buffer
  }[]
}

export function toGroupSummary({ groupId, kind, protocolType, state }: Group): GroupSummary {
  return { groupId, kind, protocolType: protocolType ?? '', state }
}

export function toGroupProgress(group: Group, offsets: GroupOffsets): GroupProgress {
  let lastActiveMs = group.stateTimestampMs
  for (const partitions of offsets.values()) {
    for (const { commitTimestamp } of partitions.values())
      lastActiveMs = Math.max(lastActiveMs, Number(commitTimestamp))
  }
  const memberCount = group.members.size
  // A generator would keep an evicted group in memory.
  const assignments = memberCount === 0 ? [] : assignmentsOf(group)
  return { groupId: group.groupId, memberCount, lastActiveMs, offsets, assignments }
}

function* assignmentsOf(group: Group): Generator<readonly AssignedTopic[]> {
  if (group.kind !== 'classic') {
    for (const { assignment } of [...group.members.values()])
      yield Array.from(assignment.assigned, ([topicId, partitions]) => ({ topicId, partitions }))
  } else if (group.protocolType === 'consumer') {
    for (const { assignment } of [...group.members.values()])
      yield consumerAssignment.tryDecode(assignment)?.assignedPartitions ?? []
  }
}

export function toGroupView(group: ClassicGroup): GroupView {
  const isStable = group.state === 'Stable'
  const protocolName = isStable ? (group.protocolName ?? '') : ''
  const members = [...group.members.values()].map((member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    metadata: isStable ? memberMetadata(member, protocolName) : emptyBuffer,
    assignment: member.assignment,
  }))
  return { ...toGroupSummary(group), protocolName, members }
}
