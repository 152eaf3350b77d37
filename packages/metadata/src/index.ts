export type { LivenessOutput, LivenessTiming } from './brokers/broker-liveness.ts'
export { BrokerLiveness, defaultTiming } from './brokers/broker-liveness.ts'
export type { SessionHeartbeat, SessionState } from './brokers/broker-session.ts'
export type { Cleanliness, RegisteredDirectory } from './brokers/registration.ts'
export {
  decodeCommand,
  decodeResult,
  encodeCommand,
  encodeResult,
} from './commands/command-codec.ts'
export type { Command, CommandType, RequestOf, ResponseOf } from './commands/commands.ts'
export { decide, isRepeatable } from './commands/commands.ts'
export type { ControllerSettings } from './controller-settings.ts'
export { changesPerBatchDefault } from './controller-settings.ts'
export type { Decision, Refusal } from './decision.ts'
export { isRefusal, refusal, refusalIn } from './decision.ts'
export { decodeTimelineEvents, encodeTimelineEvents } from './events/event-codec.ts'
export type { TimelineEvent } from './events/events.ts'
export { replayTelling } from './events/events.ts'
export { leaderRecords } from './events/quorum-leader.ts'
export type {
  BrokerImage,
  DeletedTopic,
  MetadataImage,
  PartitionImage,
  TopicImage,
} from './image.ts'
export { cloneImage, configKey, emptyImage } from './image.ts'
export type { AlteredPartition, ProposedIsr } from './partitions/alter-partition.ts'
export type { Candidate, ElectionKind } from './partitions/elections.ts'
export { minIsrOf } from './partitions/partition-change.ts'
export type { PartitionResult } from './partitions/partition-results.ts'
export { type LedElsewhere, ledElsewhere } from './partitions/preferred-leaders.ts'
export { directoryOf, isActive, isDirectoryOnline } from './partitions/replicas.ts'
export type { AskedReplicas, LogEnds } from './partitions/unclean-elections.ts'
export {
  electableUncleanly,
  mayNeedUnclean,
  uncleanElectionKey,
} from './partitions/unclean-elections.ts'
export { imageRecords, restoreImage } from './records/image-records.ts'
export type { MetadataRecord } from './records/records.ts'
export {
  decodeMetadataRecords,
  encodeMetadataRecords,
  MetadataRecordsWriter,
} from './records/records.ts'
export { replay } from './records/replay.ts'
export {
  brokerSetting,
  dynamicBrokerSetting,
  madeTopicDefault,
} from './settings/broker-settings.ts'
export type { SupportedFeature } from './settings/feature-levels.ts'
export { initialLevels, supportedFeatures, writtenLevel } from './settings/feature-levels.ts'
export type { ConfigChange } from './settings/setting-changes.ts'
export { configOperations } from './settings/setting-changes.ts'
export { placeReplicas } from './topics/placement.ts'
export type { NewTopic } from './topics/topics.ts'
export { partitionsPerRequestMax, tooManyPartitions } from './topics/topics.ts'
