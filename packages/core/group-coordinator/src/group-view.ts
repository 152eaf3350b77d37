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
  return { groupId: group.groupId, memberCount: group.members.size, lastActiveMs, offsets }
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
