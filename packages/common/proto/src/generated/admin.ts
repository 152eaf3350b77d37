// Generated from proto/ by `npm run docs`. Do not edit.
import type * as google from './google.ts'

export interface AddVoterRequest {
  readonly nodeId: number
  readonly directoryId: string
}

export interface AddVoterResponse {
}

export interface BrokerDemoted {
  readonly nodeId: number
  readonly reason: string
  readonly directory: string
}

export interface BrokerFenced {
  readonly nodeId: number
}

export interface BrokerRegistered {
  readonly nodeId: number
  readonly brokerEpoch: string
}

export interface BrokerReinstated {
  readonly nodeId: number
  readonly reason: string
  readonly directory: string
}

export interface BrokerShuttingDown {
  readonly nodeId: number
}

export interface BrokerSummary {
  readonly nodeId: number
  readonly rack: string
  readonly isFenced: boolean
  readonly leaders: number
  readonly replicas: number
  readonly hostId: string
  readonly shardId: number
  readonly demotions: readonly Demotion[]
}

export interface BrokerUnfenced {
  readonly nodeId: number
}

export interface BrokerUnregistered {
  readonly nodeId: number
}

export interface CancelOperationRequest {
  readonly name: string
}

export interface CancelOperationResponse {
}

export interface ChangedTopicDefault {
  readonly name: string
  readonly previousValue: string
  readonly value: string
}

export interface CheckSafeToStopRequest {
  readonly nodeId: number
  readonly wholeHost: boolean
}

export interface CheckSafeToStopResponse {
  readonly isSafe: boolean
  readonly reasons: readonly string[]
}

export interface ClusterEvent {
  readonly index: string
  readonly time?: google.Timestamp | null | undefined
  readonly cause: string
  readonly eventsMissing?: EventsMissing | undefined
  readonly leaderElected?: LeaderElected | undefined
  readonly isrShrunk?: IsrShrunk | undefined
  readonly isrExpanded?: IsrExpanded | undefined
  readonly uncleanElection?: UncleanElection | undefined
  readonly reassignmentStarted?: ReassignmentStarted | undefined
  readonly reassignmentEnded?: ReassignmentEnded | undefined
  readonly brokerRegistered?: BrokerRegistered | undefined
  readonly brokerFenced?: BrokerFenced | undefined
  readonly brokerUnfenced?: BrokerUnfenced | undefined
  readonly brokerShuttingDown?: BrokerShuttingDown | undefined
  readonly brokerUnregistered?: BrokerUnregistered | undefined
  readonly directoriesFailed?: DirectoriesFailed | undefined
  readonly topicCreated?: TopicCreated | undefined
  readonly topicDeleted?: TopicDeleted | undefined
  readonly featureChanged?: FeatureChanged | undefined
  readonly quorumLeaderElected?: QuorumLeaderElected | undefined
  readonly brokerDemoted?: BrokerDemoted | undefined
  readonly brokerReinstated?: BrokerReinstated | undefined
}

export interface ConfigEntry {
  readonly key: string
  readonly value?: string | undefined
  readonly source: ConfigSource
  readonly isReadOnly: boolean
  readonly documentation: string
}

export type ConfigScope =
  | 'CONFIG_SCOPE_UNSPECIFIED'
  | 'CONFIG_SCOPE_TOPIC'
  | 'CONFIG_SCOPE_BROKER'

export type ConfigSource =
  | 'CONFIG_SOURCE_UNSPECIFIED'
  | 'CONFIG_SOURCE_TOPIC'
  | 'CONFIG_SOURCE_BROKER'
  | 'CONFIG_SOURCE_DEFAULT_BROKER'
  | 'CONFIG_SOURCE_STATIC_BROKER'
  | 'CONFIG_SOURCE_DEFAULT'

export interface CreateTopicRequest {
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
  readonly configs: {[key: string]: string}
  readonly validateOnly: boolean
}

export interface CreateTopicResponse {
  readonly partitions: number
  readonly replicationFactor: number
}

export interface DeleteTopicRequest {
  readonly name: string
  readonly validateOnly: boolean
}

export interface DeleteTopicResponse {
}

export interface DeletedTopic {
  readonly topic: string
  readonly topicId: string
  readonly partitions: number
  readonly deletedAtMs: string
  readonly expiresAtMs: string
  readonly restoring: boolean
}

export interface DemoteBrokerRequest {
  readonly nodeId: number
}

export interface DemoteBrokerResponse {
}

