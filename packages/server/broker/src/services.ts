import {
  type BrokerHealth,
  Cluster,
  EventWatches,
  MetadataWatches,
  PartitionAdmin,
  type PartitionHistory,
} from '@naru/admin'
import type { MetadataRuntime } from '@naru/consensus'
import { ReplicaLogEnds } from '@naru/replicas'
import type { BrokerContext } from './context.ts'
import type { LogDirAdmin } from './log-dir-admin.ts'
import type { PartitionComponents } from './partitions.ts'
import type { BrokerStorage } from './storage/broker-storage.ts'

interface Dependencies extends PartitionComponents {
  readonly metadata: MetadataRuntime
  readonly storage: BrokerStorage
  readonly logDirs: LogDirAdmin
  readonly health: BrokerHealth
  readonly history: PartitionHistory
}

/** The protocol-independent services behind the Kafka and gRPC APIs. */
export interface Services extends Dependencies {
  readonly cluster: Cluster
  readonly logEnds: ReplicaLogEnds
  readonly partitionAdmin: PartitionAdmin
  readonly events: EventWatches
  readonly watches: MetadataWatches
}

export function createServices(
  { config, clock, operations }: BrokerContext,
  dependencies: Dependencies,
): Services {
  const { metadata, partitions, history, topicConfigs } = dependencies
  const logEnds = new ReplicaLogEnds({ metadata, operations, partitions })
  return {
    ...dependencies,
    cluster: new Cluster(metadata),
    logEnds,
    partitionAdmin: new PartitionAdmin({
      metadata,
      logEnds: (replicas) => logEnds.fetchCandidates(replicas),
      history,
      topicConfigs,
      partitions,
    }),
    events: new EventWatches({ nodeId: config.nodeId, metadata, clock }),
    watches: new MetadataWatches(metadata.image, clock),
  }
}
