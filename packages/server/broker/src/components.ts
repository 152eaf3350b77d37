import type { MetadataWatches } from '@naru/admin'
import type { MetadataRuntime } from '@naru/consensus'
import type {
  CoordinatorHostOptions,
  GroupCoordinators,
  MarkerChannel,
  OffsetFetcher,
  PartitionVerifier,
  ProducerIds,
  TransactionCoordinators,
} from '@naru/coordinators'
import type { Listener } from '@naru/network'
import type { Partitions } from '@naru/replicas'
import type {
  LeaderChannel,
  QueueRetention,
  QueueTopics,
  ShareCoordinators,
  SharePartitions,
  ShareStateStore,
} from '@naru/shares'
import type { DynamicConfig } from './config/dynamic-config.ts'
import type { LogDirAdmin } from './log-dir-admin.ts'
import type { Replication } from './replication.ts'
import type { NodeRole } from './roles/node-role.ts'

/** What the three types of coordinators share. */
export type CoordinatorHosting = Pick<CoordinatorHostOptions, 'storage' | 'cacheBytes'>

export interface TransactionComponents {
  readonly producerIds: ProducerIds
  readonly transactions: TransactionCoordinators
  readonly markers: MarkerChannel
  readonly transactionVerifier: PartitionVerifier
}

export interface ShareComponents {
  readonly shareChannel: LeaderChannel
  readonly shareCoordinators: ShareCoordinators
  readonly shareState: ShareStateStore
  readonly sharePartitions: SharePartitions
  readonly queueTopics: QueueTopics
  readonly queueRetention: QueueRetention
}

/** Late-bound components: requests from other brokers can arrive before they are created. */
export interface BrokerComponents extends Partial<TransactionComponents>, Partial<ShareComponents> {
  metadata?: MetadataRuntime
  role?: NodeRole
  partitions?: Partitions
  replication?: Replication
  groups?: GroupCoordinators
  offsetFetcher?: OffsetFetcher
  dynamicConfig?: DynamicConfig
  logDirs?: LogDirAdmin
  watches?: MetadataWatches
  listeners?: readonly Listener[]
}
