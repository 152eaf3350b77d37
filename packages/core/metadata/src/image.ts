/**
 * The image of the cluster metadata, as of one offset of the metadata log. The fields about remote
 * logs belong to tiered storage (docs/internals/TIERED-STORAGE.md), and
 * `restore/cluster-restore.ts` explains those about restores.
 */
import type { Acl, ClientQuota, NodeId, TopicId } from '@naru/model'
import type { StoredScramCredential } from './access/scram-credentials.ts'
import type { PartitionImage } from './partition-image.ts'
import type { RecordOf } from './records/records.ts'

type Registration = Omit<RecordOf<'broker'>, 'type'>
type BrokerState = Omit<RecordOf<'brokerState'>, 'type' | 'nodeId' | 'brokerEpoch'>

/** A registered broker: its registration and its state. */
export type BrokerImage = Registration & BrokerState

/** Why a running broker, or one of its directories, should not lead. See `brokers/demotions.ts`. */
export type Demotion = RecordOf<'demotions'>['demotions'][number]

/** A dedicated controller. No node is both in `brokers` and in `controllers`. */
export type ControllerImage = Omit<RecordOf<'controller'>, 'type'>

export type StaticConfigs = RecordOf<'staticConfigs'>['configs']

export type QuorumRecovery = Omit<RecordOf<'quorumRecovery'>, 'type'>

export interface TopicImage {
  readonly topicId: TopicId
  readonly name: string
  /** By partition number. */
  readonly partitions: PartitionImage[]
}

export interface DeletedTopic {
  readonly topicId: TopicId
  readonly name: string
  /** Brokers that have not confirmed the deletion yet. */
  readonly pendingBrokers: readonly NodeId[]
}

/** A remote log whose objects may still be in the bucket (rule T9 of tiered storage). */
export type DeletedRemoteLog = Omit<RecordOf<'removeRemoteLog'>, 'type'>

/** A log start offset that could not be written to the object store yet (rule T4). */
export type RemoteStartOffset = Omit<RecordOf<'remoteStartOffset'>, 'type'>

export type RetentionLease = Omit<RecordOf<'retentionLease'>, 'type'>

export type TopicExpansions = Omit<RecordOf<'topicExpansions'>, 'type'>

export type History = Omit<RecordOf<'history'>, 'type'>

export type ClusterRestore = Omit<RecordOf<'clusterRestore'>, 'type'>

/** The cluster metadata. Only `replay` may mutate it. */
export interface MetadataImage {
  clusterId: string
  readonly brokers: Map<NodeId, BrokerImage>
  /** Kept when a broker registers again, because a restart does not repair a disk. */
  readonly demotions: Map<NodeId, readonly Demotion[]>
  readonly controllers: Map<NodeId, ControllerImage>
  /** By broker, in the order of their last change. */
  readonly staticConfigs: Map<NodeId, StaticConfigs>
  /** Counters that reveal a directory restored from an old copy. See `storage-stamps.ts`. */
  readonly storageStamps: Map<NodeId, RecordOf<'storageStamps'>['stamps']>
  readonly topics: Map<string, TopicImage>
  readonly topicsById: Map<TopicId, TopicImage>
  /** The names of the topics, keyed by `normalizeTopicName`. */
  readonly normalizedTopicNames: Map<string, string>
  /** Keyed by {@link configKey}. Resources without overrides are absent. Copied on write. */
  readonly configs: Map<string, Map<string, string>>
  /** An index of the groups' configs. See `queuesOf`. */
  readonly queuesByTopic: Map<string, Set<string>>
  /** Only brokers of the previous version use these. See `topics/retention-leases.ts`. */
  readonly retentionLeases: Map<TopicId, RetentionLease>
  readonly topicExpansions: Map<TopicId, TopicExpansions>
  /**
   * Tombstones, kept until every replica has confirmed the deletion. A topic that is merely absent
   * from the image is never deleted from disk.
   */
  readonly deletedTopics: Map<TopicId, DeletedTopic>
  /** Recently deleted topic ids, oldest first. Stops a retried createTopic from recreating one. */
  readonly deletedIds: Set<TopicId>
  nextProducerId: bigint
  readonly features: Map<string, number>
  /** Keyed by `aclKey`. */
  readonly acls: Map<string, Acl>
  /** Keyed by `quotaEntityKey`. */
  readonly clientQuotas: Map<string, ClientQuota>
  /** Keyed by `scramCredentialKey`. */
  readonly scramCredentials: Map<string, StoredScramCredential>
  /** The voters that are being moved to a new disk, each with the id of its lost directory. */
  readonly pendingVoters: Map<NodeId, string>
  /** The latest restore or quorum recovery, which took the cluster back in time, if any. */
  history: History | undefined
  /** The latest recovery from the loss of a majority, if any. */
  recovery: QuorumRecovery | undefined
  /** The tiered topics, each with the id of its remote log. */
  readonly remoteLogIds: Map<TopicId, string>
  /** By remote log id, the partitions that are known to have had a manifest. */
  readonly remoteManifests: Map<string, Set<number>>
  /** By remote log id and partition. */
  readonly remoteStartOffsets: Map<string, Map<number, RemoteStartOffset>>
  /** Tombstones by remote log id, oldest first. */
  readonly deletedRemoteLogs: Map<string, DeletedRemoteLog>
  /** Identifies the cluster's object store, once a broker has used one. */
  remoteStoreId: string | undefined
  /**
   * The highest stamp that a broker has announced for an upload, or -1 if unknown. A higher stamp
   * in the object store shows that this metadata is an older copy.
   */
  backupStamp: bigint
  /** The progress of the latest history that had to take the bucket over. */
  restore: ClusterRestore | undefined
}

