/** Creates the partitions of this broker, with replication and group coordinators. */
import { type MetadataRuntime, noNetwork } from '@naru/consensus'
import type { LogDirectory } from '@naru/log'
import {
  type BrokerHealth,
  DeletionConfirmations,
  GroupConfigs,
  type GroupCoordinators,
  Partitions,
  type PartitionsOptions,
  TopicConfigs,
} from '@naru/services'
import type { BrokerContext, Parts } from './broker.ts'
import { DynamicConfig } from './config/dynamic-config.ts'
import { createGroups } from './groups.ts'
import { openLogDirectories } from './log-directories.ts'
import { createReplication, type Replication, type ReplicationOptions } from './replication.ts'
import type { BrokerStorage } from './storage/broker-storage.ts'

interface Hosted {
  readonly dynamicConfig: DynamicConfig
  readonly topicConfigs: TopicConfigs
  /** By directory id. */
  readonly directories: ReadonlyMap<string, LogDirectory>
  readonly replication: Replication
  readonly partitions: Partitions
  readonly groupConfigs: GroupConfigs
  readonly groups: GroupCoordinators
}

interface Surroundings {
  readonly parts: Parts
  readonly started: AsyncDisposableStack
  readonly health: BrokerHealth
  readonly storage: BrokerStorage
}

/** Resolves when the partitions are in line with the metadata. */
export async function hostPartitions(
  options: BrokerContext,
  metadata: MetadataRuntime,
  { parts, started, health, storage }: Surroundings,
): Promise<Hosted> {
  const { config, logger } = options
  const dynamicConfig = new DynamicConfig(config, metadata.image)
  const topicConfigs = new TopicConfigs(metadata.image, config)
  const directories = await openLogDirectories(options, {
    metadata,
    topicConfigs,
    started,
    storage,
    onRecovering: (progress) => health.recovers(progress),
    onFailed: (directory) => parts.partitions?.directoryFailed(directory),
  })
  await startDiskReserves(options, directories, started)
  const replication = started.use(createReplication(replicationOptions(options), metadata))
  const partitions = new Partitions({
    nodeId: config.nodeId,
    image: metadata.image,
    directories,
    logger,
    around: {
      ...replication.around,
      onLeading: (host) => {
        replication.around.onLeading(host)
        parts.groups?.lead(host)
      },
    },
    configOf: (topic) => topicConfigs.of(topic),
    isRegistered: () => metadata.isRegistered,
    onDeleted: confirmer(options, metadata, started),
  })
  const ofBroker = (name: string) => ({ value: config.number(name), isSet: config.isSet(name) })
  const groupConfigs = new GroupConfigs({ metadata, ofBroker })
  const groups = createGroups(options, { metadata, partitions, groupConfigs })
  started.defer(() => groups.stop())
  Object.assign(parts, { dynamicConfig, partitions, replication, groups })
  replication.serve(partitions)
  await metadata.follow(partitions)
  for (const { reserve } of directories.values()) {
    reserve?.watch(() => {
      // Creates the replicas that were deferred while the disk was full.
      if (!reserve.isFull) partitions.followAll().catch(options.onFatal)
    })
  }
  return { dynamicConfig, topicConfigs, directories, replication, partitions, groupConfigs, groups }
}

/** Only for directories that are in use: starting a reserve writes its ballast file. */
async function startDiskReserves(
  { config, diskReserves }: BrokerContext,
  directories: Hosted['directories'],
  started: AsyncDisposableStack,
): Promise<void> {
  const inUse = [config.metadataDir, ...[...directories.values()].map(({ path }) => path)]
  for (const [path, reserve] of diskReserves) {
    if (!inUse.includes(path)) continue
    started.defer(() => reserve.stop())
    await reserve.start()
  }
}

/** Tells the controller of deletions until the broker stops. */
function confirmer(
  { config: { nodeId }, clock, logger }: BrokerContext,
  metadata: MetadataRuntime,
  started: AsyncDisposableStack,
): PartitionsOptions['onDeleted'] {
  const confirmations = new DeletionConfirmations({ nodeId, metadata, clock, logger })
  started.defer(() => confirmations.stop())
  return (deletions) => confirmations.add(deletions)
}

function replicationOptions({
  config,
  clock,
  logger,
  network,
  memory,
}: BrokerContext): ReplicationOptions {
  return {
    nodeId: config.nodeId,
    network: network ?? noNetwork(clock),
    clock,
    logger: logger.child('replication'),
    memory,
    lagMsMax: config.number('replica.lag.time.max.ms'),
    peerAddresses: config.peerAddresses,
  }
}
