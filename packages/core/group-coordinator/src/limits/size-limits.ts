/**
 * Bounds the records that a request can cause, before it changes any state. A classic group is one
 * record with all subscriptions and assignments, and that record has to be replicated.
 */
import type { JoinRequest, SyncRequest } from '../classic/index.ts'
import {
  type ClassicMemberFields,
  storedMemberBytes,
  storedStringBytes,
} from '../classic-totals.ts'
import { type ConsumerHeartbeat, classicFieldsOf } from '../consumer/index.ts'
import type { Group } from '../group.ts'
import type { CommitRequest } from '../offsets/index.ts'

/** For each of: the subscription of a member, the assignments of a group, and one offset commit. */
const maxBytes = 16 << 20
/** For the members of a classic group. 1,000 subscriptions to 1,000 topics take about 22 MB. */
const maxMembersBytes = 32 << 20
/** Upper bound for the fixed-size fields of an offset. */
const overheadBytes = 128

/** Also counts the classic members of a consumer group, which a downgrade puts into one record. */
export function isJoinTooLarge(group: Group | undefined, request: JoinRequest): boolean {
  const protocolBytes = sum(
    request.protocols,
    ({ name, metadata }) => storedStringBytes(name) + metadata.length,
  )
  if (protocolBytes > maxBytes) return true
  const totals = group?.kind === 'classic' ? group.totals : group?.subscriptions.classic
  const replaced = group && replacedMember(group, request)
  const others = (totals?.storedBytes ?? 0) - (replaced ? storedMemberBytes(replaced) : 0)
  const memberId = request.memberId || request.newMemberId
  return others + storedMemberBytes({ ...request, memberId }) > maxMembersBytes
}

export function isSyncTooLarge({ assignments }: SyncRequest): boolean {
  return sum(assignments.values(), ({ length }) => length) > maxBytes
}

export function isSubscriptionTooLarge({ topicNames }: ConsumerHeartbeat): boolean {
  return sum(topicNames ?? [], storedStringBytes) > maxBytes
}

/** A commit is applied in one step. Kafka's limit of 1 MiB per write allows fewer. */
const maxCommitOffsets = 25_000

/** Every offset record repeats the group id, so the records can be far larger than the request. */
export function isCommitTooLarge({ groupId, offsets }: CommitRequest): boolean {
  const repeated = offsets.length * (overheadBytes + storedStringBytes(groupId))
  const offsetBytes = sum(
    offsets,
    ({ topic, metadata }) => storedStringBytes(topic) + storedStringBytes(metadata),
  )
  return offsets.length > maxCommitOffsets || repeated + offsetBytes > maxBytes
}

function replacedMember(
  group: Group,
  { memberId, groupInstanceId }: JoinRequest,
): ClassicMemberFields | undefined {
  const member =
    memberId === '' && groupInstanceId !== null
      ? group.staticMember(groupInstanceId)
      : group.members.get(memberId)
  return member && ('protocols' in member ? member : classicFieldsOf(member))
}

export function sum<T>(items: Iterable<T>, size: (item: T) => number): number {
  let total = 0
  for (const item of items) total += size(item)
  return total
}
