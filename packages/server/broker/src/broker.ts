/** The composition root: wires up the broker's components and shuts them down in reverse order. */

import type {
  Address,
  ByteTransport,
  Clock,
  FileSystem,
  Logger,
  MemoryPool,
  MessageNetwork,
  MessageStream,
  Random,
} from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { BatchExecutor, createHandlers } from '@naru/kafka-api'
import type { Compactor, LogDirectory } from '@naru/log'
import type { LogEndQuery, SupportedFeature } from '@naru/metadata'
import { replicaSelectors } from '@naru/model'
import { Dispatcher, RequestGate } from '@naru/network'
import {
  BrokerConfigs,
  BrokerHealth,
  Cluster,
  defaultTopicConfig,
  EventWatches,
  FetchSessions,
  type GroupConfigs,
  type GroupCoordinators,
  leaderSelector,
  logEndsOperation,
  MetadataWatches,
  PartitionAdmin,
  PartitionHistory,
  type Partitions,
  ProducerIds,
  ReplicaLogEnds,
  rackAwareSelector,
  type TopicConfigs,
  Topics,
} from '@naru/services'
import { createCleanupTasks } from './cleanup.ts'
import type { BoundAddresses } from './config/bound-addresses.ts'
import type { BrokerConfig } from './config/config.ts'
import { type DynamicConfig, reconcileMinIsr } from './config/dynamic-config.ts'
import type { Endpoint } from './config/endpoints.ts'
import { checkListenAddresses } from './listeners/check-addresses.ts'
import { startGrpcListener } from './listeners/grpc-listener.ts'
import { startHttpListener } from './listeners/http-listener.ts'
import { startKafkaListeners } from './listeners/kafka-listeners.ts'
import { joinCluster } from './membership.ts'
import { createMemoryPool } from './memory.ts'
import { openMetadata } from './metadata.ts'
import { startPartitions } from './partitions.ts'
import type { Replication } from './replication.ts'
import { createResources, type Resources } from './resources/resources.ts'
import { BrokerStorage, checkStorage } from './storage/broker-storage.ts'

export interface BrokerOptions {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly random: Random
  readonly fileSystem: FileSystem
  /** Transport for client connections. */
  readonly transport: ByteTransport
  /** Inter-broker network. Undefined for a standalone broker. */
  readonly network: MessageNetwork | undefined
  /** The kernel's current boot id. Empty if unknown, which is treated as a reboot. */
  readonly bootId: string
  /** The process's file descriptor limit. */
  readonly maxDescriptors: number
  /** Feature levels that this build supports. */
  readonly features: readonly SupportedFeature[]
  readonly logger: Logger
  /** Opens a compactor that runs off the event loop. */
  readonly openCompactor: () => Compactor
  /** Called after a fatal error. The process must exit. */
  readonly onFatal: (error: unknown) => void
}

/** The options plus the resources shared by all broker components. */
export interface BrokerContext extends BrokerOptions, Resources {
  readonly memory: MemoryPool
}

