/** Creates the local replicas, replication and the coordinators. */

import { type MetadataRuntime, noNetwork } from '@naru/consensus'
import type { LogDirectory } from '@naru/log'
import { isHeld } from '@naru/metadata'
import {
  CopiedAppendTimes,
  DeletionConfirmations,
  fetchProducerSnapshot,
  HighWatermarkCheckpoint,
  isRejoiningBroker,
  Partitions,
  type PartitionsOptions,
  ProducerLimit,
  type ReplicaDependencies,
  type SchemaValidator,
  saveSupersededRecords,
  serveProducerSnapshots,
  serveRestoredEnds,
  TopicConfigs,
} from '@naru/replicas'
import type { BrokerComponents } from './components.ts'
import { DynamicConfig } from './config/dynamic-config.ts'
import type { BrokerContext } from './context.ts'
import { type CoordinatorComponents, createCoordinators } from './coordinators.ts'
import { openLogDirectories } from './log-directories.ts'
import { memoryBoundsOf } from './memory.ts'
import { createReplication, type Replication, type ReplicationOptions } from './replication.ts'
import type { BrokerStorage } from './storage/broker-storage.ts'
import type { StorageStamps } from './storage/storage-stamps.ts'
import { startStoreTraffic } from './store-traffic.ts'
import { startTiering, type Tiering } from './tiering.ts'

export interface PartitionComponents extends CoordinatorComponents {
  readonly dynamicConfig: DynamicConfig
  readonly topicConfigs: TopicConfigs
  /** The log directories by id. */
  readonly directories: ReadonlyMap<string, LogDirectory>
  readonly replication: Replication
  readonly partitions: Partitions
  readonly producerLimit: ProducerLimit
  readonly tiering: Tiering
}

interface Dependencies {
  readonly components: BrokerComponents
  readonly disposables: AsyncDisposableStack
  readonly storage: BrokerStorage
  readonly stamps: StorageStamps
  readonly schemas: SchemaValidator | undefined
}

/** Resolves once the local replicas reflect the metadata image. */
export async function startPartitions(
  options: BrokerContext,
  metadata: MetadataRuntime,
  { components, disposables, storage, stamps, schemas }: Dependencies,
): Promise<PartitionComponents> {
  const { config, logger, health, metrics, operations } = options
  const dynamicConfig = new DynamicConfig(config, metadata.image)
  const topicConfigs = new TopicConfigs(metadata.image, config)
  const directories = await openLogDirectories(options, {
    metadata,
    topicConfigs,
    disposables,
    storage,
    stamps,
    onRecovering: (progress) => health.onRecoveryProgress(progress),
    onFailed: (directory) => components.partitions?.onDirectoryFailure(directory),
  })
  await startDiskReserves(options, directories, disposables)
  const highWatermarks = await openHighWatermarks(options, stamps)
  disposables.defer(() =>
    unlessStalled(options, config.metadataDir, highWatermarks[Symbol.asyncDispose]()),
  )
  const replication = disposables.use(createReplication(replicationOptions(options), metadata))
  const storeTraffic = startStoreTraffic(options, dynamicConfig, disposables)
  const tiering = startTiering(options, metadata, disposables, storeTraffic)
  const isRejoining = isRejoiningBroker(metadata.image, config.nodeId)
  const producerLimit = new ProducerLimit(options, config.get('naru.producer.state.max.entries'))
  const partitions: Partitions = new Partitions({
    nodeId: config.nodeId,
    image: metadata.image,
    directories,
    logger,
    deps: {
      ...replication.deps,
      clusterTime: options.clusterTime,
      contact: options.contact,
      traffic: metrics.traffic,
      schemas,
      producerLimit,
      remoteLogs: tiering.remoteLogs,
      isHeld: () => isHeld(metadata.image),
      ...imageLookups(metadata),
      queues: () => components.queueRetention,
      loadBackup: (replica) => tiering.backupLoader.step(replica),
      savedPrefix: (topicId, partition) => highWatermarks.take(topicId, partition),
      beforeTruncation: (truncation) =>
        saveSupersededRecords({ ...options, image: metadata.image, isRejoining }, truncation),
      appendTimes: new CopiedAppendTimes(operations, (...key) => partitions.getById(...key)),
      fetchProducerSnapshot: (leader, request) =>
        fetchProducerSnapshot(operations, leader, request),
      onLeadership: (replica) => {
        replication.deps.onLeadership(replica)
        components.groups?.onElection(replica)
        components.transactions?.onElection(replica)
        components.shareCoordinators?.onElection(replica)
      },
    },
    configOf: (topic) => topicConfigs.of(topic),
    isRegistered: () => metadata.isRegistered,
    onDeleted: createDeletionConfirmer(options, metadata, disposables),
    onCreated: (replica) => components.logDirs?.moves.onReplicaCreated(replica),
  })
  const dependencies = { metadata, partitions, topicConfigs, dynamicConfig, disposables }
  const coordinators = createCoordinators(options, dependencies)
  const created = { dynamicConfig, partitions, producerLimit, replication, ...coordinators }
  Object.assign(components, created)
  options.testHooks?.onPartitions(partitions)
  options.testHooks?.onRestorer?.(tiering.restorer)
  replication.serve(partitions)
  serveProducerSnapshots(operations, replication.deps.slicer, (id, partition) =>
    partitions.leaderReplica(id, partition),
  )
  serveRestoredEnds(operations, partitions)
  await metadata.follow(partitions)
  highWatermarks.start(() => partitions.all())
  // Creates the replicas that were deferred while the disk was full.
  for (const { reserve } of directories.values())
    reserve?.watch(() => reserve.isFull || partitions.applySnapshot().catch(options.onFatal))
  return { ...created, topicConfigs, directories, tiering }
}

