export { GroupConsumer } from './group-consumer.ts'
export type { GroupConsumerOptions } from './group-member.ts'
export { GroupMembership, type GroupMembershipOptions } from './group-membership.ts'
export type { GroupProtocol } from './group-protocol.ts'
