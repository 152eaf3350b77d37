import { isError, kafkaErrors, type Result } from '@naru/model'
import type { GroupContext } from '../context.ts'
import type { Responder } from '../outbox.ts'
import type { ClassicGroup } from './classic-group.ts'
import { type ClassicMember, emptyBuffer, type SyncedGroup } from './classic-member.ts'
import { toGroupRecord } from './classic-record.ts'

export interface SyncRequest {
  readonly groupId: string
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly generationId: number
  /** Null before version 5. */
  readonly protocolType: string | null
  readonly protocolName: string | null
  /** Keyed by member id. Sent only by the leader. */
  readonly assignments: ReadonlyMap<string, Buffer>
}

/** Responds once the leader's assignment is persisted. */
export function syncGroup(
  group: ClassicGroup,
  request: SyncRequest,
  respond: Responder<SyncedGroup>,
  context: GroupContext,
): void {
  const { nowMs, outbox } = context
  const member = validateSync(group, request)
  if (isError(member)) {
    outbox.respond(respond, member)
    return
  }
  group.pendingSync.delete(member.memberId)
  group.renewSession(member, nowMs)
  if (group.state === 'Stable') {
    outbox.respond(respond, syncResult(group, member))
    return
  }
  // A retry supersedes the member's pending request.
  outbox.respond(member.awaitingSync, kafkaErrors.REBALANCE_IN_PROGRESS)
  member.awaitingSync = respond
  if (member.memberId === group.leaderId) assign(group, request.assignments, context)
}

function validateSync(group: ClassicGroup, request: SyncRequest): Result<ClassicMember> {
  const { memberId, groupInstanceId, generationId, protocolType, protocolName } = request
  const member = group.validateMember(memberId, groupInstanceId)
  if (isError(member)) return member
  if (generationId !== group.generationId) return kafkaErrors.ILLEGAL_GENERATION
  const isInconsistent =
    (protocolType !== null && protocolType !== group.protocolType) ||
    (protocolName !== null && protocolName !== group.protocolName)
  if (isInconsistent) return kafkaErrors.INCONSISTENT_GROUP_PROTOCOL
  return group.state === 'PreparingRebalance' ? kafkaErrors.REBALANCE_IN_PROGRESS : member
}

function assign(
  group: ClassicGroup,
  assignments: ReadonlyMap<string, Buffer>,
  { timestampMs, outbox }: GroupContext,
): void {
  group.transitionTo('Stable', timestampMs)
  for (const member of group.members.values()) {
    member.assignment = assignments.get(member.memberId) ?? emptyBuffer
    outbox.respond(member.awaitingSync, syncResult(group, member))
    member.awaitingSync = undefined
  }
  outbox.write(toGroupRecord(group))
}

function syncResult(
  { protocolType, protocolName }: ClassicGroup,
  { assignment }: ClassicMember,
): SyncedGroup {
  return { protocolType, protocolName, assignment }
}
