export type { HealthReport } from './cluster/broker-health.ts'
export { BrokerHealth } from './cluster/broker-health.ts'
export { Cluster } from './cluster/cluster.ts'
export type {
  ClusterAdmin,
  FeatureUpdate,
  QuorumStatus,
  ReplicaStatus,
} from './cluster/cluster-admin.ts'
export type { DescribedLogDir } from './cluster/log-dirs.ts'
export { describeLogDirs } from './cluster/log-dirs.ts'
export { BrokerConfigs } from './configs/broker-configs.ts'
export type { ResourceConfig } from './configs/described-configs.ts'
export { describeTopicConfigs, visibleValue } from './configs/described-configs.ts'
export { GroupConfigs } from './configs/group-configs.ts'
export type { PartitionOutcome, Reassignment } from './partitions/partition-admin.ts'
export { PartitionAdmin } from './partitions/partition-admin.ts'
export type { PartitionExplanation } from './partitions/partition-explanation.ts'
export { PartitionHistory } from './partitions/partition-history.ts'
export type { PartitionProgress } from './partitions/partition-progress.ts'
export type { ReplicaExplanation } from './partitions/replica-explanation.ts'
export { ScramUserAdmin } from './security/scram-users.ts'
export type { CreatedTopic } from './topics/topics.ts'
export { Topics } from './topics/topics.ts'
export type { EventsPage, EventsRequest, EventWatcher } from './watches/event-watches.ts'
export { EventWatches } from './watches/event-watches.ts'
export type { MetadataWatcher } from './watches/metadata-watches.ts'
export { MetadataWatches } from './watches/metadata-watches.ts'
