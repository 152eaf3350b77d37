/** The composition root: creates and connects all parts of a broker, and ends them in reverse order. */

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
import type { AskedReplicas, SupportedFeature } from '@naru/metadata'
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
import { cleanupOf } from './cleanup.ts'
import type { BoundAddresses } from './config/bound-addresses.ts'
import type { BrokerConfig } from './config/config.ts'
import { type DynamicConfig, reconcileMinIsr } from './config/dynamic-config.ts'
import type { Endpoint } from './config/endpoints.ts'
import { checkListenAddresses } from './listeners/check-addresses.ts'
import { startGrpcListener } from './listeners/grpc-listener.ts'
import { startHttpListener } from './listeners/http-listener.ts'
import { startKafkaListeners } from './listeners/kafka-listeners.ts'
import { join } from './membership.ts'
import { createMemoryPool } from './memory.ts'
import { openMetadata } from './metadata.ts'
import { hostPartitions } from './partitions.ts'
import type { Replication } from './replication.ts'
import { createResources, type Resources } from './resources/resources.ts'
import { BrokerStorage, checkStorage } from './storage/broker-storage.ts'

export interface BrokerOptions {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly random: Random
  readonly fileSystem: FileSystem
  /** To clients. */
  readonly transport: ByteTransport
  /** To the other brokers. Undefined for a single broker. */
  readonly network: MessageNetwork | undefined
  /** Id of the present boot of the kernel. Empty when not known, which counts as a new boot. */
  readonly bootId: string
  /** How many files and sockets the process may have open. */
  readonly descriptorsMax: number
  /** The levels of features that this program supports. */
  readonly features: readonly SupportedFeature[]
  readonly logger: Logger
  /** Compacts logs beside the event loop. */
  readonly openCompactor: () => Compactor
  /** Called after a fatal error. The process has to end. */
  readonly onFatal: (error: unknown) => void
}

/** The options, and the resources that all parts of a broker share. */
export interface BrokerContext extends BrokerOptions, Resources {
  readonly memory: MemoryPool
}

export interface Broker extends AsyncDisposable {
  readonly nodeId: number
  readonly clusterId: string
  /** With the real ports. */
  readonly listeners: readonly Endpoint[]
  /** Where gRPC clients reach it. */
  readonly grpc?: Address
  /** Where it tells how it is. */
  readonly http?: Address
  /** The quorum when this broker is ready. Undefined for a single broker, and when there is no leader just then. */
  readonly quorum?: QuorumView
}

export interface QuorumView {
  readonly leaderId: number
  readonly leaderEpoch: number
  /** Node ids. */
  readonly voters: readonly number[]
}

/** Starts a broker. It serves when this resolves. Disposing of it stops it cleanly. */
export function createBroker(options: BrokerOptions): Promise<Broker> {
  const parts: Parts = {}
  const resources = createResources(options, () => parts.dynamicConfig ?? options.config)
  const memory = createMemoryPool(options.config, options.clock)
  return startBroker({ ...options, ...resources, memory }, parts)
}

async function startBroker(options: BrokerContext, parts: Parts): Promise<Broker> {
  const { config, logger } = options
  await using started = new AsyncDisposableStack()
  if (config.withoutEffect.length > 0) {
    logger.warn('keys-without-effect', { keys: config.withoutEffect })
  }
  const { storage, identity } = await acquireStorage(options, started)
  const health = new BrokerHealth({ nodeId: config.nodeId, clock: options.clock })
  const http = await startHttpListener(options, health, started)
  const history = new PartitionHistory()
  const metadata = started.use(
    await openMetadata(options, identity, {
      configDefault: (name) => defaultTopicConfig(config.topicDefaults, name),
      ...answeredBy(parts),
      onEvents: (events) => {
        history.note(events)
        parts.groups?.note(events)
      },
      onApplied: (records) => {
        parts.groups?.follow(records)
        parts.watches?.follow(records)
        parts.dynamicConfig?.refresh()
      },
    }),
  )
  health.stage = 'recovering'
  const hosted = await hostPartitions(options, metadata, { parts, started, health, storage })
  const { topicConfigs, directories, partitions, replication, groupConfigs, groups } = hosted
  const cluster = new Cluster(metadata)
  const logEnds = new ReplicaLogEnds({ metadata, partitions })
  parts.logEnds = logEnds
  const partitionAdmin = new PartitionAdmin({
    metadata,
    logEnds: (asked) => logEnds.of(asked),
    ...{ history, topicConfigs, partitions },
  })
  const bound: { addresses: BoundAddresses | undefined } = { addresses: undefined }
  const ofFile = () => config.describe(bound.addresses)
  const services = {
    ...{ metadata, cluster, partitionAdmin, topicConfigs, partitions, groups, directories },
    ...{ groupConfigs, ofFile, storage },
  }
  const gate = new RequestGate()
  const dispatcher = createDispatcher(options, gate, services)
  const cleanup = cleanupOf(options, hosted, started)
  const listeners = await startKafkaListeners(options, dispatcher, started)
  const events = new EventWatches({ nodeId: config.nodeId, metadata, clock: options.clock })
  const watches = new MetadataWatches(metadata.image, options.clock)
  parts.watches = watches
  const forGrpc = {
    ...{ cluster, events, partitionAdmin, partitions, metadata, watches },
    ...{ listeners, dispatcher },
  }
  const grpc = await startGrpcListener(options, { ...forGrpc, health }, started)
  bound.addresses = { listeners, grpc, http }
  health.stage = 'joining'
  await join(options, metadata, {
    ...{ listeners, grpc: grpc?.advertised, directories, offlineIds: storage.offlineIds },
    onRegistered: (brokerEpoch) => replication.registered(brokerEpoch),
  })
  gate.open()
  health.joined({ metadata, cluster })
  await reconcileMinIsr(metadata, topicConfigs, logger)
  cleanup.start()
  await groups.begin()
  const stop = started.move()
  return {
    ...introduce(config, metadata, bound.addresses),
    [Symbol.asyncDispose]: async () => {
      health.stage = 'stopping'
      for (const reserve of options.diskReserves.values()) await reserve.stop()
      await metadata.membership.leave()
      await stop.disposeAsync()
    },
  }
}

