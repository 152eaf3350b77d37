/** Wires up tiered storage. See docs/internals/TIERED-STORAGE.md. */
import type { MetadataRuntime } from '@naru/consensus'
import { remoteLogIdOf } from '@naru/metadata'
import type { KafkaError } from '@naru/model'
import { type Partitions, TopicConfigs } from '@naru/replicas'
import {
  BackupLoader,
  Backups,
  type Bucket,
  ClusterBucket,
  type ClusterPorts,
  ClusterRestorer,
  LeaderRemoteLogs,
  logComparer,
  MetadataStartOffsets,
  missingBucket,
  replaceStore,
  SharedUploads,
  type StoragePeers,
  type StoreReplacement,
  serveLogComparisons,
  type TieringSettings,
} from '@naru/tiering'
import type { BrokerContext } from './context.ts'
import { remoteCacheBytes } from './memory.ts'
import type { StoreTraffic } from './store-traffic.ts'

const chunkBytes = 1 << 20
const pageSize = 256
/** The marker is read once in this many task intervals. */
const tasksPerMarkerCheck = 10

export interface Tiering {
  readonly bucket: Bucket
  readonly traffic: StoreTraffic
  readonly shared: SharedUploads
  readonly remoteLogs: LeaderRemoteLogs
  readonly backupLoader: BackupLoader
  readonly restorer: ClusterRestorer
  readonly replaceStore: (request: StoreReplacement) => Promise<KafkaError | undefined>
  /** Starts the backups and the deletion of remote logs, once the broker has joined. */
  startBackups(partitions: Partitions, peers: StoragePeers): void
  /** Undefined without a store. */
  readonly backups: Backups | undefined
}

/** Does not wait for the store. Without one, it starts no timer until it leads a tiered topic. */
export function startTiering(
  options: BrokerContext,
  metadata: MetadataRuntime,
  disposables: AsyncDisposableStack,
  traffic: StoreTraffic,
): Tiering {
  const { clock, random, onFatal } = options
  const { store } = traffic
  const logger = options.logger.child('tiering')
  const settings = tieringSettings(options)
  let bucket = missingBucket()
  if (store !== undefined) {
    const checkIntervalMs = tasksPerMarkerCheck * settings.taskIntervalMs
    const checked = new ClusterBucket({ store, metadata, checkIntervalMs, clock, random, logger })
    disposables.use(checked).run().catch(onFatal)
    bucket = checked
  }
  const stopping = disposables.adopt(new AbortController(), (controller) => controller.abort())
  const topicConfigs = new TopicConfigs(metadata.image, options.config)
  const ports: ClusterPorts = {
    nodeId: options.config.nodeId,
    bucket,
    metadata,
    compareLog: logComparer(options.operations, metadata),
    topicDefault: (name) => topicConfigs.setting('', name),
    hasBuiltInRetention: () => topicConfigs.of('').countsFromAppend,
    clusterTime: options.clusterTime,
    hasAuthorizer: options.config.get('authorizer.class.name') !== '',
    settings,
    clock,
    random,
    logger,
    signal: stopping.signal,
  }
  const shared = new SharedUploads(ports)
  if (store !== undefined) shared.run().catch(onFatal)
  const remoteLogs = new LeaderRemoteLogs({
    bucket,
    shared,
    settings,
    clock,
    random,
    logger,
    onFatal,
    fetchQuota: traffic.quotas.fetch,
    idOf: (topicId) => remoteLogIdOf(metadata.image, topicId),
    startOffsets: new MetadataStartOffsets(metadata),
    manifests: {
      has: ({ remoteLogId, partition }) =>
        metadata.image.remoteManifests.get(remoteLogId)?.has(partition) ?? false,
      add: (key) => metadata.submit({ type: 'recordManifest', ...key }),
    },
    leadership: {
      hasValidLease: () => metadata.membership.hasValidLease,
      isCurrent: () => metadata.isCurrent(),
    },
  })
  const backupLoader = new BackupLoader(ports)
  const restorer = new ClusterRestorer(ports)
  const backups = store && new Backups({ ...ports, shared }, { loader: backupLoader, restorer })
  return {
    bucket,
    traffic,
    shared,
    remoteLogs: disposables.use(remoteLogs),
    backupLoader,
    restorer,
    replaceStore: (request) => replaceStore(ports, request),
    startBackups: (partitions, peers) => {
      serveLogComparisons(options.operations, partitions)
      backups?.run(partitions, peers).catch(onFatal)
    },
    backups,
  }
}

function tieringSettings({ config, testHooks }: BrokerContext): TieringSettings {
  const segmentBytes = config.get('naru.remote.storage.segment.bytes')
  return {
    segmentBytes,
    chunkBytes: Math.min(chunkBytes, segmentBytes),
    pageSize,
    cacheBytes: remoteCacheBytes(config),
    taskIntervalMs: config.get('remote.log.manager.task.interval.ms'),
    sweepIntervalMs: config.get('naru.remote.storage.sweep.interval.ms'),
    ...testHooks?.tieringSettings,
  }
}
