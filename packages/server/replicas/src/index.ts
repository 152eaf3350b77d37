export { CompactionTask } from './cleanup/compaction-task.ts'
export { EvictionTask } from './cleanup/eviction-task.ts'
export { RetentionTask } from './cleanup/retention-task.ts'
export { DirectoryCordons } from './log-dirs/directory-cordons.ts'
export type { DescribedReplica, RequestedMove } from './log-dirs/replica-moves.ts'
export { ReplicaMoves } from './log-dirs/replica-moves.ts'
export { BatchStreamer, scanBatch, unreadableBatch } from './partitions/batch-streamer.ts'
export { CopiedAppendTimes } from './partitions/copied-append-times.ts'
export { DeletionConfirmations } from './partitions/deletion-confirmations.ts'
export { DivergedReplicas } from './partitions/diverged-replicas.ts'
export { handoverClient, serveHandovers } from './partitions/handovers.ts'
export { HighWatermarkCheckpoint } from './partitions/high-watermarks.ts'
export { IsrProposals } from './partitions/isr-proposals.ts'
export type { Acks } from './partitions/leader-append.ts'
export { appendFromCoordinator, appendMarker } from './partitions/leader-append.ts'
export type { ReplicaDependencies } from './partitions/local-replica.ts'
export { LocalReplica } from './partitions/local-replica.ts'
export { fetchCandidates, ReplicaLogEnds } from './partitions/log-ends.ts'
export { LostReplicas } from './partitions/lost-replicas.ts'
export { appendPromotionMarkers } from './partitions/mirror-append.ts'
export { PartitionState } from './partitions/partition-state.ts'
export { Partitions } from './partitions/partitions.ts'
export { ProducerLimit } from './partitions/producer-limit.ts'
export { fetchProducerSnapshot, serveProducerSnapshots } from './partitions/producer-snapshots.ts'
export type { QueuePositions } from './partitions/queue-positions.ts'
export { advanceStartOffset } from './partitions/record-deletion.ts'
export { Rejections } from './partitions/rejections.ts'
export type {
  RemoteClient,
  RemoteLog,
  RemoteLogStart,
  RemoteLogs,
  RemoteRange,
  RemoteReader,
  RemoteRecords,
  RemoteSearch,
  TieredReplica,
} from './partitions/remote-log.ts'
export { isAssignedLog } from './partitions/replica-logs.ts'
export type { TrafficObserver } from './partitions/replica-roles.ts'
export type { PartitionsOptions } from './partitions/replica-set.ts'
export {
  type EarlierPartition,
  fetchRestoredEnds,
  serveRestoredEnds,
} from './partitions/restored-ends.ts'
export { isRejoiningBroker, saveSupersededRecords } from './partitions/superseded-records.ts'
export {
  endOfLeaderEpoch,
  isRemoteOffset,
  leaderEpochOf,
  logStartOffsetOf,
  manifestUnknown,
  unknownOffset,
} from './partitions/tiered-offsets.ts'
export type { TimestampAndOffset } from './partitions/timestamp-lookup.ts'
export { offsetForMaxTimestamp, offsetForTimestamp } from './partitions/timestamp-lookup.ts'
export type { AppendOrigin, ProduceResult } from './records/append.ts'
export { clientOrigin, mirrorOrigin, produceError } from './records/append.ts'
export type {
  FetchedPartition,
  FetchPartition,
  FetchRequest,
  FollowerReads,
} from './records/fetch.ts'
export { FetchSlicers, fetch, fetchError, isCaughtUp } from './records/fetch.ts'
export { FetchMemory, relayFootprint } from './records/fetch-memory.ts'
export type { SessionPartition, SessionPlan } from './records/fetch-sessions.ts'
export { FetchSessions } from './records/fetch-sessions.ts'
export type { FetchConditions } from './records/idle-session.ts'
export { canProduce, produce } from './records/produce.ts'
export { readRecords, readStableRecords } from './records/readable-records.ts'
export { readAvailableRecords, readBatchesAt } from './records/remote-records.ts'
export type { ReplicaSelector } from './records/replica-selectors.ts'
export { leaderSelector, rackAwareSelector } from './records/replica-selectors.ts'
export type { ReplicaWatch } from './records/replica-watch.ts'
export { serveIntactBatches } from './repair/intact-batches.ts'
export { mergeRanges } from './repair/losses.ts'
export { ReplicaRepairs } from './repair/replica-repairs.ts'
export { Scrubber, type ScrubPace, type ScrubProgress } from './repair/scrubber.ts'
export type { SchemaRegistry } from './schemas/schema-lookups.ts'
export { SchemaValidator } from './schemas/schema-validator.ts'
export { storageError } from './storage-error.ts'
export type { DescribedConfig } from './topic-configs.ts'
export { defaultTopicConfig, TopicConfigs } from './topic-configs.ts'
export type {
  TransactionContext,
  TransactionVerifier,
  VerificationRequest,
} from './transactions/verification.ts'
export { withVerification } from './transactions/verification.ts'
