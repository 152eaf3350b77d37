/** Creates the metadata runtime from the broker configuration. */
import { randomId } from '@naru/base'
import {
  type MetadataNodeOptions,
  MetadataRuntime,
  noNetwork,
  openMetadataStorage,
  type QuorumSettings,
  SessionError,
} from '@naru/consensus'
import {
  baselineLevel,
  defaultChangesPerBatch,
  defaultTiming,
  initialFeatureRecords,
  type MetadataRecord,
  naruLevelOf,
  validateFeatureLevels,
} from '@naru/metadata'
import { storedClusterId } from '@naru/model'
import { bindHost } from './config/addresses.ts'
import type { BrokerConfig } from './config/config.ts'
import type { BrokerContext } from './context.ts'
import { openRestoredLog } from './recovery/restored-observer.ts'
import { fenceWhenSuperseded } from './recovery/superseded-file.ts'
import { controllerRegistration } from './roles/controller-role.ts'
import { bootstrapUsers } from './security/bootstrap-users.ts'
import { metadataLogName } from './storage/directory-files.ts'
import { metadataLogMissing, upgradeHint } from './storage/validation.ts'

/** Callbacks into the components that consume metadata. */
interface MetadataDependencies
  extends Pick<
    MetadataNodeOptions,
    | 'acceptReplication'
    | 'handlePeerCall'
    | 'logEnds'
    | 'prepareHandovers'
    | 'onEvents'
    | 'prepareSnapshot'
    | 'onApplied'
    | 'localStamp'
    | 'onAwaitingVoters'
  > {
  readonly configDefault: (name: string) => string
}

/** Resolves once the quorum has a leader and the local image has caught up. */
export async function openMetadata(
  options: BrokerContext,
  { directoryId, clusterId }: { directoryId: string; clusterId: string | undefined },
  { configDefault, ...callbacks }: MetadataDependencies,
): Promise<MetadataRuntime> {
  const { config, clock, random, fileSystem, network, features, onFatal } = options
  const logger = options.logger.child('metadata')
  const { nodeId, metadataDir } = config
  const directory = `${metadataDir}/${metadataLogName}`
  const self = `${nodeId}/${directoryId}`
  const ensureSpace = async () => options.diskReserves.get(metadataDir)?.ensureHeadroom()
  const open = options.testHooks?.openMetadata ?? MetadataRuntime.open
  const users = await bootstrapUsers(config, random)
  const isDedicated = config.role === 'controller'
  const quorum = quorumSettings(config)
  // Brokers then know from the first entry on that the voters are not brokers.
  const controllers = isDedicated
    ? [controllerRegistration(options, directoryId, quorum.advertised)]
    : []
  const isRestored = callbacks.localStamp?.restoredReason !== undefined
  const openLog = () =>
    openMetadataStorage({ fileSystem, directory, self, logger, ensureSpace, isCopy: isRestored })
  return open({
    nodeId,
    directoryId,
    directoryClusterId: clusterId,
    openStorage: () =>
      isRestored ? openRestoredLog(options, { directory, self, logger, open: openLog }) : openLog(),
    beforeNewCluster: () => {
      if (clusterId !== undefined) throw metadataLogMissing(metadataDir, clusterId)
    },
    onSuperseded: fenceWhenSuperseded(options, clusterId),
    ...(!isDedicated && { timeline: { fileSystem, directory: `${directory}/timeline` } }),
    quorum,
    controller: {
      nodeId,
      isDedicated,
      defaults: {
        partitions: config.get('num.partitions'),
        replicationFactor: config.get('default.replication.factor'),
        isReplicationFactorSet: config.isSet('default.replication.factor'),
      },
      isDeletionEnabled: config.get('delete.topic.enable'),
      hasSchemaRegistry: config.text('confluent.schema.registry.url') !== '',
      hasRemoteStorage: config.get('remote.log.storage.system.enable'),
      isTieredByDefault: config.get('naru.remote.storage.default.enable'),
      changesPerBatch: defaultChangesPerBatch,
      configDefault,
    },
    bootstrapRecords: (): MetadataRecord[] => [
      { type: 'change', timestampMs: BigInt(clock.now()), cause: 'new cluster' },
      {
        type: 'cluster',
        clusterId: storedClusterId(config.get('naru.cluster.id'), randomId(random)),
      },
      ...initialFeatureRecords(options.features),
      ...controllers.map((controller) => ({ type: 'controller', ...controller }) as const),
      ...users.map((user) => ({ type: 'scramCredential', ...user }) as const),
    ],
    liveness: {
      ...defaultTiming,
      sessionTimeoutMs: config.get('broker.session.timeout.ms'),
      heartbeatIntervalMs: config.get('broker.heartbeat.interval.ms'),
    },
    rebalanceIntervalMs: config.get('auto.leader.rebalance.enable')
      ? config.get('leader.imbalance.check.interval.seconds') * 1_000
      : undefined,
    ...callbacks,
    features,
    network: network ?? noNetwork(clock),
    clock,
    clusterTime: options.clusterTime,
    random,
    logger,
    onFatal,
  })
}

/** The registration checks this too, but only after the node has opened and recovered its logs. */
export function assertLevelsSupported(
  { nodeId, role }: BrokerConfig,
  { image, features }: MetadataRuntime,
): void {
  const subject = role === 'controller' ? role : 'broker'
  const unsupported = validateFeatureLevels(image, { nodeId, features }, subject)
  if (unsupported === undefined) return
  throw new SessionError(unsupported, naruLevelOf(image) < baselineLevel ? upgradeHint : undefined)
}

function quorumSettings(config: BrokerConfig): QuorumSettings {
  const { quorum, internal, peerAddresses } = config
  const { voters, bootstrapServers, electionTimeoutMs } = quorum
  return {
    voters: new Map(voters.map(({ nodeId, host, port }) => [nodeId, { host, port }])),
    bootstrapServers,
    electionTimeoutMs,
    awaitsSurvivors: config.get('naru.quorum.await.survivors'),
    listen: internal && { host: bindHost(internal.listen.host), port: internal.listen.port },
    advertised: internal?.advertised ?? { host: 'localhost', port: 0 },
    peerAddresses,
  }
}
