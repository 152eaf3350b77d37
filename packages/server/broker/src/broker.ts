/** The composition root: wires up the broker's components and shuts them down in reverse order. */

import {
  BrokerConfigs,
  BrokerHealth,
  PartitionChangeTracker,
  serveRestartProblems,
  serveSymptoms,
  serveWarnings,
} from '@naru/admin'
import type { Address } from '@naru/base'
import { agreedClock, RateLimitedAuditLog } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { CheckedClock } from '@naru/metadata'
import { BrokerMetrics } from '@naru/metrics'
import { publicClusterId } from '@naru/model'
import { RequestGate } from '@naru/network'
import { RequestPipeline } from '@naru/pipeline'
import { defaultTopicConfig, fetchCandidates, handoverClient } from '@naru/replicas'
import { ContactMonitor } from '@naru/replication'
import { BrokerOperations } from '@naru/rpc/operations'
import { ClientPolicy } from './access/client-policy.ts'
import { createCleanupTasks } from './cleanup.ts'
import type { BrokerComponents } from './components.ts'
import type { BoundAddresses } from './config/bound-addresses.ts'
import type { BrokerConfig } from './config/config.ts'
import { reconcileMinIsr } from './config/dynamic-config.ts'
import type { Endpoint } from './config/endpoints.ts'
import { contactViewOf } from './contact.ts'
import type { BrokerContext, BrokerOptions } from './context.ts'
import { createDispatcher } from './dispatcher.ts'
import { HealthMonitor } from './health-monitor.ts'
import { checkListenAddresses } from './listeners/check-addresses.ts'
import { seenFrom, startGrpcListener } from './listeners/grpc-listener.ts'
import { startHttpListener } from './listeners/http-listener.ts'
import { resetIfNetworkDemoted, startKafkaListeners } from './listeners/kafka-listeners.ts'
import { createLogDirAdmin } from './log-dir-admin.ts'
import { joinCluster } from './membership.ts'
import { createMemoryPool, logMemoryBounds } from './memory.ts'
import { assertLevelsSupported, openMetadata } from './metadata.ts'
import { startPartitions } from './partitions.ts'
import { yieldToRunningRecovery } from './recovery/first-start.ts'
import { assertNotSuperseded } from './recovery/superseded-file.ts'
import { startRepair } from './repair.ts'
import { startMemoryGuard } from './resources/memory-guard.ts'
import { createResources } from './resources/resources.ts'
import { BrokerRole } from './roles/broker-role.ts'
import { ControllerRole } from './roles/controller-role.ts'
import { createSchemaValidator } from './schemas/create-validator.ts'
import { checkVotersBeforeRestart } from './security/voter-connections.ts'
import { createServices, type Services } from './services.ts'
import { shutDown } from './shutdown.ts'
import { createStartupTopics } from './startup-topics.ts'
import { BrokerStorage, checkStorage } from './storage/broker-storage.ts'
import { StorageStamps } from './storage/storage-stamps.ts'

export interface Broker extends AsyncDisposable {
  readonly nodeId: number
  readonly clusterId: string
  /** Kafka listeners with their bound ports. Empty for a dedicated controller. */
  readonly listeners: readonly Endpoint[]
  /** Advertised gRPC address. */
  readonly grpc?: Address
  /** Address of the HTTP health and metrics endpoints. */
  readonly http?: Address
  /** Quorum state at the end of startup. Undefined if standalone or if there is no leader. */
  readonly quorum?: QuorumView
}

export interface QuorumView {
  readonly leaderId: number
  readonly leaderEpoch: number
  /** Node ids. */
  readonly voters: readonly number[]
}

/**
 * Starts a broker or a dedicated controller, and resolves once it serves requests. Disposal
 * performs a clean shutdown, and rejects with DiskHungError if a disk prevents that.
 */
