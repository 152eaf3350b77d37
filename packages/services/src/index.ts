export type { HealthReport } from './admin/broker-health.ts'
export { BrokerHealth } from './admin/broker-health.ts'
export { Cluster } from './admin/cluster.ts'
export type {
  ClusterAdmin,
  FeatureUpdate,
  QuorumStatus,
  ReplicaStatus,
  VoterKey,
} from './admin/cluster-admin.ts'
export type { PartitionOutcome, Reassignment } from './admin/partition-admin.ts'
export { PartitionAdmin } from './admin/partition-admin.ts'
export type { PartitionExplanation } from './admin/partition-explanation.ts'
export { PartitionHistory } from './admin/partition-history.ts'
export type { PartitionProgress } from './admin/partition-progress.ts'
export type { ReplicaExplanation } from './admin/replica-explanation.ts'
export { Topics } from './admin/topics.ts'
export { CompactionTask } from './cleanup/compaction-task.ts'
export { RetentionTask } from './cleanup/retention-task.ts'
export type { DescribedBrokerConfig } from './configs/broker-configs.ts'
export { BrokerConfigs } from './configs/broker-configs.ts'
export { GroupConfigs } from './configs/group-configs.ts'
export type { DescribedConfig } from './configs/topic-configs.ts'
export { defaultTopicConfig, TopicConfigs } from './configs/topic-configs.ts'
export { GroupCoordinators } from './groups/group-coordinators.ts'
export { OffsetsTopic } from './groups/offsets-topic.ts'
export { BatchStreamer } from './partitions/batch-streamer.ts'
export { DeletionConfirmations } from './partitions/deletion-confirmations.ts'
export { IsrProposals } from './partitions/isr-proposals.ts'
export type { Acks } from './partitions/leader-append.ts'
export { logEndsOperation, ReplicaLogEnds } from './partitions/log-ends.ts'
export { LostReplicas } from './partitions/lost-replicas.ts'
export type { ReplicaSurroundings } from './partitions/partition-host.ts'
export { PartitionHost } from './partitions/partition-host.ts'
export type { PartitionsOptions } from './partitions/partitions.ts'
export { Partitions } from './partitions/partitions.ts'
export { isAssignedLog } from './partitions/replica-logs.ts'
export type { FoundOffset } from './partitions/timestamp-lookup.ts'
export { offsetForMaxTimestamp, offsetForTimestamp } from './partitions/timestamp-lookup.ts'
export type {
  FetchedPartition,
  FetchPartition,
  FetchRequest,
  FollowerReads,
} from './records/fetch.ts'
export { fetch } from './records/fetch.ts'
export { FetchMemory } from './records/fetch-memory.ts'
export type { SessionPartition, SessionPlan } from './records/fetch-sessions.ts'
export { FetchSessions } from './records/fetch-sessions.ts'
export type { ProduceResult } from './records/produce.ts'
export { failed, produce } from './records/produce.ts'
export { ProducerIds } from './records/producer-ids.ts'
export type { ReplicaSelector } from './records/replica-selectors.ts'
export { leaderSelector, rackAwareSelector } from './records/replica-selectors.ts'
export { storageError } from './storage-error.ts'
export type { EventsPage, EventsRequest, EventWatcher } from './watches/event-watches.ts'
export { EventWatches } from './watches/event-watches.ts'
export type { MetadataWatcher } from './watches/metadata-watches.ts'
export { MetadataWatches } from './watches/metadata-watches.ts'