export interface Demotion {
  readonly reason: string
  readonly directory: string
}

export interface DescribeConfigsRequest {
  readonly scope: ConfigScope
  readonly name: string
  readonly keys: readonly string[]
}

export interface DescribeConfigsResponse {
  readonly entries: readonly ConfigEntry[]
}

export interface DirectoriesFailed {
  readonly nodeId: number
  readonly directoryIds: readonly string[]
}

export interface ElectLeadersRequest {
  readonly kind: ElectionType
  readonly topic: string
  readonly partitions: readonly number[]
  readonly validateOnly: boolean
}

export interface ElectLeadersResponse {
  readonly outcomes: readonly ElectionResult[]
}

export interface ElectionResult {
  readonly topic: string
  readonly partition: number
  readonly reason: string
  readonly message: string
}

export type ElectionType =
  | 'ELECTION_TYPE_UNSPECIFIED'
  | 'ELECTION_TYPE_PREFERRED'
  | 'ELECTION_TYPE_UNCLEAN'

export interface EraseDeletedTopicRequest {
  readonly topic: string
  readonly topicId: string
}

export interface EraseDeletedTopicResponse {
}

export interface EventPartition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

export type EventsMissing_Reason =
  | 'REASON_UNSPECIFIED'
  | 'REASON_SNAPSHOT'
  | 'REASON_OBSERVER'
  | 'REASON_OVERLOAD'
  | 'REASON_DISK'
  | 'REASON_UNREADABLE'
  | 'REASON_RETENTION'

export interface EventsMissing {
  readonly fromIndex: string
  readonly reason: EventsMissing_Reason
}

export interface ExplainPartitionRequest {
  readonly topic: string
  readonly partition: number
}

export interface ExplainPartitionResponse {
  readonly topic: string
  readonly partition: number
  readonly leaderId?: number | undefined
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly minInsyncReplicas: number
  readonly replicas: readonly ReplicaExplanation[]
  readonly lastElection?: LeaderElection | null | undefined
  readonly lastIsrChange?: IsrChange | null | undefined
  readonly explanation: readonly string[]
}

export interface FeatureChanged {
  readonly name: string
  readonly level: number
  readonly previousLevel: number
}

export interface FollowerProgress {
  readonly nodeId: number
  readonly logEndOffset: string
}

export interface GetBrokerRequest {
  readonly nodeId: number
}

export interface GetBrokerResponse {
  readonly broker?: BrokerSummary | null | undefined
  readonly logDirectories: readonly LogDirectory[]
}

export interface GetHealthRequest {
}

export interface GetHealthResponse {
  readonly quorumLeaderId?: number | undefined
  readonly aliveBrokerIds: readonly number[]
  readonly fencedBrokerIds: readonly number[]
  readonly offlinePartitions: number
  readonly underReplicatedPartitions: number
}

export interface GetOperationRequest {
  readonly name: string
}

export interface GetOperationResponse {
  readonly operation?: Operation | null | undefined
}

export interface GetProgressRequest {
}

export interface GetProgressResponse {
  readonly partitions: readonly PartitionProgress[]
}

export interface GetQuorumRequest {
}

export interface GetQuorumResponse {
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly highWatermark: string
  readonly voters: readonly QuorumReplica[]
  readonly observers: readonly QuorumReplica[]
}

export interface GetStorageStatusRequest {
  readonly topic: string
}

export interface GetStorageStatusResponse {
  readonly partitions: readonly PartitionStorage[]
  readonly problems: readonly string[]
  readonly requests: readonly StoreRequests[]
  readonly uncountedBrokerIds: readonly number[]
  readonly untieredTopics: readonly string[]
}

export interface IsrChange {
  readonly leftIds: readonly number[]
  readonly joinedIds: readonly number[]
  readonly time?: google.Timestamp | null | undefined
  readonly cause: string
}

export interface IsrExpanded {
  readonly partition?: EventPartition | null | undefined
  readonly isrIds: readonly number[]
  readonly joinedIds: readonly number[]
}

export interface IsrShrunk {
  readonly partition?: EventPartition | null | undefined
  readonly isrIds: readonly number[]
  readonly leftIds: readonly number[]
}

export interface LeaderElected {
  readonly partition?: EventPartition | null | undefined
  readonly leaderId?: number | undefined
  readonly previousLeaderId?: number | undefined
  readonly leaderEpoch: number
}

export interface LeaderElection {
  readonly leaderId?: number | undefined
  readonly previousLeaderId?: number | undefined
  readonly leaderEpoch: number
  readonly time?: google.Timestamp | null | undefined
  readonly cause: string
  readonly isUnclean: boolean
}