export function createBroker(machine: BrokerOptions): Promise<Broker> {
  const clusterTime = new CheckedClock(machine.clock)
  const options = { ...machine, clock: agreedClock(machine.clock, clusterTime), clusterTime }
  const components: BrokerComponents = {}
  const resources = createResources(options, () => components.dynamicConfig ?? options.config)
  const memory = createMemoryPool(options.config, options.clock)
  memory.onLargeRelease = options.reclaimBuffers
  const audit = new RateLimitedAuditLog(options.logger.child('audit'), options.clock)
  const policy = new ClientPolicy(options, audit)
  const { nodeId, role } = options.config
  const operations = new BrokerOperations({
    nodeId,
    clock: options.clock,
    peers: { callPeer: async (peer, request) => components.metadata?.callPeer(peer, request) },
  })
  const health: BrokerHealth = new BrokerHealth({
    nodeId,
    clock: options.clock,
    isBroker: role !== 'controller',
    restartProblems:
      options.security.secrets &&
      serveRestartProblems(nodeId, operations, options.security.secrets),
    symptomsOf: serveSymptoms(operations, () => health.symptoms),
    warningsOf: serveWarnings(operations, (kind) => health.warnings(kind)),
  })
  const metrics = new BrokerMetrics({
    nodeId,
    clock: options.clock,
    maxSeries: options.config.get('naru.metrics.max.series'),
    shardId: options.supervisor && options.config.shardId,
    health,
    memory,
    connections: () => resources.connectionQuotas.countConnections(),
    certificates: () => options.security.secrets?.certificates() ?? [],
  })
  const interceptors = [
    metrics.requests.interceptor,
    ...policy.interceptors,
    ...(options.interceptors ?? []),
  ]
  const pipeline = new RequestPipeline({ ...options, interceptors })
  const contact = new ContactMonitor(options)
  const network = resources.network && contact.observe(resources.network)
  const shared = { memory, pipeline, policy, health, metrics, operations, contact, network }
  return startNode({ ...options, ...resources, ...shared }, components)
}

async function startNode(options: BrokerContext, components: BrokerComponents): Promise<Broker> {
  const { config, logger, health, metrics } = options
  await using disposables = new AsyncDisposableStack()
  disposables.use(options.security)
  disposables.use(options.objectStore)
  disposables.use(metrics)
  if (config.ignoredKeys.length > 0) {
    logger.warn('configs-ignored', { keys: config.ignoredKeys })
  }
  logMemoryBounds(config, logger)
  const { readMemoryUsage: readUsage } = options
  if (readUsage !== undefined) {
    disposables.use(
      startMemoryGuard({ ...options, limitBytes: config.memoryLimitBytes, readUsage }),
    )
  }
  const schemas = await createSchemaValidator(options, disposables)
  const { storage, identity } = await acquireStorage(options, disposables)
  const http = await startHttpListener(options, disposables)
  const changeTracker = new PartitionChangeTracker()
  const stamps = await StorageStamps.open(options, identity.directoryId)
  disposables.defer(() => stamps.onClosed())
  const hooks = metadataHooks(options, components, { changeTracker, stamps })
  const metadata = disposables.use(await openMetadata(options, identity, hooks))
  components.metadata = metadata
  disposables.use(stamps)
  assertLevelsSupported(config, metadata)
  options.policy.load(metadata.image)
  options.security.useCredentialsOf(metadata.image)
  checkVotersBeforeRestart(options, metadata)
  metrics.attachMetadata(metadata)

  const { directoryId } = identity
  const node = { metadata, disposables, storage, stamps }
  const isController = config.role === 'controller'
  const role = isController
    ? new ControllerRole(options, { ...node, directoryId })
    : disposables.use(new BrokerRole(options, metadata, directoryId))
  await role.start()
  components.role = role
  const addresses = isController
    ? { listeners: [], grpc: undefined, http }
    : await startBroker(options, { ...node, directoryId, components, schemas, changeTracker, http })

  const stop = disposables.move()
  return {
    ...describeBroker(config, metadata, addresses),
    [Symbol.asyncDispose]: () => {
      health.stage = 'stopping'
      return shutDown(options, {
        prepare: async () => {
          await Promise.all([...options.diskReserves.values()].map((reserve) => reserve.stop()))
          await stamps.flush()
        },
        leave: () => role.leave(),
        close: () => stop.disposeAsync(),
      })
    },
  }
}

