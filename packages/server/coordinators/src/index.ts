export type { GroupProgress } from '@naru/group-coordinator'
export { BatchedOperation, type BrokerTransport } from './channels/batched-operation.ts'
export { RetryBackoff } from './channels/retry-backoff.ts'
export type { CheckpointStorage } from './checkpoints/checkpoint.ts'
export { ChecksumError } from './checkpoints/checkpoint-format.ts'
export { LevelStateStore } from './checkpoints/level-state-store.ts'
export type { StateStore } from './checkpoints/state-store.ts'
export { GroupCoordinators } from './groups/group-coordinators.ts'
export { OffsetFetcher } from './groups/offset-fetcher.ts'
export type { FetchedOffset, OffsetQuery } from './groups/offset-query.ts'
export {
  CoordinatorHost,
  type CoordinatorHostOptions,
  type CoordinatorMemory,
  type PartitionCounts,
} from './hosting/coordinator-host.ts'
export { CoordinatorTopic } from './hosting/coordinator-topic.ts'
export { preload } from './hosting/idle-state.ts'
export type { CoordinatorRuntime } from './runtime/coordinator-runtime.ts'
export { MarkerChannel } from './transactions/marker-channel.ts'
export { PartitionVerifier } from './transactions/partition-verifier.ts'
export { ProducerIds } from './transactions/producer-ids.ts'
export { TransactionCoordinators } from './transactions/transaction-coordinators.ts'
export { commitTransactionalOffsets } from './transactions/transactional-commit.ts'
export { writeMarker } from './transactions/write-marker.ts'