export interface ListBrokersRequest {
}

export interface ListBrokersResponse {
  readonly brokers: readonly BrokerSummary[]
}

export interface ListDeletedTopicsRequest {
  readonly topic: string
}

export interface ListDeletedTopicsResponse {
  readonly topics: readonly DeletedTopic[]
  readonly deleteDelayMs: string
  readonly erasureWarning: string
}

export interface ListOperationsRequest {
  readonly pageSize: number
  readonly pageToken: string
}

export interface ListOperationsResponse {
  readonly operations: readonly Operation[]
  readonly nextPageToken: string
}

export interface LogDirectory {
  readonly path: string
  readonly failure: string
  readonly sizeBytes: string
  readonly totalBytes?: string | undefined
  readonly usableBytes?: string | undefined
}

export interface MovePartitionRequest {
  readonly topic: string
  readonly partition: number
  readonly replicaIds: readonly number[]
  readonly validateOnly: boolean
}

export interface MovePartitionResponse {
  readonly operation?: Operation | null | undefined
}

export interface OffsetRange {
  readonly startOffset: string
  readonly endOffset: string
}

export interface Operation {
  readonly name: string
  readonly isDone: boolean
  readonly replicaIds: readonly number[]
  readonly addingIds: readonly number[]
  readonly removingIds: readonly number[]
}

export interface PartitionProgress {
  readonly topic: string
  readonly partition: number
  readonly logEndOffset: string
  readonly highWatermark: string
  readonly sizeBytes: string
  readonly followers: readonly FollowerProgress[]
}

export interface PartitionStorage {
  readonly topic: string
  readonly partition: number
  readonly leaderId?: number | undefined
  readonly state: string
  readonly reason: string
  readonly localBytes?: string | undefined
  readonly remoteBytes?: string | undefined
  readonly logStartOffset?: string | undefined
  readonly localStartOffset?: string | undefined
  readonly uploadedEndOffset?: string | undefined
  readonly logEndOffset?: string | undefined
  readonly lagBytes?: string | undefined
  readonly lagMs?: string | undefined
}

export interface QuorumLeaderElected {
  readonly nodeId: number
  readonly leaderEpoch: number
}

export interface QuorumReplica {
  readonly nodeId: number
  readonly directoryId: string
  readonly logEndOffset: string
  readonly lastFetchTime?: google.Timestamp | null | undefined
  readonly lastCaughtUpTime?: google.Timestamp | null | undefined
}

export interface ReassignmentEnded {
  readonly partition?: EventPartition | null | undefined
  readonly replicaIds: readonly number[]
}

export interface ReassignmentStarted {
  readonly partition?: EventPartition | null | undefined
  readonly replicaIds: readonly number[]
}

export type RecordSource =
  | 'RECORD_SOURCE_UNSPECIFIED'
  | 'RECORD_SOURCE_NONE'
  | 'RECORD_SOURCE_REMOTE_LOG'
  | 'RECORD_SOURCE_BACKUP'

export interface ReinstateBrokerRequest {
  readonly nodeId: number
}

export interface ReinstateBrokerResponse {
}

export interface RemoveVoterRequest {
  readonly nodeId: number
  readonly directoryId: string
}

export interface RemoveVoterResponse {
}

export interface RepairStorageRequest {
  readonly topic: string
  readonly partition: number
  readonly skip: readonly OffsetRange[]
  readonly validateOnly: boolean
}

export interface RepairStorageResponse {
  readonly objectCount: number
  readonly reuploaded: readonly OffsetRange[]
  readonly skipped: readonly OffsetRange[]
}

export interface ReplaceStoreRequest {
  readonly url: string
  readonly validateOnly: boolean
}

export interface ReplaceStoreResponse {
}

export interface ReplicaExplanation {
  readonly nodeId: number
  readonly state: ReplicaState
  readonly isAvailable: boolean
  readonly isAdding: boolean
  readonly isRemoving: boolean
  readonly reason: string
}

export type ReplicaState =
  | 'REPLICA_STATE_UNSPECIFIED'
  | 'REPLICA_STATE_LEADER'
  | 'REPLICA_STATE_IN_SYNC'
  | 'REPLICA_STATE_ELIGIBLE'
  | 'REPLICA_STATE_LAST_KNOWN_ELIGIBLE'
  | 'REPLICA_STATE_OUT_OF_SYNC'

