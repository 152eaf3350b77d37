import type {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  ConfigResourceTypes,
  ConfigSource,
  ResourcePatternTypes,
} from '../constants.ts'
import type { DeleteGroupsResult } from '../errors.ts'
import type {
  PartitionMetadata,
  PartitionOffset,
  RetryOptions,
  TopicPartitions,
  Untyped,
} from './client.ts'
import type { AdminEvents, Connectable } from './events.ts'

/** The options of `Kafka.admin`. */
export interface AdminConfig {
  retry?: RetryOptions
}

/** Created by `Kafka.admin`. A `timeout` is how long the broker may take, in milliseconds. */
export interface Admin extends Connectable<AdminEvents> {
  /** Returns the names of all topics. */
  listTopics(): Promise<string[]>
  /** Resolves with false if a topic exists. Rejects with a `KafkaJSAggregateError` otherwise. */
  createTopics(options: {
    topics: ITopicConfig[]
    validateOnly?: boolean
    waitForLeaders?: boolean
    timeout?: number
  }): Promise<boolean>
  /** Deletes topics, which must exist. */
  deleteTopics(options: { topics: string[]; timeout?: number }): Promise<void>
  /** Raises the partition counts of topics. Resolves with undefined, despite its type. */
  createPartitions(options: {
    topicPartitions: ITopicPartitionConfig[]
    validateOnly?: boolean
    timeout?: number
  }): Promise<boolean>
  /** Describes topics, by default all. Rejects if one does not exist. */
  fetchTopicMetadata(options?: { topics: string[] }): Promise<{ topics: ITopicMetadata[] }>
  /** Returns the start and end of each partition. `offset` equals `high`. */
  fetchTopicOffsets(topic: string): Promise<(SeekEntry & { high: string; low: string })[]>
  /** Returns the first offset at or after a time in each partition, or else its end. */
  fetchTopicOffsetsByTimestamp(topic: string, timestamp?: number): Promise<SeekEntry[]>
  /** Deletes the messages before each offset; `-1` is the end. */
  deleteTopicRecords(options: { topic: string; partitions: SeekEntry[] }): Promise<void>
  /** Lists the brokers. */
  describeCluster(): Promise<{
    brokers: { nodeId: number; host: string; port: number }[]
    controller: number | null
    clusterId: string
  }>
  /** Starts to move partitions to other brokers. */
  alterPartitionReassignments(request: {
    topics: PartitionReassignment[]
    timeout?: number
  }): Promise<void>
  /** Lists the moves in progress, by default those of all partitions. */
  listPartitionReassignments(request?: {
    topics?: TopicPartitions[]
    timeout?: number
  }): Promise<ListPartitionReassignmentsResponse>
  /** Returns committed offsets. A missing one is `-1`, or with `resolveOffsets` the log's end. */
  fetchOffsets(options: {
    groupId: string
    topics?: string[]
    resolveOffsets?: boolean
  }): Promise<{ topic: string; partitions: FetchOffsetsPartition[] }[]>
  /** Commits offsets for a group without members: `-2` is the start, and `-1` the end. */
  setOffsets(options: { groupId: string; topic: string; partitions: SeekEntry[] }): Promise<void>
  /** Commits the end of each partition, or its start, for a group without members. */
  resetOffsets(options: { groupId: string; topic: string; earliest?: boolean }): Promise<void>
  /** Lists the groups of all brokers. */
  listGroups(): Promise<{ groups: GroupOverview[] }>
  /** Describes classic groups. An unknown one has the state `Dead`. */
  describeGroups(groupIds: string[]): Promise<GroupDescriptions>
  /** Deletes groups without members. Rejects with a `KafkaJSDeleteGroupsError`. */
  deleteGroups(groupIds: string[]): Promise<DeleteGroupsResult[]>
  /** Returns the configs of topics and brokers. */
  describeConfigs(options: {
    resources: ResourceConfigQuery[]
    includeSynonyms?: boolean
  }): Promise<DescribeConfigResponse>
  /** Replaces all dynamic configs of each resource: those that are not listed are reset. */
  alterConfigs(options: { resources: IResourceConfig[]; validateOnly?: boolean }): Promise<Untyped>
  /** Creates ACLs, and resolves with true. */
  createAcls(options: { acl: AclEntry[] }): Promise<boolean>
  /** Returns the ACLs that match a filter. */
  describeAcls(filter: AclFilter): Promise<DescribeAclResponse>
  /** Deletes the ACLs that match the filters, and returns them. */
  deleteAcls(options: { filters: AclFilter[] }): Promise<DeleteAclResponse>
}

