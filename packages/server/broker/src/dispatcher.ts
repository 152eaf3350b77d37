import { BrokerConfigs, ScramUserAdmin, Topics } from '@naru/admin'
import { BatchExecutor, createRoutes } from '@naru/kafka-api'
import { replicaSelectors } from '@naru/model'
import { Dispatcher, type RequestGate } from '@naru/network'
import { systemCryptography } from '@naru/platform'
import { FetchSessions, leaderSelector, rackAwareSelector } from '@naru/replicas'
import type { BrokerConfig } from './config/config.ts'
import type { BrokerContext } from './context.ts'
import type { Services } from './services.ts'

/** Creates the Kafka request handlers. `gate` holds requests until the broker has joined. */
export function createDispatcher(
  options: BrokerContext,
  gate: RequestGate,
  services: Services,
  describeStatic: () => ReturnType<BrokerConfig['describe']>,
): Dispatcher {
  const { config, clock, random, fileSystem, logger } = options
  const { metadata, markers } = services
  const slots = config.get('max.incremental.fetch.session.cache.slots')
  const topics = new Topics({ metadata, markers, clock, random })
  const isRackAware = config.get('replica.selector.class') === replicaSelectors.rackAware
  const routes = createRoutes({
    nodeId: config.nodeId,
    clock,
    memory: options.memory,
    audit: options.audit,
    access: options.policy.access,
    fetchAllowance: options.policy.meter.fetchAllowance,
    ...services,
    topics,
    fetchSessions: new FetchSessions({ clock, random, slots }),
    replicaSelector: isRackAware
      ? rackAwareSelector(config.nodeId, metadata.image)
      : leaderSelector,
    directories: [...services.directories.values()],
    ...services.logDirs,
    failedLogDirs: services.storage.failedPaths,
    diskSpace: (path) => fileSystem.diskSpace(path),
    brokerConfigs: new BrokerConfigs({
      nodeId: config.nodeId,
      metadata,
      cordons: services.logDirs.cordons,
      describeStatic,
    }),
    scramUsers: new ScramUserAdmin(metadata, systemCryptography),
    executor: new BatchExecutor(clock),
    defaultPartitions: config.get('num.partitions'),
    autoCreateTopics: config.get('auto.create.topics.enable'),
    limits: {
      maxFetchBytes: config.get('fetch.max.bytes'),
      maxDescribedPartitions: config.get('max.request.partition.size.limit'),
    },
  }).map((route) => gate.guard(route))
  return new Dispatcher({
    routes,
    pipeline: options.pipeline,
    clock,
    interBrokerListener: config.interBrokerListener,
    logger: logger.child('network'),
  })
}
