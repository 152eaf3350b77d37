import { GroupConfigs } from '@naru/admin'
import type { MetadataRuntime } from '@naru/consensus'
import { CoordinatorTopic, GroupCoordinators, OffsetFetcher } from '@naru/coordinators'
import type { GroupSettings } from '@naru/group-coordinator'
import { offsetsTopic } from '@naru/model'
import { fetchRestoredEnds, type Partitions } from '@naru/replicas'
import type { CoordinatorHosting } from './components.ts'
import type { BrokerConfig } from './config/config.ts'
import type { BrokerContext } from './context.ts'

export interface GroupComponents {
  readonly groupConfigs: GroupConfigs
  readonly groups: GroupCoordinators
  readonly offsetFetcher: OffsetFetcher
}

export function createGroups(
  { config, clock, clusterTime, random, logger, operations }: BrokerContext,
  {
    metadata,
    partitions,
    hosting,
  }: {
    readonly metadata: MetadataRuntime
    readonly partitions: Partitions
    readonly hosting: CoordinatorHosting
  },
): GroupComponents {
  const groupConfigs = new GroupConfigs({
    metadata,
    brokerConfig: (name) => ({ value: config.get(name), isSet: config.isSet(name) }),
    deadLetterTopicPrefix: config.get('errors.deadletterqueue.topic.name.prefix'),
  })
  const factor = 'offsets.topic.replication.factor'
  const topic = new CoordinatorTopic({
    name: offsetsTopic,
    metadata,
    random,
    logger,
    partitions: config.get('offsets.topic.num.partitions'),
    replicationFactor: config.isSet(factor) ? config.get(factor) : undefined,
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'compression.type', value: 'producer' },
      { name: 'segment.bytes', value: config.text('offsets.topic.segment.bytes') },
    ],
  })
  const groups = new GroupCoordinators({
    metadata,
    partitions,
    topic,
    ...hosting,
    settings: groupSettings(config, groupConfigs),
    maxSeries: config.get('naru.metrics.max.series'),
    commitTimeoutMs: config.get('offsets.commit.timeout.ms'),
    clock,
    clusterTime,
    random,
    logger: logger.child('groups'),
  })
  const offsetFetcher = new OffsetFetcher({
    nodeId: config.nodeId,
    metadata,
    operations,
    groups,
    restoredEnds: (earlier) => fetchRestoredEnds(operations, metadata.image, earlier),
    clock,
  })
  return { groupConfigs, groups, offsetFetcher }
}

function groupSettings(config: BrokerConfig, configs: GroupConfigs): GroupSettings {
  return {
    initialRebalanceDelayMs: config.get('group.initial.rebalance.delay.ms'),
    minSessionTimeoutMs: config.get('group.min.session.timeout.ms'),
    maxSessionTimeoutMs: config.get('group.max.session.timeout.ms'),
    maxMembers: config.get('group.max.size'),
    maxStateBytes: config.get('naru.group.state.max.bytes'),
    sharePercent: config.get('naru.principal.share.percent'),
    maxOffsetMetadataBytes: config.get('offset.metadata.max.bytes'),
    offsetsRetentionMs: config.get('offsets.retention.minutes') * 60_000,
    retentionCheckMs: config.get('offsets.retention.check.interval.ms'),
    consumer: {
      sessionTimeoutMs: config.get('group.consumer.session.timeout.ms'),
      heartbeatIntervalMs: config.get('group.consumer.heartbeat.interval.ms'),
      groupOverrides: (groupId) => configs.groupTimeouts(groupId),
      waitingIntervalMs: config.get('naru.group.consumer.waiting.heartbeat.interval.ms'),
      maxMembers: config.get('group.consumer.max.size'),
      assignors: config.get('group.consumer.assignors'),
      assignmentIntervalMs: config.get('group.consumer.assignment.interval.ms'),
      migrationPolicy: config.get('group.consumer.migration.policy'),
    },
    share: {
      sessionTimeoutMs: config.get('group.share.session.timeout.ms'),
      heartbeatIntervalMs: config.get('group.share.heartbeat.interval.ms'),
      groupOverrides: (groupId) => configs.groupTimeouts(groupId, 'share'),
      maxMembers: config.get('group.share.max.size'),
      assignmentIntervalMs: config.get('group.share.assignment.interval.ms'),
    },
  }
}
