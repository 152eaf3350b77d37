import { type BrokerConfigs, ScramUserAdmin } from '@naru/admin'
import { BatchExecutor, createRoutes, Deflector } from '@naru/kafka-api'
import { fetchHighWatermarks } from '@naru/metrics'
import { replicaSelectors } from '@naru/model'
import { Dispatcher, type RequestGate } from '@naru/network'
import { systemCryptography } from '@naru/platform'
import { FetchSessions, FetchSlicers, leaderSelector, rackAwareSelector } from '@naru/replicas'
import type { BrokerContext } from './context.ts'
import { memoryBoundsOf } from './memory.ts'
import type { Services } from './services.ts'

/** Creates the Kafka request handlers. `gate` holds requests until the broker has joined. */
export function createDispatcher(
  options: BrokerContext,
  gate: RequestGate,
  services: Services & { readonly brokerConfigs: BrokerConfigs },
): Dispatcher {
  const { config, clock, random, logger } = options
  const { metadata } = services
  const slots = config.get('max.incremental.fetch.session.cache.slots')
  const maxBytes = memoryBoundsOf(config).fetchSessions
  const sharePercent = config.get('naru.principal.share.percent')
  const isRackAware = config.get('replica.selector.class') === replicaSelectors.rackAware
  const deflector = new Deflector({ isolation: services.isolation, image: metadata.image, clock })
  const routes = createRoutes({
    nodeId: config.nodeId,
    clock,
    memory: options.memory,
    access: options.policy.access,
    fetchAllowance: options.policy.meter.fetchAllowance,
    ...services,
    logger: logger.child('topics'),
    fetchSessions: new FetchSessions({ clock, random, slots, maxBytes, sharePercent }),
    fetchSlicers: new FetchSlicers(clock),
    replicaSelector: isRackAware
      ? rackAwareSelector(config.nodeId, metadata.image)
      : leaderSelector,
    highWatermarks: (partitions) =>
      fetchHighWatermarks(options.operations, metadata.image, partitions),
    moves: services.logDirs.moves,
    scramUsers: new ScramUserAdmin(metadata, systemCryptography),
    executor: new BatchExecutor(clock),
    defaultPartitions: config.get('num.partitions'),
    autoCreateDeadLetterTopics: config.get('errors.deadletterqueue.auto.create.topics.enable'),
    deadLetterTopicPrefix: config.get('errors.deadletterqueue.topic.name.prefix'),
    autoCreateTopics: config.get('auto.create.topics.enable'),
    limits: {
      maxFetchBytes: config.get('fetch.max.bytes'),
      maxDescribedPartitions: config.get('max.request.partition.size.limit'),
    },
  }).map((route) => gate.guard(deflector.guard(route)))
  return new Dispatcher({
    routes,
    pipeline: options.pipeline,
    clock,
    interBrokerListener: config.interBrokerListener,
    logger: logger.child('network'),
  })
}
