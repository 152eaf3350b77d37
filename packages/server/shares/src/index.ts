export { DeadLetterTopics } from './dead-letters/dead-letter-topics.ts'
export { DeadLetterWriter } from './dead-letters/dead-letter-writer.ts'
export { registerLeaderOperations } from './leader/leader-operations.ts'
export type {
  ShareAcknowledgeRequest,
  SharePartitionResult,
  ShareResponse,
} from './leader/share-partitions.ts'
export { SharePartitions } from './leader/share-partitions.ts'
export type { SharePartitionStatus } from './leader/status.ts'
export { LeaderChannel } from './leader-channel.ts'
export type {
  DeadLetterQueue,
  DeadLetterRequest,
  DeadLetterSettings,
  EmptinessCheck,
  LoadedShareState,
  LoadRequest,
  LocatedOffset,
  ShareGroupSettings,
  SharePartitionId,
  ShareProgress,
  ShareStateStore,
} from './ports.ts'
export { QueueRetention } from './retention/queue-retention.ts'
export { QueueTopics } from './retention/queue-topics.ts'
export { ReplicatedShareState } from './state/replicated-share-state.ts'
export { ShareCoordinators } from './state/share-coordinators.ts'
export { registerGroupChecks, registerStateOperations } from './state/state-operations.ts'