export interface RestoreClusterRequest {
  readonly validateOnly: boolean
  readonly source: RestoreSource
}

export interface RestoreClusterResponse {
  readonly report?: RestoreReport | null | undefined
  readonly loadingPartitionCount: number
  readonly loadingPartitions: readonly string[]
}

export interface RestoreConflict {
  readonly lostBy: RestoreSource
  readonly topic: string
  readonly partition: number
  readonly offsets?: OffsetRange | null | undefined
  readonly description: string
}

export interface RestoreReport {
  readonly previousClusterId: string
  readonly metadataTime?: google.Timestamp | null | undefined
  readonly topics: readonly RestoredTopic[]
  readonly unknownRemoteLogIds: readonly string[]
  readonly unknownBackupIds: readonly string[]
  readonly changedTopicDefaults: readonly ChangedTopicDefault[]
  readonly unenforcedAclCount: number
  readonly conflicts: readonly RestoreConflict[]
  readonly complete: boolean
}

export type RestoreSource =
  | 'RESTORE_SOURCE_UNSPECIFIED'
  | 'RESTORE_SOURCE_DISKS'
  | 'RESTORE_SOURCE_STORE'

export interface RestoredPartition {
  readonly startOffset: string
  readonly endOffset: string
  readonly lastRecordTime?: google.Timestamp | null | undefined
  readonly expiredCount: string
  readonly missing: boolean
  readonly unlistedEndOffset: string
  readonly lostEndOffset: string
  readonly damagedRanges: readonly OffsetRange[]
  readonly kept: boolean
}

export interface RestoredTopic {
  readonly name: string
  readonly source: RecordSource
  readonly replicationFactor: number
  readonly previousReplicationFactor: number
  readonly partitions: readonly RestoredPartition[]
  readonly copyDisabled: boolean
}

export interface StorageFinding {
  readonly kind: string
  readonly key: string
  readonly reason: string
}

export interface StoreRequests {
  readonly kind: string
  readonly count: string
  readonly failures: string
  readonly bytes: string
  readonly perMonth: string
  readonly throttledMs: string
}

export interface TopicCreated {
  readonly topic: string
  readonly topicId: string
}

export interface TopicDeleted {
  readonly topic: string
  readonly topicId: string
}

export interface TransferQuorumLeaderRequest {
  readonly nodeId: number
}

export interface TransferQuorumLeaderResponse {
}

export interface TrimPartition {
  readonly partition: number
  readonly beforeOffset: string
}

export interface TrimTopicRequest {
  readonly name: string
  readonly partitions: readonly TrimPartition[]
  readonly validateOnly: boolean
  readonly force: boolean
}

export interface TrimTopicResponse {
  readonly partitions: readonly TrimmedPartition[]
}

export interface TrimmedPartition {
  readonly partition: number
  readonly logStartOffset: string
}

export interface UncleanElection {
  readonly partition?: EventPartition | null | undefined
  readonly leaderId: number
  readonly isManual: boolean
  readonly electionCause: string
}

export interface UnregisterBrokerRequest {
  readonly nodeId: number
  readonly validateOnly: boolean
}

export interface UnregisterBrokerResponse {
}

export interface UpdateConfigsRequest {
  readonly scope: ConfigScope
  readonly name: string
  readonly configs: {[key: string]: string}
  readonly updateMask?: google.FieldMask | null | undefined
  readonly validateOnly: boolean
}

export interface UpdateConfigsResponse {
}

export interface UpdateTopicRequest {
  readonly name: string
  readonly partitions: number
  readonly configs: {[key: string]: string}
  readonly updateMask?: google.FieldMask | null | undefined
  readonly validateOnly: boolean
}

export interface UpdateTopicResponse {
}

export interface VerifyStorageRequest {
  readonly topic: string
  readonly deep: boolean
}

export interface VerifyStorageResponse {
  readonly topic: string
  readonly partition: number
  readonly segments: number
  readonly sizeBytes: string
  readonly missing: number
  readonly corrupt: number
  readonly unreferenced: number
  readonly findings: readonly StorageFinding[]
}

export interface WatchEventsRequest {
  readonly fromIndex: string
  readonly maxAge?: google.Duration | null | undefined
  readonly follow: boolean
}

export interface WatchEventsResponse {
  readonly events: readonly ClusterEvent[]
  readonly nextIndex: string
}

export interface WatchOperationRequest {
  readonly name: string
}

export interface WatchOperationResponse {
  readonly operation?: Operation | null | undefined
}
