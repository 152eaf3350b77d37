import type {
  BrokerConfigs,
  BrokerHealth,
  ClusterAdmin,
  DescribedLogDir,
  GroupConfigs,
  PartitionAdmin,
  ScramUserAdmin,
  Topics,
} from '@naru/admin'
import type { Clock, Logger, MemoryPool } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type {
  GroupCoordinators,
  OffsetFetcher,
  ProducerIds,
  TransactionCoordinators,
} from '@naru/coordinators'
import type { NodeId } from '@naru/model'
import type { AccessControl, RequestContext } from '@naru/pipeline'
import type {
  FetchSessions,
  FetchSlicers,
  Partitions,
  ReplicaMoves,
  ReplicaSelector,
  TopicConfigs,
  TransactionVerifier,
} from '@naru/replicas'
import type {
  QueueRetention,
  QueueTopics,
  SharePartitionId,
  SharePartitions,
  ShareStateStore,
} from '@naru/shares'
import type { BatchExecutor } from './batch-executor.ts'

export interface ResponseLimits {
  /** `fetch.max.bytes` */
  readonly maxFetchBytes: number
  /** `max.request.partition.size.limit` */
  readonly maxDescribedPartitions: number
}

/** The broker services available to handlers. Each handler picks the subset that it needs. */
export interface Ports {
  readonly nodeId: NodeId
  readonly clock: Clock
  readonly logger?: Logger
  readonly memory: MemoryPool
  readonly executor: BatchExecutor
  readonly metadata: MetadataRuntime
  readonly partitions: Partitions
  readonly cluster: ClusterAdmin
  readonly partitionAdmin: Pick<PartitionAdmin, 'elect' | 'reassign' | 'reassignments'>
  readonly health?: Pick<BrokerHealth, 'clusterSymptoms' | 'clusterWarnings' | 'damagedLogs'>
  readonly storageAdmin?: { readonly isInUse: boolean }
  readonly topics: Topics
  readonly topicConfigs: TopicConfigs
  readonly fetchSessions: FetchSessions
  readonly fetchSlicers: FetchSlicers
  readonly replicaSelector: ReplicaSelector
  readonly groups: Pick<
    GroupCoordinators,
    'execute' | 'list' | 'commit' | 'find' | 'newMemberId' | 'partitionOf' | 'runtimeOf'
  >
  readonly offsetFetcher: Pick<OffsetFetcher, 'forRequest'>
  readonly queueTopics: Pick<QueueTopics, 'add' | 'remove'>
  readonly queueRetention: Pick<QueueRetention, 'mayHaveQueues' | 'oldestJobBefore'>
  readonly shareState: ShareStateStore
  readonly sharePartitions: Pick<SharePartitions, 'fetch' | 'acknowledge'>
  /** In order. Undefined for a partition whose leader does not respond. */
  readonly highWatermarks: (
    partitions: readonly SharePartitionId[],
  ) => Promise<(bigint | undefined)[]>
  readonly transactionVerifier: TransactionVerifier
  readonly producerIds: ProducerIds
  readonly transactions: Pick<
    TransactionCoordinators,
    'find' | 'initProducer' | 'addPartitions' | 'endTransaction' | 'describe' | 'list'
  >
  readonly describeLogDirs: () => Promise<DescribedLogDir[]>
  readonly moves: Pick<ReplicaMoves, 'alter'>
  readonly brokerConfigs: Pick<BrokerConfigs, 'describe' | 'describeClusterDefaults' | 'alter'>
  readonly groupConfigs: Pick<GroupConfigs, 'names' | 'describe' | 'overrideOf' | 'alter'>
  /** `errors.deadletterqueue.topic.name.prefix` */
  readonly deadLetterTopicPrefix: string
  readonly scramUsers: Pick<ScramUserAdmin, 'names' | 'describe' | 'alter'>
  /** `auto.create.topics.enable` */
  readonly autoCreateTopics: boolean
  /** `errors.deadletterqueue.auto.create.topics.enable` */
  readonly autoCreateDeadLetterTopics: boolean
  /** `num.partitions` */
  readonly defaultPartitions: number
  readonly limits: ResponseLimits
  /** Undefined without an authorizer. */
  readonly access?: AccessControl | undefined
  /** The most bytes that the caller's quota allows in a fetch response now. */
  readonly fetchAllowance?: (context: RequestContext) => number
}
