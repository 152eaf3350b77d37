/** Wires up the sessions, the state and the dead letters of share groups. */
import type { GroupConfigs } from '@naru/admin'
import { SharedLimit } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { CoordinatorTopic, type GroupCoordinators } from '@naru/coordinators'
import { shareGroupStateTopic } from '@naru/model'
import type { Partitions, TopicConfigs } from '@naru/replicas'
import {
  DeadLetterTopics,
  DeadLetterWriter,
  LeaderChannel,
  QueueRetention,
  QueueTopics,
  ReplicatedShareState,
  registerGroupChecks,
  registerLeaderOperations,
  registerStateOperations,
  ShareCoordinators,
  SharePartitions,
} from '@naru/shares'
import type { CoordinatorHosting, ShareComponents } from './components.ts'
import type { BrokerContext } from './context.ts'
import { memoryBoundsOf } from './memory.ts'

interface Dependencies {
  readonly metadata: MetadataRuntime
  readonly partitions: Partitions
  readonly topicConfigs: TopicConfigs
  readonly groups: GroupCoordinators
  readonly groupConfigs: GroupConfigs
  readonly hosting: CoordinatorHosting
  readonly disposables: AsyncDisposableStack
}

export function createShares(
  options: BrokerContext,
  { metadata, partitions, topicConfigs, groups, groupConfigs, hosting, disposables }: Dependencies,
): ShareComponents {
  const { config, clock, random, operations, memory } = options
  const logger = options.logger.child('shares')
  const shareChannel = new LeaderChannel({ nodeId: config.nodeId, metadata, operations, clock })
  disposables.defer(() => shareChannel.stop())
  const topic = createStateTopic({ ...options, logger }, metadata)
  const sharePercent = config.get('naru.principal.share.percent')
  const leaders = registerLeaderOperations(shareChannel, metadata, () => sharePartitions)
  const groupChecks = registerGroupChecks(shareChannel, groups)
  const shareCoordinators = new ShareCoordinators({
    metadata,
    partitions,
    topic,
    ...hosting,
    memory: new SharedLimit({
      subject: 'bytes of share state (naru.share.state.max.bytes)',
      capacity: config.get('naru.share.state.max.bytes'),
      sharePercent,
    }),
    commitTimeoutMs: config.get('share.coordinator.write.timeout.ms'),
    ...groupChecks,
    recordTopics: (groupId, topicIds) => queueTopics.complete(groupId, topicIds),
    resumeDeadLetters: leaders.resume,
    clock,
    logger,
  })
  disposables.defer(() => shareCoordinators.stop())
  const stateOperations = registerStateOperations(shareChannel, topic, shareCoordinators)
  const shareState = new ReplicatedShareState(metadata, { ...stateOperations, ...leaders })
  const topics = new DeadLetterTopics({
    metadata,
    partitions,
    topicConfigs,
    channel: shareChannel,
    random,
    prefix: config.get('errors.deadletterqueue.topic.name.prefix'),
    createsTopics: config.get('errors.deadletterqueue.auto.create.topics.enable'),
  })
  const deadLetters = new DeadLetterWriter({ topics, memory, sharePercent, clock, logger })
  const sharePartitions: SharePartitions = disposables.use(
    new SharePartitions({
      metadata,
      partitions,
      store: shareState,
      deadLetters,
      settingsOf: (groupId) => groupConfigs.shareSettings(groupId),
      batchCacheBytes: memoryBoundsOf(config).shareBatches,
      maxSessions: config.get('group.share.max.share.sessions'),
      sharePercent,
      clock,
      logger,
    }),
  )
  const queueTopics: QueueTopics = new QueueTopics(metadata, shareState)
  const shares = { shareChannel, shareCoordinators, shareState, sharePartitions, queueTopics }
  const queueRetention = new QueueRetention({ ...shares, ...groupChecks, metadata, partitions })
  return { ...shares, queueRetention }
}

function createStateTopic(
  { config, random, logger }: BrokerContext,
  metadata: MetadataRuntime,
): CoordinatorTopic {
  const factor = 'share.coordinator.state.topic.replication.factor'
  return new CoordinatorTopic({
    name: shareGroupStateTopic,
    metadata,
    random,
    logger,
    partitions: config.get('share.coordinator.state.topic.num.partitions'),
    replicationFactor: config.isSet(factor) ? config.get(factor) : undefined,
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'compression.type', value: 'producer' },
      { name: 'min.compaction.lag.ms', value: '0' },
      { name: 'min.insync.replicas', value: config.text('share.coordinator.state.topic.min.isr') },
      { name: 'segment.bytes', value: config.text('share.coordinator.state.topic.segment.bytes') },
      { name: 'unclean.leader.election.enable', value: 'false' },
    ],
  })
}
