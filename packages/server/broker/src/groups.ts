import { GroupConfigs } from '@naru/admin'
import type { MetadataRuntime } from '@naru/consensus'
import { CoordinatorTopic, GroupCoordinators } from '@naru/coordinators'
import { type GroupSettings, groupRecordCodec } from '@naru/group-coordinator'
import { listOf, offsetsTopic } from '@naru/model'
import type { Partitions } from '@naru/replicas'
import type { BrokerConfig } from './config/config.ts'
import type { BrokerOptions } from './context.ts'

export interface GroupComponents {
  readonly groupConfigs: GroupConfigs
  readonly groups: GroupCoordinators
}

export function createGroups(
  { config, clock, random, logger }: BrokerOptions,
  { metadata, partitions }: { readonly metadata: MetadataRuntime; readonly partitions: Partitions },
): GroupComponents {
  const groupConfigs = new GroupConfigs({
    metadata,
    brokerConfig: (name) => ({ value: config.number(name), isSet: config.isSet(name) }),
  })
  const factor = 'offsets.topic.replication.factor'
  const topic = new CoordinatorTopic({
    name: offsetsTopic,
    metadata,
    random,
    partitions: config.number('offsets.topic.num.partitions'),
    replicationFactor: config.isSet(factor) ? config.number(factor) : undefined,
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
    codec: groupRecordCodec,
    settings: groupSettings(config, groupConfigs),
    commitTimeoutMs: config.number('offsets.commit.timeout.ms'),
    clock,
    random,
    logger: logger.child('groups'),
  })
  return { groupConfigs, groups }
}

function groupSettings(config: BrokerConfig, configs: GroupConfigs): GroupSettings {
  return {
    initialRebalanceDelayMs: config.number('group.initial.rebalance.delay.ms'),
    minSessionTimeoutMs: config.number('group.min.session.timeout.ms'),
    maxSessionTimeoutMs: config.number('group.max.session.timeout.ms'),
    maxMembers: config.number('group.max.size'),
    maxStateBytes: config.number('naru.group.state.max.bytes'),
    maxOffsetMetadataBytes: config.number('offset.metadata.max.bytes'),
    offsetsRetentionMs: config.number('offsets.retention.minutes') * 60_000,
    retentionCheckMs: config.number('offsets.retention.check.interval.ms'),
    consumer: {
      sessionTimeoutMs: config.number('group.consumer.session.timeout.ms'),
      heartbeatIntervalMs: config.number('group.consumer.heartbeat.interval.ms'),
      groupOverrides: (groupId) => configs.groupTimeouts(groupId),
      waitingIntervalMs: config.number('naru.group.consumer.waiting.heartbeat.interval.ms'),
      maxMembers: config.number('group.consumer.max.size'),
      assignors: listOf(config.text('group.consumer.assignors')),
      assignmentIntervalMs: config.number('group.consumer.assignment.interval.ms'),
      migrationPolicy: config.text('group.consumer.migration.policy'),
    },
  }
}
