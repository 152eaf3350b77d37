export { validateAcl } from './access/acls.ts'
export { type StoredScramCredential, scramCredentialKey } from './access/scram-credentials.ts'
export type { LivenessOutput, LivenessTiming } from './brokers/broker-liveness.ts'
export { BrokerLiveness, defaultTiming } from './brokers/broker-liveness.ts'
export type { SessionHeartbeat, SessionState } from './brokers/broker-session.ts'
export { validateNotController } from './brokers/brokers.ts'
export { CheckedClock, type ClockDispute } from './brokers/checked-clock.ts'
export { type ClockComparison, ClockVotes, clockToleranceMs } from './brokers/clock-votes.ts'
export { cordonedDirectories, isCordoned } from './brokers/cordon.ts'
export { type DemotionCommand, DemotionPolicy } from './brokers/demotion-policy.ts'
export {
  controllerImpairmentOf,
  demotionsOf,
  impairmentOf,
  wholeBroker,
} from './brokers/demotions.ts'
export { hungDiskMs } from './brokers/diagnosis.ts'
export type { DiskReport, HealthReport } from './brokers/health-report.ts'
export { hostHasOtherVoter, shareHost, siblingsOf } from './brokers/hosts.ts'
export type { RegisteredDirectory, ShutdownKind } from './brokers/registration.ts'
export { validateFeatureLevels } from './brokers/registration.ts'
export { metadataStorageId, reportedStamp } from './brokers/storage-stamps.ts'
export {
  decodeCommand,
  decodeResult,
  encodeCommand,
  encodeResult,
} from './commands/command-codec.ts'
export type { Command, CommandType, RequestOf, ResponseOf } from './commands/commands.ts'
export { decide, isIdempotent } from './commands/commands.ts'
export type { ControllerSettings, DecideContext } from './controller-settings.ts'
export { defaultChangesPerBatch } from './controller-settings.ts'
export type { Decision } from './decision.ts'
export { fenceRequestedCause, formatCause } from './events/cause.ts'
export { decodeTimelineEvents, encodeTimelineEvents } from './events/event-codec.ts'
export type { TimelineEvent } from './events/events.ts'
export { replayWithEvents } from './events/events.ts'
export { leaderRecords } from './events/quorum-leader.ts'
export type {
  BrokerImage,
  ClusterRestore,
  DeletedRemoteLog,
  DeletedTopic,
  Demotion,
  MetadataImage,
  QuorumRecovery,
  TopicImage,
} from './image.ts'
export { cloneImage, configKey, emptyImage, replaceImage } from './image.ts'
export { sharedNodes } from './node-lists.ts'
export type { PartitionImage } from './partition-image.ts'
export type { AlteredPartition, ProposedIsr } from './partitions/alter-partition.ts'
export type { ElectionType } from './partitions/elections.ts'
export { recoverFromStore } from './partitions/elections.ts'
export {
  type Handover,
  handoversIn,
  type PrepareHandovers,
  unknownLag,
} from './partitions/handovers.ts'
export { minIsrOf } from './partitions/partition-change.ts'
export type { PartitionResult } from './partitions/partition-results.ts'
export { type ImbalancedPartition, imbalancedPartitions } from './partitions/preferred-leaders.ts'
export { hasReassignments } from './partitions/reassignment.ts'
export {
  directoryOf,
  isActive,
  isDirectoryOnline,
  replicaImpairment,
} from './partitions/replicas.ts'
export type { Candidate, LogEndQuery, LogEnds } from './partitions/unclean-elections.ts'
export {
  awaitsAllReplicas,
  mayNeedUncleanElection,
  uncleanElectionCandidates,
  uncleanElectionKey,
} from './partitions/unclean-elections.ts'
export { isControllerRegistered, validateController } from './quorum/controllers.ts'
export type { RecoveryOutcome, RecoveryPlan } from './quorum/quorum-recovery.ts'
export { planRecovery } from './quorum/quorum-recovery.ts'
export {
  isBrokerOnly,
  minClusterSize,
  rolesKey,
  unregisteredVoters,
} from './quorum/roles.ts'
export type { VoterStep } from './quorum/voter-replacement.ts'
export { impairedVoters, nextVoterStep } from './quorum/voter-replacement.ts'
export { encodingLevel } from './records/encoding-level.ts'
export { captureImage, imageRecords, isSnapshot, restoreImage } from './records/image-records.ts'
export type { MetadataRecord } from './records/records.ts'
export {
  decodeMetadataRecords,
  encodeMetadataRecords,
  MetadataRecordsWriter,
  NewerMetadataError,
  readMetadataRecords,
} from './records/records.ts'
export { replay } from './records/replay.ts'
export {
  addSettings,
  countOwnSettings,
  replaceSettings,
  settingsOf,
  topicDifferences,
} from './restore/backup-differences.ts'
export {
  isHeld,
  isLoading,
  isRestoring,
  isUndecided,
  loadingPartitions,
  wasEmpty,
} from './restore/cluster-restore.ts'
export { firstProducerIdOf, historyIdOf } from './restore/history.ts'
export type { BackupTopic, MetadataBackup, RecordSource } from './restore/metadata-backup.ts'
export {
  backUpInSteps,
  backUpMetadata,
  leavesRetentionUnset,
  metadataBackup,
  recordSourceOf,
  retentionOf,
  topicsOfQueues,
} from './restore/metadata-backup.ts'
export {
  brokerSetting,
  dynamicBrokerSetting,
  dynamicTopicDefault,
} from './settings/broker-settings.ts'
export type { SupportedFeature } from './settings/feature-levels.ts'
export {
  advertisedFeatures,
  baselineCommit,
  baselineLevel,
  finalizedLevels,
  firstReleaseLevel,
  initialFeatureRecords,
  latestLevel,
  naruLevelOf,
  naruVersion,
  supportedFeatures,
} from './settings/feature-levels.ts'
export {
  anyTopic,
  type QueueTopicsChange,
  queuesOf,
  queueTopicsOf,
  queueTopicsRecords,
} from './settings/queue-topics.ts'
export type { ConfigChange } from './settings/setting-changes.ts'
export { configOperations } from './settings/setting-changes.ts'
export {
  inheritedKeys,
  inheritTiming,
  needsReport,
  remoteStorageKey,
  schemaRegistryKey,
} from './settings/static-configs.ts'
export { formerPartitionCounts, tracksExpansions } from './topics/expansions.ts'
export { mirrorStateOf, mirrorTruncationOf, validateMirrorState } from './topics/mirror-state.ts'
export { placeReplicas } from './topics/placement.ts'
export { validateDeletion } from './topics/protection.ts'
export { remoteLogIdOf } from './topics/remote-logs.ts'
export { remoteStartOffsetOf, type StartOffsetUpdate } from './topics/remote-start-offsets.ts'
export {
  deleteDelayOf,
  isRetained,
  type RetainedLog,
  retainedLogs,
  unfinishedRestores,
} from './topics/retained-logs.ts'
export type { NewTopic } from './topics/topics.ts'
export { maxPartitionsPerRequest, tooManyPartitions } from './topics/topics.ts'