type BrokerDependencies = Parameters<typeof startPartitions>[2] & {
  readonly metadata: MetadataRuntime
  /** The id of the metadata directory. */
  readonly directoryId: string
  readonly changeTracker: PartitionChangeTracker
  readonly http: BoundAddresses['http']
}

/** Starts what a dedicated controller lacks: the replicas, the coordinators and the client APIs. */
async function startBroker(
  options: BrokerContext,
  { metadata, directoryId, changeTracker, http, ...dependencies }: BrokerDependencies,
): Promise<BoundAddresses> {
  const { fileSystem, logger, health, metrics, operations } = options
  const { components, disposables, storage, stamps } = dependencies
  health.stage = 'recovering'
  disposables.use(options.contact).start(contactViewOf(options.config.nodeId, metadata))
  const local = await startPartitions(options, metadata, dependencies)
  const scrubbers = startRepair(options, local, disposables)
  const monitored = { ...local, metadata, links: local.replication.links }
  health.measurements = disposables.use(
    new HealthMonitor(options, { ...monitored, metadataDirectoryId: directoryId }),
  )
  const logDirs = createLogDirAdmin(options, { ...local, metadata, storage, disposables })
  components.logDirs = logDirs
  const services = createServices(options, {
    ...local,
    logDirs,
    metadata,
    storage,
    health,
    changeTracker,
  })
  components.watches = services.watches
  const directories = [...services.directories.values()]
  const { failedPaths } = storage
  const { admission } = local.replication.deps
  const disks = { fileSystem, directories, failedPaths, scrubbers }
  metrics.attach({ ...services, ...disks, admission, operations })
  const cleanup = createCleanupTasks(options, services, disposables)
  const gate = new RequestGate()
  const addresses = await startClientListeners(options, services, { ...dependencies, gate, http })
  disposables.defer(() => services.sharePartitions.onStopping())

  health.stage = 'joining'
  await joinCluster(options, metadata, {
    listeners: addresses.listeners,
    grpc: addresses.grpc,
    directories: services.directories,
    offlineIds: storage.offlineIds,
    stamps,
    onRegistered: async (brokerEpoch) => {
      await services.partitions.settleDirectories()
      await services.replication.onRegistered(brokerEpoch)
    },
  })
  await logDirs.start()
  disposables.use(await createStartupTopics(options, services))
  gate.open()
  // Without an internal listener there can be no peers.
  if (options.config.internal !== undefined) disposables.use(services.isolation).start()
  const { groups: group, transactions: transaction, shareCoordinators: share } = services
  health.onJoined({
    ...services,
    coordinators: { group, transaction, share },
    security: options.security,
    admission,
    storageProblems: () => services.storageAdmin.problems(),
  })
  options.testHooks?.onJoined?.({ health, partitionAdmin: services.partitionAdmin })
  await reconcileMinIsr(metadata, services.topicConfigs, logger)
  cleanup.start()
  services.tiering.startBackups(services.partitions, services.storageAdmin)
  await services.groups.start()
  await services.transactions.start()
  await services.shareCoordinators.start()
  return addresses
}

/** Runs every check that needs no write, and only then locks the directories. */
async function acquireStorage(options: BrokerContext, disposables: AsyncDisposableStack) {
  const checked = await checkStorage(options)
  await assertNotSuperseded(options)
  await checkListenAddresses(options)
  for (const reserve of options.diskReserves.values()) await reserve.ensureHeadroom()
  const storage = disposables.use(new BrokerStorage(options))
  const identity = await storage.lock(checked)
  await yieldToRunningRecovery(options, identity)
  return { storage, identity }
}