export interface Broker extends AsyncDisposable {
  readonly nodeId: number
  readonly clusterId: string
  /** Kafka listeners with their bound ports. */
  readonly listeners: readonly Endpoint[]
  /** Advertised gRPC address. */
  readonly grpc?: Address
  /** Address of the HTTP health endpoints. */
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

/** Starts a broker and resolves once it serves requests. Disposal performs a clean shutdown. */
export function createBroker(options: BrokerOptions): Promise<Broker> {
  const components: BrokerComponents = {}
  const resources = createResources(options, () => components.dynamicConfig ?? options.config)
  const memory = createMemoryPool(options.config, options.clock)
  return startBroker({ ...options, ...resources, memory }, components)
}

async function startBroker(options: BrokerContext, components: BrokerComponents): Promise<Broker> {
  const { config, logger } = options
  await using disposables = new AsyncDisposableStack()
  if (config.ignoredKeys.length > 0) {
    logger.warn('keys-without-effect', { keys: config.ignoredKeys })
  }
  const { storage, identity } = await acquireStorage(options, disposables)
  const health = new BrokerHealth({ nodeId: config.nodeId, clock: options.clock })
  const http = await startHttpListener(options, health, disposables)
  const history = new PartitionHistory()
  const metadata = disposables.use(
    await openMetadata(options, identity, {
      configDefault: (name) => defaultTopicConfig(config.topicDefaults, name),
      ...interBrokerHandlers(components),
      onEvents: (events) => {
        history.record(events)
        components.groups?.onEvents(events)
      },
      onApplied: (records) => {
        components.groups?.onMetadataRecords(records)
        components.watches?.onMetadataRecords(records)
        components.dynamicConfig?.refresh()
      },
    }),
  )
  health.stage = 'recovering'
  const partitionComponents = await startPartitions(options, metadata, {
    components,
    disposables,
    health,
    storage,
  })
  const { topicConfigs, directories, partitions, replication, groupConfigs, groups } =
    partitionComponents
  const cluster = new Cluster(metadata)
  const logEnds = new ReplicaLogEnds({ metadata, partitions })
  components.logEnds = logEnds
  const partitionAdmin = new PartitionAdmin({
    metadata,
    logEnds: (replicas) => logEnds.fetchCandidates(replicas),
    ...{ history, topicConfigs, partitions },
  })
  const bound: { addresses: BoundAddresses | undefined } = { addresses: undefined }
  const staticConfigs = () => config.describe(bound.addresses)
  const services = {
    ...{ metadata, cluster, partitionAdmin, topicConfigs, partitions, groups, directories },
    ...{ groupConfigs, staticConfigs, storage },
  }
  const gate = new RequestGate()
  const dispatcher = createDispatcher(options, gate, services)
  const cleanup = createCleanupTasks(options, partitionComponents, disposables)
  const listeners = await startKafkaListeners(options, dispatcher, disposables)
  const events = new EventWatches({ nodeId: config.nodeId, metadata, clock: options.clock })
  const watches = new MetadataWatches(metadata.image, options.clock)
  components.watches = watches
  const grpcServices = {
    ...{ cluster, events, partitionAdmin, partitions, metadata, watches },
    ...{ listeners, dispatcher },
  }
  const grpc = await startGrpcListener(options, { ...grpcServices, health }, disposables)
  bound.addresses = { listeners, grpc, http }
  health.stage = 'joining'
  await joinCluster(options, metadata, {
    ...{ listeners, grpc: grpc?.advertised, directories, offlineIds: storage.offlineIds },
    onRegistered: (brokerEpoch) => replication.onRegistered(brokerEpoch),
  })
  gate.open()
  health.onJoined({ metadata, cluster })
  await reconcileMinIsr(metadata, topicConfigs, logger)
  cleanup.start()
  await groups.start()
  const stop = disposables.move()
  return {
    ...describeBroker(config, metadata, bound.addresses),
    [Symbol.asyncDispose]: async () => {
      health.stage = 'stopping'
      for (const reserve of options.diskReserves.values()) await reserve.stop()
      await metadata.membership.leave()
      await stop.disposeAsync()
    },
  }
}

/** Runs every check that needs no write, and only then locks the directories. */
async function acquireStorage(options: BrokerContext, disposables: AsyncDisposableStack) {
  const checked = await checkStorage(options)
  await checkListenAddresses(options.transport, options.config)
  for (const reserve of options.diskReserves.values()) await reserve.ensureHeadroom()
  const storage = disposables.use(new BrokerStorage(options))
  return { storage, identity: await storage.lock(checked) }
}

/** Late-bound components: requests from other brokers can arrive before they are created. */
export interface BrokerComponents {
  partitions?: Partitions
  replication?: Replication
  logEnds?: ReplicaLogEnds
  groups?: GroupCoordinators
  dynamicConfig?: DynamicConfig
  watches?: MetadataWatches
}

function interBrokerHandlers(components: BrokerComponents) {
  return {
    // Followers that connect too early will retry.
    acceptReplication: (stream: MessageStream) =>
      components.replication === undefined ? stream.reset() : components.replication.accept(stream),
    handleBrokerRequest: (operation: string, payload: Buffer) =>
      operation === logEndsOperation ? components.logEnds?.handleRequest(payload) : undefined,
    logEnds: async (replicas: readonly LogEndQuery[]) =>
      (await components.logEnds?.fetchCandidates(replicas)) ?? [],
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
    clusterId: metadata.image.clusterId,
    listeners,
    ...(grpc && { grpc: grpc.advertised }),
    ...(http && { http: http.advertised }),
    ...(hasQuorum && { quorum: { leaderId, leaderEpoch, voters } }),
  }
}

function createDispatcher(
  options: BrokerContext,
  gate: RequestGate,
  components: {
    metadata: MetadataRuntime
    cluster: Cluster
    partitionAdmin: PartitionAdmin
    topicConfigs: TopicConfigs
    partitions: Partitions
    groupConfigs: GroupConfigs
    groups: GroupCoordinators
    directories: ReadonlyMap<string, LogDirectory>
    storage: BrokerStorage
    staticConfigs: () => ReturnType<BrokerConfig['describe']>
  },
): Dispatcher {
  const { config, clock, random, fileSystem, logger } = options
  const { metadata, staticConfigs } = components
  const slots = config.number('max.incremental.fetch.session.cache.slots')
  const topics = new Topics({ metadata, random })
  const isRackAware = config.text('replica.selector.class') === replicaSelectors.rackAware
  const handlers = createHandlers({
    nodeId: config.nodeId,
    clock,
    memory: options.memory,
    ...components,
    topics,
    fetchSessions: new FetchSessions({ clock, random, slots }),
    replicaSelector: isRackAware
      ? rackAwareSelector(config.nodeId, metadata.image)
      : leaderSelector,
    producerIds: new ProducerIds(metadata),
    directories: [...components.directories.values()],
    failedLogDirs: components.storage.failedPaths,
    diskSpace: (path) => fileSystem.diskSpace(path),
    brokerConfigs: new BrokerConfigs({
      nodeId: config.nodeId,
      metadata,
      describeStatic: staticConfigs,
    }),
    executor: new BatchExecutor(clock),
    defaultPartitions: config.number('num.partitions'),
    autoCreateTopics: config.flag('auto.create.topics.enable'),
    limits: {
      maxFetchBytes: config.number('fetch.max.bytes'),
      maxDescribedPartitions: config.number('max.request.partition.size.limit'),
    },
  }).map((handler) => gate.guard(handler))
  return new Dispatcher({ handlers, logger: logger.child('network') })
}
