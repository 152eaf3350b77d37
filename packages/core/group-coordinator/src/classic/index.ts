export type { MemberProtocol } from '../member-protocol.ts'
export type { ClassicGroupValue } from '../records.ts'
export { ClassicGroup } from './classic-group.ts'
export type { ClassicMember, JoinedGroup, SyncedGroup } from './classic-member.ts'
export { emptyBuffer, memberMetadata } from './classic-member.ts'
export { fromGroupRecord, toGroupRecord } from './classic-record.ts'
export type { JoinRequest } from './join-group.ts'
export { joinGroup } from './join-group.ts'
export type { MemberIdentity } from './membership.ts'
export {
  expire,
  heartbeat,
  leaveGroup,
  nextDeadlineOf,
  validateOffsetCommit,
} from './membership.ts'
export { failPendingRequests, rebalance } from './rebalance.ts'
export { subscribedTopics } from './subscribed-topics.ts'
export type { SyncRequest } from './sync-group.ts'
export { syncGroup } from './sync-group.ts'