export function emptyImage(): MetadataImage {
  return {
    clusterId: '',
    brokers: new Map(),
    demotions: new Map(),
    controllers: new Map(),
    staticConfigs: new Map(),
    storageStamps: new Map(),
    topics: new Map(),
    topicsById: new Map(),
    normalizedTopicNames: new Map(),
    configs: new Map(),
    queuesByTopic: new Map(),
    retentionLeases: new Map(),
    topicExpansions: new Map(),
    deletedTopics: new Map(),
    deletedIds: new Set(),
    nextProducerId: 0n,
    features: new Map(),
    acls: new Map(),
    clientQuotas: new Map(),
    scramCredentials: new Map(),
    pendingVoters: new Map(),
    history: undefined,
    recovery: undefined,
    remoteLogIds: new Map(),
    remoteManifests: new Map(),
    remoteStartOffsets: new Map(),
    deletedRemoteLogs: new Map(),
    remoteStoreId: undefined,
    backupStamp: -1n,
    restore: undefined,
  }
}

/**
 * Moves the contents of `source`, which must not be used afterwards, into `image`. The collections
 * of `image` keep their identity, because other components hold references to them.
 */
export function replaceImage(image: MetadataImage, source: MetadataImage): void {
  for (const [field, value] of Object.entries(source)) {
    const target: unknown = image[field as keyof MetadataImage]
    if (target instanceof Map) {
      target.clear()
      for (const [key, entry] of value) target.set(key, entry)
    } else if (target instanceof Set) {
      target.clear()
      for (const entry of value) target.add(entry)
    } else Object.assign(image, { [field]: value })
  }
}

/** Returns an independently replayable copy. Immutable decoded values are shared. */
export function cloneImage(image: MetadataImage): MetadataImage {
  const topics = new Map<string, TopicImage>()
  const topicsById = new Map<TopicId, TopicImage>()
  for (const { topicId, name, partitions } of image.topics.values()) {
    const topic = { topicId, name, partitions: partitions.slice() }
    topics.set(name, topic)
    topicsById.set(topicId, topic)
  }
  return {
    clusterId: image.clusterId,
    brokers: new Map(image.brokers),
    demotions: new Map(image.demotions),
    controllers: new Map(image.controllers),
    staticConfigs: new Map(image.staticConfigs),
    storageStamps: new Map(image.storageStamps),
    topics,
    topicsById,
    normalizedTopicNames: new Map(image.normalizedTopicNames),
    configs: new Map(image.configs),
    queuesByTopic: new Map([...image.queuesByTopic].map(([name, ids]) => [name, new Set(ids)])),
    retentionLeases: new Map(image.retentionLeases),
    topicExpansions: new Map(image.topicExpansions),
    deletedTopics: new Map(image.deletedTopics),
    deletedIds: new Set(image.deletedIds),
    nextProducerId: image.nextProducerId,
    features: new Map(image.features),
    acls: new Map(image.acls),
    clientQuotas: new Map(image.clientQuotas),
    scramCredentials: new Map(image.scramCredentials),
    pendingVoters: new Map(image.pendingVoters),
    history: image.history,
    recovery: image.recovery,
    remoteLogIds: new Map(image.remoteLogIds),
    remoteManifests: new Map([...image.remoteManifests].map(([id, set]) => [id, new Set(set)])),
    remoteStartOffsets: new Map(
      [...image.remoteStartOffsets].map(([id, map]) => [id, new Map(map)]),
    ),
    deletedRemoteLogs: new Map(image.deletedRemoteLogs),
    remoteStoreId: image.remoteStoreId,
    backupStamp: image.backupStamp,
    restore: image.restore,
  }
}

export function configKey(resourceType: number, resourceName: string): string {
  return `${resourceType}:${resourceName}`
}
