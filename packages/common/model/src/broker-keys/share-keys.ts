/** Share group, dead-letter and `__share_group_state` configs. */
import type { ConfigKey } from '../config-key.ts'

const int = { type: 'int', effect: 'supported' } as const

export const shareKeys = [
  {
    name: 'errors.deadletterqueue.auto.create.topics.enable',
    type: 'boolean',
    effect: 'supported',
    default: 'false',
    documentation:
      'Whether the dead-letter topic of a share group is created if it does not exist (KIP-1191). A user who configures a missing topic as the dead-letter topic then needs the CREATE permission on it.',
  },
  {
    name: 'errors.deadletterqueue.topic.name.prefix',
    type: 'string',
    effect: 'supported',
    default: 'dlq.',
    documentation: 'Required prefix of dead-letter topics. If empty, any name is allowed.',
  },
  {
    name: 'group.share.assignment.interval.ms',
    ...int,
    default: '1000',
    min: 0,
    documentation: 'Minimum interval between target assignment computations in a share group.',
  },
  {
    name: 'group.share.delivery.count.limit',
    ...int,
    default: '5',
    min: 2,
    max: 25,
    documentation: 'Delivery attempts after which a record is archived.',
  },
  {
    name: 'group.share.heartbeat.interval.ms',
    ...int,
    default: '5000',
    min: 1,
    documentation: 'Heartbeat interval for members of share groups.',
  },
  {
    name: 'group.share.max.assignment.interval.ms',
    ...int,
    default: '15000',
    min: 0,
    documentation: 'Upper bound for the group-level `share.assignment.interval.ms`.',
  },
  {
    name: 'group.share.max.delivery.count.limit',
    ...int,
    default: '10',
    min: 2,
    max: 25,
    documentation:
      'Upper bound for the group-level `share.delivery.count.limit`. If this key is not set, the bound for groups with `naru.share.defaults=queue` is 100.',
  },
  {
    name: 'group.share.max.heartbeat.interval.ms',
    ...int,
    default: '15000',
    min: 1,
    documentation: 'Upper bound for the group-level `share.heartbeat.interval.ms`.',
  },
  {
    name: 'group.share.max.partition.max.record.locks',
    ...int,
    default: '4000',
    min: 1,
    max: 10_000,
    documentation: 'Upper bound for the group-level `share.partition.max.record.locks`.',
  },
  {
    name: 'group.share.max.record.lock.duration.ms',
    ...int,
    default: '60000',
    min: 1,
    max: 3_600_000,
    documentation:
      'Upper bound for the group-level `share.record.lock.duration.ms`. If this key is not set, the bound for groups with `naru.share.defaults=queue` is 3600000.',
  },
  {
    name: 'group.share.max.session.timeout.ms',
    ...int,
    default: '60000',
    min: 1,
    documentation: 'Upper bound for the group-level `share.session.timeout.ms`.',
  },
  {
    name: 'group.share.max.share.sessions',
    ...int,
    default: '2000',
    min: 1,
    documentation: 'Maximum number of share sessions on a broker.',
  },
  {
    name: 'group.share.max.size',
    ...int,
    default: '200',
    min: 1,
    max: 1000,
    documentation: 'Maximum number of members in a share group.',
  },
  {
    name: 'group.share.min.assignment.interval.ms',
    ...int,
    default: '0',
    min: 0,
    documentation: 'Lower bound for the group-level `share.assignment.interval.ms`.',
  },
  {
    name: 'group.share.min.delivery.count.limit',
    ...int,
    default: '2',
    min: 2,
    max: 25,
    documentation:
      'Lower bound for the group-level `share.delivery.count.limit`. If this key is not set, the bound for groups with `naru.share.defaults=queue` is 1.',
  },
  {
    name: 'group.share.min.heartbeat.interval.ms',
    ...int,
    default: '5000',
    min: 1,
    documentation: 'Lower bound for the group-level `share.heartbeat.interval.ms`.',
  },
  {
    name: 'group.share.min.partition.max.record.locks',
    ...int,
    default: '100',
    min: 1,
    max: 10_000,
    documentation: 'Lower bound for the group-level `share.partition.max.record.locks`.',
  },
  {
    name: 'group.share.min.record.lock.duration.ms',
    ...int,
    default: '15000',
    min: 1,
    max: 3_600_000,
    documentation:
      'Lower bound for the group-level `share.record.lock.duration.ms`. If this key is not set, the bound for groups with `naru.share.defaults=queue` is 5000.',
  },
  {
    name: 'group.share.min.session.timeout.ms',
    ...int,
    default: '45000',
    min: 1,
    documentation: 'Lower bound for the group-level `share.session.timeout.ms`.',
  },
  {
    name: 'group.share.partition.max.record.locks',
    ...int,
    default: '2000',
    min: 1,
    max: 10_000,
    documentation:
      'Maximum number of records of one partition that the members of a share group hold at once.',
  },
  {
    name: 'group.share.record.lock.duration.ms',
    ...int,
    default: '30000',
    min: 1,
    max: 3_600_000,
    documentation:
      'Time after which an acquired record is released, unless it is acknowledged or its lock is renewed.',
  },
  {
    name: 'group.share.session.timeout.ms',
    ...int,
    default: '45000',
    min: 1,
    documentation: 'Time without a heartbeat after which a member is removed from a share group.',
  },
  {
    name: 'naru.share.state.max.bytes',
    ...int,
    default: '134217728',
    min: 1,
    documentation:
      'Limit on the estimated memory for the delivery state of the share groups that a broker coordinates. The state of idle groups is cached in at most a quarter of it, and otherwise read from disk when needed. Above 75% of the limit, no group can start on a new partition. Above the limit, groups keep working, but may have only `share.partition.max.record.locks` unfinished records per partition.',
  },
  {
    name: 'share.coordinator.state.topic.min.isr',
    type: 'short',
    effect: 'supported',
    default: '2',
    min: 1,
    documentation:
      '`min.insync.replicas` of `__share_group_state`, capped at its replication factor.',
  },
  {
    name: 'share.coordinator.state.topic.num.partitions',
    ...int,
    default: '50',
    min: 1,
    documentation:
      'Partition count of `__share_group_state`, which is created on first use. Its partition leaders are the share coordinators.',
  },
  {
    name: 'share.coordinator.state.topic.replication.factor',
    type: 'short',
    effect: 'supported',
    default: '3',
    min: 1,
    documentation:
      'Replication factor of `__share_group_state`. Unless set explicitly, it is capped at the number of brokers.',
  },
  {
    name: 'share.coordinator.state.topic.segment.bytes',
    ...int,
    default: '4194304',
    min: 1_048_576,
    documentation:
      'Segment size of `__share_group_state`. Smaller than in Kafka (100 MiB), because the active segment is not compacted, and a replica that rebuilds its checkpoint reads all of it.',
  },
  {
    name: 'share.coordinator.write.timeout.ms',
    ...int,
    default: '5000',
    min: 1,
    documentation: 'Timeout for replicating a write to `__share_group_state`.',
  },
] as const satisfies readonly ConfigKey[]