/** Starts the Kafka and gRPC listeners. */
async function startClientListeners(
  options: BrokerContext,
  services: Services,
  {
    gate,
    http,
    components,
    disposables,
  }: Pick<BrokerDependencies, 'http' | 'components' | 'disposables'> & { gate: RequestGate },
): Promise<BoundAddresses> {
  let bound: BoundAddresses | undefined
  const brokerConfigs = new BrokerConfigs({
    nodeId: options.config.nodeId,
    metadata: services.metadata,
    cordons: services.logDirs.cordons,
    describeStatic: (listener) => options.config.describe(bound && seenFrom(listener, bound)),
  })
  const dispatcher = createDispatcher(options, gate, { ...services, brokerConfigs })
  const kafka = await startKafkaListeners(options, dispatcher, disposables)
  const { endpoints: listeners } = kafka
  components.listeners = kafka.listeners
  const grpc = await startGrpcListener(
    options,
    { ...services, brokerConfigs, gate, listeners, dispatcher },
    disposables,
  )
  bound = { listeners, grpc, http }
  return bound
}

/** Routes metadata changes and inter-broker requests to the components that exist so far. */
function metadataHooks(
  { config, policy, security, health, metrics, operations }: BrokerContext,
  components: BrokerComponents,
  { changeTracker, stamps }: { changeTracker: PartitionChangeTracker; stamps: StorageStamps },
): Parameters<typeof openMetadata>[2] {
  return {
    localStamp: stamps,
    onAwaitingVoters: (voterIds) => {
      health.startupReason = voterIds.length > 0 ? stamps.move.explainWait(voterIds) : undefined
    },
    configDefault: (name) => defaultTopicConfig(config.topicDefaults, name),
    onEvents: (events) => {
      changeTracker.record(events)
      metrics.onEvents(events)
      components.groups?.onEvents(events)
      components.shareCoordinators?.onEvents(events)
      resetIfNetworkDemoted(config.nodeId, events, components.listeners)
    },
    prepareSnapshot: (records) => policy.prepareSnapshot(records),
    onApplied: (records) => {
      policy.onMetadataRecords(records)
      security.onMetadataRecords(records)
      stamps.onMetadataRecords(records)
      components.role?.onMetadataRecords(records)
      components.groups?.onMetadataRecords(records)
      components.sharePartitions?.onMetadataRecords(records)
      components.watches?.onMetadataRecords(records)
      components.dynamicConfig?.refresh()
      components.logDirs?.onMetadataChanged()
      components.offsetFetcher?.onMetadataChanged()
      components.markers?.onMetadataChanged()
      components.transactionVerifier?.onMetadataChanged()
      components.shareChannel?.onMetadataChanged()
    },
    // Followers that connect too early will retry.
    acceptReplication: (stream) =>
      components.replication === undefined ? stream.reset() : components.replication.accept(stream),
    handlePeerCall: (operation, payload) => operations.dispatch(operation, payload),
    logEnds: (replicas) => fetchCandidates(operations, replicas),
    prepareHandovers: handoverClient(operations),
  }
}

function describeBroker(
  { nodeId, quorum }: BrokerConfig,
  metadata: MetadataRuntime,
  { listeners, grpc, http }: BoundAddresses,
): Omit<Broker, typeof Symbol.asyncDispose> {
  const { controllerId: leaderId, controllerEpoch: leaderEpoch, voterIds: voters } = metadata
  const hasQuorum = !quorum.isStandalone && leaderId !== undefined
  return {
    nodeId,
    clusterId: publicClusterId(metadata.image.clusterId),
    listeners,
    ...(grpc && { grpc: grpc.advertised }),
    ...(http && { http: http.advertised }),
    ...(hasQuorum && { quorum: { leaderId, leaderEpoch, voters } }),
  }
}