/** Runs every check that needs no write, and only then locks the directories. */
async function acquireStorage(options: BrokerContext, started: AsyncDisposableStack) {
  const checked = await checkStorage(options)
  await checkListenAddresses(options.transport, options.config)
  for (const reserve of options.diskReserves.values()) await reserve.ensureHeadroom()
  const storage = started.use(new BrokerStorage(options))
  return { storage, identity: await storage.lock(checked) }
}

/** Parts that other brokers may ask for before they exist. */
export interface Parts {
  partitions?: Partitions
  replication?: Replication
  logEnds?: ReplicaLogEnds
  groups?: GroupCoordinators
  dynamicConfig?: DynamicConfig
  watches?: MetadataWatches
}

function answeredBy(parts: Parts) {
  return {
    // Followers that come too early come again.
    acceptReplication: (stream: MessageStream) =>
      parts.replication === undefined ? stream.reset() : parts.replication.accept(stream),
    answerBroker: (operation: string, payload: Buffer) =>
      operation === logEndsOperation ? parts.logEnds?.answer(payload) : undefined,
    logEnds: async (asked: readonly AskedReplicas[]) => (await parts.logEnds?.of(asked)) ?? [],
  }
}

function introduce(
  { nodeId, quorum }: BrokerConfig,
  metadata: MetadataRuntime,
  { listeners, grpc, http }: BoundAddresses,
): Omit<Broker, typeof Symbol.asyncDispose> {
  const { controllerId: leaderId, controllerEpoch: leaderEpoch, voterIds: voters } = metadata
  const hasQuorum = !quorum.isAlone && leaderId !== undefined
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
  parts: {
    metadata: MetadataRuntime
    cluster: Cluster
    partitionAdmin: PartitionAdmin
    topicConfigs: TopicConfigs
    partitions: Partitions
    groupConfigs: GroupConfigs
    groups: GroupCoordinators
    directories: ReadonlyMap<string, LogDirectory>
    storage: BrokerStorage
    ofFile: () => ReturnType<BrokerConfig['describe']>
  },
): Dispatcher {
  const { config, clock, random, fileSystem, logger } = options
  const { metadata, ofFile } = parts
  const slots = config.number('max.incremental.fetch.session.cache.slots')
  const topics = new Topics({ metadata, random })
  const isRackAware = config.text('replica.selector.class') === replicaSelectors.rackAware
  const handlers = createHandlers({
    nodeId: config.nodeId,
    clock,
    memory: options.memory,
    ...parts,
    topics,
    fetchSessions: new FetchSessions({ clock, random, slots }),
    replicaSelector: isRackAware
      ? rackAwareSelector(config.nodeId, metadata.image)
      : leaderSelector,
    producerIds: new ProducerIds(metadata),
    directories: [...parts.directories.values()],
    failedLogDirs: parts.storage.failedPaths,
    diskSpace: (path) => fileSystem.diskSpace(path),
    brokerConfigs: new BrokerConfigs({ nodeId: config.nodeId, metadata, ofFile }),
    executor: new BatchExecutor(clock),
    defaultPartitions: config.number('num.partitions'),
    autoCreates: config.flag('auto.create.topics.enable'),
    limits: {
      fetchBytesMax: config.number('fetch.max.bytes'),
      describedPartitionsMax: config.number('max.request.partition.size.limit'),
    },
  }).map((handler) => gate.guard(handler))
  return new Dispatcher({ handlers, logger: logger.child('network') })
}
