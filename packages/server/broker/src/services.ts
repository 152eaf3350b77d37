import {
  type BrokerHealth,
  Cluster,
  type DescribedLogDir,
  describeLogDirs,
  EventWatches,
  MetadataWatches,
  PartitionAdmin,
  type PartitionChangeTracker,
  StorageAdmin,
  servePartitionDamage,
  Topics,
} from '@naru/admin'
import { IsolationMonitor, type MetadataRuntime } from '@naru/consensus'
import {
  fetchCandidates,
  ReplicaLogEnds,
  type ReplicaRepairs,
  serveHandovers,
} from '@naru/replicas'
import type { BrokerContext } from './context.ts'
import type { LogDirAdmin } from './log-dir-admin.ts'
import type { PartitionComponents } from './partitions.ts'
import type { BrokerStorage } from './storage/broker-storage.ts'

interface Dependencies extends PartitionComponents {
  readonly metadata: MetadataRuntime
  readonly storage: BrokerStorage
  readonly logDirs: LogDirAdmin
  readonly health: BrokerHealth
  readonly changeTracker: PartitionChangeTracker
}

/** The protocol-independent components behind the Kafka and gRPC APIs. */
export interface Services extends Dependencies {
  readonly cluster: Cluster
  readonly isolation: IsolationMonitor
  readonly topics: Topics
  readonly repairs: ReplicaRepairs
  readonly logEnds: ReplicaLogEnds
  readonly partitionAdmin: PartitionAdmin
  readonly storageAdmin: StorageAdmin
  readonly events: EventWatches
  readonly watches: MetadataWatches
  readonly describeLogDirs: () => Promise<DescribedLogDir[]>
}

export function createServices(
  { config, clock, random, logger, fileSystem, operations, objectStore }: BrokerContext,
  dependencies: Dependencies,
): Services {
  const { metadata, partitions, changeTracker, topicConfigs, markers, logDirs, storage } =
    dependencies
  const logEnds = new ReplicaLogEnds({ metadata, operations, partitions })
  serveHandovers(operations, partitions)
  const directories = [...dependencies.directories.values()]
  const { repairs } = dependencies.replication
  const { failedPaths } = storage
  const sharePercent = config.get('naru.principal.share.percent')
  return {
    ...dependencies,
    cluster: new Cluster(metadata),
    isolation: new IsolationMonitor({
      nodeId: config.nodeId,
      metadata,
      sessionTimeoutMs: config.get('broker.session.timeout.ms'),
      clock,
      logger,
    }),
    topics: new Topics({ metadata, markers, clock, random }),
    logEnds,
    repairs,
    partitionAdmin: new PartitionAdmin({
      metadata,
      logEnds: (replicas) => fetchCandidates(operations, replicas),
      damageOf: servePartitionDamage(config.nodeId, operations, repairs),
      changeTracker,
      topicConfigs,
      partitions,
    }),
    storageAdmin: new StorageAdmin({
      metadata,
      operations,
      partitions,
      repairs,
      logger,
      clock,
      bucket: dependencies.tiering.bucket,
      backups: dependencies.tiering.backups,
      shared: dependencies.tiering.shared,
      traffic: dependencies.tiering.traffic,
      topicConfigs,
      hasStore: objectStore !== undefined,
      versioning: objectStore,
      sharePercent,
    }),
    events: new EventWatches({ nodeId: config.nodeId, metadata, clock, sharePercent }),
    watches: new MetadataWatches(metadata.image, clock, sharePercent),
    describeLogDirs: () => describeLogDirs({ ...logDirs, directories, failedPaths, fileSystem }),
  }
}
