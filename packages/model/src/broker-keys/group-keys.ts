/** Keys of consumer groups and of `__consumer_offsets`. */
import type { ConfigKey } from '../config-key.ts'

const int = { type: 'int', effect: 'works' } as const
const long = { type: 'long', effect: 'works' } as const

export const groupKeys: readonly ConfigKey[] = [
  {
    name: 'group.initial.rebalance.delay.ms',
    ...int,
    default: '3000',
    min: 0,
    documentation:
      'How long a group that was empty waits for more members than the first, and again as long as some come.',
  },
  {
    name: 'group.min.session.timeout.ms',
    ...int,
    default: '6000',
    min: 1,
    documentation: 'The shortest session that a member of a classic group may ask for.',
  },
  {
    name: 'group.max.session.timeout.ms',
    ...int,
    default: '1800000',
    min: 1,
    documentation: 'The longest session that a member of a classic group may ask for.',
  },
  {
    name: 'group.max.size',
    ...int,
    default: '2147483647',
    min: 1,
    documentation: 'Most members of a classic group.',
  },
  {
    name: 'group.consumer.assignment.interval.ms',
    ...int,
    default: '1000',
    min: 0,
    documentation:
      'Partitions of a group with the consumer protocol are shared out at most so often: of members that come one after the other most are counted in at once.',
  },
  {
    name: 'group.consumer.assignors',
    ...{ type: 'list', effect: 'works' },
    default: 'uniform,range',
    oneOf: ['uniform', 'range'],
    form: { pattern: /[^\s,]/, words: 'must name at least one assignor' },
    documentation:
      'How members with the consumer protocol may have their partitions shared out; the first is for those that do not choose.',
  },
  {
    name: 'group.consumer.heartbeat.interval.ms',
    ...int,
    default: '5000',
    min: 1,
    documentation: 'How often members with the consumer protocol say that they are there.',
  },
  {
    name: 'group.consumer.max.assignment.interval.ms',
    ...int,
    default: '15000',
    min: 0,
    documentation: 'Largest interval that a group may have for itself.',
  },
  {
    name: 'group.consumer.max.heartbeat.interval.ms',
    ...int,
    default: '15000',
    min: 1,
    documentation: 'Largest interval that a group may have for itself.',
  },
  {
    name: 'group.consumer.max.session.timeout.ms',
    ...int,
    default: '60000',
    min: 1,
    documentation: 'Longest session that a group may have for itself.',
  },
  {
    name: 'group.consumer.max.size',
    ...int,
    default: '2147483647',
    min: 1,
    documentation: 'Most members of a group with the consumer protocol.',
  },
  {
    name: 'group.consumer.migration.policy',
    ...{ type: 'string', effect: 'works' },
    default: 'bidirectional',
    isCaseInsensitive: true,
    oneOf: ['bidirectional', 'upgrade', 'downgrade', 'disabled'],
    documentation:
      'Whether a group with members changes from the classic protocol to the consumer protocol when the first member comes that speaks it (`upgrade`), and back when the last one goes (`downgrade`).',
  },
  {
    name: 'group.consumer.min.assignment.interval.ms',
    ...int,
    default: '0',
    min: 0,
    documentation: 'Smallest interval that a group may have for itself.',
  },
  {
    name: 'group.consumer.min.heartbeat.interval.ms',
    ...int,
    default: '5000',
    min: 1,
    documentation: 'Smallest interval that a group may have for itself.',
  },
  {
    name: 'group.consumer.min.session.timeout.ms',
    ...int,
    default: '45000',
    min: 1,
    documentation: 'Shortest session that a group may have for itself.',
  },
  {
    name: 'group.consumer.session.timeout.ms',
    ...int,
    default: '45000',
    min: 1,
    documentation:
      'How long a member with the consumer protocol may be silent before others get its partitions.',
  },
  {
    name: 'naru.group.consumer.waiting.heartbeat.interval.ms',
    ...int,
    default: '500',
    min: 1,
    documentation:
      'How often a member with the consumer protocol comes that waits for partitions of others, if that is more often than all come: nobody reads these partitions until then.',
  },
  {
    name: 'offset.metadata.max.bytes',
    ...int,
    default: '4096',
    min: 0,
    documentation: 'Most bytes of the text that a client leaves with a committed offset.',
  },
  {
    name: 'offsets.commit.timeout.ms',
    ...int,
    default: '5000',
    min: 1,
    documentation: 'How long a group waits for the replicas of what it writes.',
  },
  {
    name: 'offsets.retention.minutes',
    ...int,
    default: '10080',
    min: 1,
    documentation:
      'How long committed offsets are kept when the group has no members, or none that reads the topic.',
  },
  {
    name: 'offsets.retention.check.interval.ms',
    ...long,
    default: '600000',
    min: 1,
    documentation: 'How often is looked for offsets that may go.',
  },
  {
    name: 'offsets.topic.num.partitions',
    ...int,
    default: '50',
    min: 1,
    documentation:
      'Partitions of `__consumer_offsets`, which is made when the first group is asked for: groups are spread over their leaders.',
  },
  {
    name: 'offsets.topic.replication.factor',
    ...{ type: 'short', effect: 'works' },
    default: '3',
    min: 1,
    documentation:
      'Replicas of `__consumer_offsets`; while it is not set, as many as there are brokers where these are fewer.',
  },
  {
    name: 'offsets.topic.segment.bytes',
    ...int,
    default: '104857600',
    min: 1,
    documentation: 'Size of the segments of `__consumer_offsets`.',
  },
]