function imageLookups({
  image,
}: MetadataRuntime): Pick<ReplicaDependencies, 'leaderOf' | 'partitionCountOf'> {
  return {
    leaderOf: (topicId, partition) => image.topicsById.get(topicId)?.partitions[partition]?.leader,
    partitionCountOf: (topicId) => image.topicsById.get(topicId)?.partitions.length,
  }
}

async function openHighWatermarks(
  options: BrokerContext,
  { restoredIds }: StorageStamps,
): Promise<HighWatermarkCheckpoint> {
  const { config } = options
  const intervalMs = config.get('replica.high.watermark.checkpoint.interval.ms')
  const checkpoint = new HighWatermarkCheckpoint({
    ...options,
    directory: config.metadataDir,
    intervalMs,
  })
  if (restoredIds.size === 0) await checkpoint.load()
  else await HighWatermarkCheckpoint.discard(options.fileSystem, config.metadataDir)
  return checkpoint
}

/**
 * Starts reserves only for directories that are in use, because starting one writes its ballast
 * file.
 */
async function startDiskReserves(
  options: BrokerContext,
  directories: PartitionComponents['directories'],
  disposables: AsyncDisposableStack,
): Promise<void> {
  const { config, diskReserves } = options
  const inUse = [config.metadataDir, ...[...directories.values()].map(({ path }) => path)]
  for (const [path, reserve] of diskReserves) {
    if (!inUse.includes(path)) continue
    disposables.defer(() => unlessStalled(options, path, reserve.stop()))
    await reserve.start()
  }
}

/** For optional work at shutdown, which must not keep other directories from closing cleanly. */
function unlessStalled({ diskQueues }: BrokerContext, path: string, work: Promise<void>) {
  return diskQueues.get(path)?.unlessStalled(work) ?? work
}

/** Confirms completed replica deletions to the controller until shutdown. */
function createDeletionConfirmer(
  { config: { nodeId }, clock, logger }: BrokerContext,
  metadata: MetadataRuntime,
  disposables: AsyncDisposableStack,
): PartitionsOptions['onDeleted'] {
  const confirmations = new DeletionConfirmations({ nodeId, metadata, clock, logger })
  disposables.defer(() => confirmations.stop())
  return (deletions) => confirmations.add(deletions)
}

function replicationOptions({
  config,
  clock,
  logger,
  network,
  memory,
  operations,
}: BrokerContext): ReplicationOptions {
  return {
    nodeId: config.nodeId,
    network: network ?? noNetwork(clock),
    clock,
    logger: logger.child('replication'),
    memory,
    operations,
    recentBatchBytes: memoryBoundsOf(config).recentBatches,
    maxLagMs: config.get('replica.lag.time.max.ms'),
    peerAddresses: config.peerAddresses,
  }
}