/** A topic to create. The sizes default to the broker's. */
export interface ITopicConfig {
  topic: string
  numPartitions?: number
  replicationFactor?: number
  replicaAssignment?: ReplicaAssignment[]
  configEntries?: IResourceConfigEntry[]
}

/** The brokers of one partition. */
export interface ReplicaAssignment {
  partition: number
  replicas: number[]
}

/** The new partition count of a topic, and optionally the brokers of each added partition. */
export interface ITopicPartitionConfig {
  topic: string
  count: number
  assignments?: number[][]
}

/** A topic and its partitions. */
export interface ITopicMetadata {
  name: string
  partitions: PartitionMetadata[]
}

/** Another name for `PartitionOffset`. */
export type SeekEntry = PartitionOffset

/** A committed offset. */
export interface FetchOffsetsPartition extends PartitionOffset {
  metadata: string | null
}

/** The new brokers of partitions of one topic. */
export interface PartitionReassignment {
  topic: string
  partitionAssignment: ReplicaAssignment[]
}

/** A partition that is being moved. */
export interface OngoingPartitionReassignment {
  partition: number
  replicas: number[]
  addingReplicas?: number[]
  removingReplicas?: number[]
}

/** The partitions of one topic that are being moved. */
export interface OngoingTopicReassignment {
  name: string
  partitions: OngoingPartitionReassignment[]
}

/** The result of `listPartitionReassignments`. */
export interface ListPartitionReassignmentsResponse {
  topics: OngoingTopicReassignment[]
}

/** A group in the result of `listGroups`. */
export interface GroupOverview {
  groupId: string
  protocolType: string
}

/** The state of a classic group. */
export type ConsumerGroupState =
  'Unknown' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' | 'Dead' | 'Empty'

/** A member of a group. `AssignerProtocol` decodes its buffers. */
export interface MemberDescription {
  memberId: string
  clientId: string
  clientHost: string
  memberMetadata: Buffer
  memberAssignment: Buffer
}

/** A group. `protocol` is the name of its assigner. */
export interface GroupDescription {
  groupId: string
  state: ConsumerGroupState
  protocolType: string
  protocol: string
  members: MemberDescription[]
}

/** The result of `describeGroups`. */
export interface GroupDescriptions {
  groups: GroupDescription[]
}

/** A resource, and the configs to describe (default: all). */
export interface ResourceConfigQuery {
  type: ConfigResourceTypes
  name: string
  configNames?: string[]
}

/** A config to set. */
export interface IResourceConfigEntry {
  name: string
  value: string
}

/** A resource, and its new configs. */
export interface IResourceConfig {
  type: ConfigResourceTypes
  name: string
  configEntries: IResourceConfigEntry[]
}

/** A value of a config, and its source. */
export interface ConfigSynonyms {
  configName: string
  configValue: string
  configSource: ConfigSource
}

/** One config of a resource. */
export interface ConfigEntries extends ConfigSynonyms {
  isDefault: boolean
  isSensitive: boolean
  readOnly: boolean
  configSynonyms: ConfigSynonyms[]
}

/** The result of `describeConfigs`. As in kafkajs, `throttleTime` is never set. */
export interface DescribeConfigResponse {
  resources: {
    resourceType: ConfigResourceTypes
    resourceName: string
    configEntries: ConfigEntries[]
    errorCode: number
    errorMessage: string
  }[]
  throttleTime?: number
}

/** Who may or may not do what. */
export interface Acl {
  principal: string
  host: string
  operation: AclOperationTypes
  permissionType: AclPermissionTypes
}

/** The resources to which an ACL applies. */
export interface AclResource {
  resourceType: AclResourceTypes
  resourceName: string
  resourcePatternType: ResourcePatternTypes
}

/** A whole ACL. */
export type AclEntry = Acl & AclResource

/** Selects ACLs. An omitted name, principal or host matches any. */
export type AclFilter = Partial<AclEntry> & Omit<AclEntry, 'resourceName' | 'principal' | 'host'>

/** The ACLs of one resource pattern. */
export interface DescribeAclResource extends AclResource {
  acls: Acl[]
}

/** The result of `describeAcls`. */
export interface DescribeAclResponse {
  resources: DescribeAclResource[]
}

/** An ACL that was deleted. */
export interface MatchingAcl extends AclEntry {
  errorCode: number
  errorMessage?: string
}

/** The ACLs that one filter has deleted. */
export interface DeleteAclFilterResponses {
  errorCode: number
  errorMessage?: string
  matchingAcls: MatchingAcl[]
}

/** The result of `deleteAcls`. */
export interface DeleteAclResponse {
  filterResponses: DeleteAclFilterResponses[]
}
