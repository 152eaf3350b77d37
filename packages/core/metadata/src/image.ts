import type { NodeId, TopicId } from '@naru/model'
import type { RecordOf } from './records/records.ts'

type Registration = Omit<RecordOf<'broker'>, 'type'>
type BrokerState = Omit<RecordOf<'brokerState'>, 'type' | 'nodeId' | 'brokerEpoch'>

/** A registered broker: its registration and its state. */
export type BrokerImage = Registration & BrokerState

export interface PartitionImage {
  readonly topicId: TopicId
  readonly partition: number
  /** In preference order. Includes adding and removing replicas during a reassignment. */
  readonly replicas: readonly NodeId[]
  readonly directories: readonly string[]
  /** May be empty (KIP-966). */
  readonly isr: readonly NodeId[]
  /** -1 when there is none. */
  readonly leader: NodeId
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  /**
   * Eligible leader replicas (KIP-966). They are outside the ISR but hold all committed records,
   * because the high watermark does not advance below `minIsr`.
   */
  readonly elr: readonly NodeId[]
  /** Replicas that were eligible until an unclean shutdown. Preferred in an unclean election. */
  readonly lastKnownElr: readonly NodeId[]
  /**
   * `min.insync.replicas`, capped at the replica count. It is part of the partition state so that
   * the leader and the controller always agree on it.
   */
  readonly minIsr: number
  /** Acknowledged records are fsynced and survive power loss. */
  readonly isFlushed: boolean
  /** Set after an unclean election, when followers may have to truncate committed records. */
  readonly isRecovering: boolean
  readonly addingReplicas: readonly NodeId[]
  readonly removingReplicas: readonly NodeId[]
  /** Former replicas that have not confirmed the deletion of their data. */
  readonly removedReplicas: readonly NodeId[]
}

/** The fields that elections and ISR changes modify. */
export type PartitionState = Pick<
  PartitionImage,
  'partition' | 'leader' | 'leaderEpoch' | 'partitionEpoch' | 'isr' | 'elr' | 'lastKnownElr'
>

/** Copies a partition with a new state. Listing the fields is 3x faster than a spread. */
export function partitionWith(
  partition: Omit<PartitionImage, keyof PartitionState>,
  state: PartitionState,
): PartitionImage {
  return {
    topicId: partition.topicId,
    partition: state.partition,
    replicas: partition.replicas,
    directories: partition.directories,
    isr: state.isr,
    leader: state.leader,
    leaderEpoch: state.leaderEpoch,
    partitionEpoch: state.partitionEpoch,
    elr: state.elr,
    lastKnownElr: state.lastKnownElr,
    minIsr: partition.minIsr,
    isFlushed: partition.isFlushed,
    isRecovering: partition.isRecovering,
    addingReplicas: partition.addingReplicas,
    removingReplicas: partition.removingReplicas,
    removedReplicas: partition.removedReplicas,
  }
}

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
  readonly holders: readonly NodeId[]
}

/** The cluster metadata. Only `replay` may mutate it. */
export interface MetadataImage {
  clusterId: string
  readonly brokers: Map<NodeId, BrokerImage>
  readonly topics: Map<string, TopicImage>
  readonly topicsById: Map<TopicId, TopicImage>
  /** Keyed by {@link configKey}. Resources without overrides are absent. */
  readonly configs: Map<string, Map<string, string>>
  /**
   * Tombstones, kept until every replica has confirmed the deletion. A topic that is merely absent
   * from the image is never deleted from disk.
   */
  readonly deletedTopics: Map<TopicId, DeletedTopic>
  /** Recently deleted topic ids, oldest first. Stops a retried createTopic from recreating one. */
  readonly deletedIds: Set<TopicId>
  nextProducerId: bigint
  readonly features: Map<string, number>
}

export function emptyImage(): MetadataImage {
  return {
    clusterId: '',
    brokers: new Map(),
    topics: new Map(),
    topicsById: new Map(),
    configs: new Map(),
    deletedTopics: new Map(),
    deletedIds: new Set(),
    nextProducerId: 0n,
    features: new Map(),
  }
}

/** Returns an independently replayable copy. Immutable decoded values are shared. */
export function cloneImage(image: MetadataImage): MetadataImage {
  const topics = [...image.topics.values()].map((topic) => ({
    ...topic,
    partitions: [...topic.partitions],
  }))
  return {
    clusterId: image.clusterId,
    brokers: new Map(image.brokers),
    topics: new Map(topics.map((topic) => [topic.name, topic])),
    topicsById: new Map(topics.map((topic) => [topic.topicId, topic])),
    configs: new Map([...image.configs].map(([key, settings]) => [key, new Map(settings)])),
    deletedTopics: new Map(image.deletedTopics),
    deletedIds: new Set(image.deletedIds),
    nextProducerId: image.nextProducerId,
    features: new Map(image.features),
  }
}

export function configKey(resourceType: number, resourceName: string): string {
  return `${resourceType}:${resourceName}`
}
