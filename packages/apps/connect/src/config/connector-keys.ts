/** The keys of a connector config that the worker interprets. */
import { type ConfigKeys, type ConfigOf, ignoredKeys } from '@naru/connect-api'
import { namePattern } from './name-pattern.ts'

export type CommonSettings = ConfigOf<typeof commonKeys>
export type SourceSettings = CommonSettings & ConfigOf<typeof sourceKeys>
export type SinkSettings = CommonSettings & ConfigOf<typeof sinkKeys>

export const text = (value: string, documentation: string) =>
  ({ type: 'string', default: value, documentation }) as const
export const flag = (value: boolean, documentation: string) =>
  ({ type: 'boolean', default: String(value), documentation }) as const
export const choice = <const Choices extends readonly [string, ...string[]]>(
  oneOf: Choices,
  documentation: string,
) => ({ type: 'string', default: oneOf[0], oneOf, isCaseInsensitive: true, documentation }) as const
const int = (value: string, min: number, documentation: string) =>
  ({ type: 'int', default: value, min, documentation }) as const

export const commonKeys = {
  name: {
    type: 'string',
    format: { pattern: /^\P{Cc}{1,200}$/u, description: 'at most 200 printable characters' },
    documentation: 'The unique name of the connector.',
  },
  'connector.class': { type: 'string', documentation: 'The connector, or a Java alias of it.' },
  'tasks.max': {
    ...int('1', 1, 'The number of tasks, if the connector has no lower limit.'),
    max: 1024,
  },
  'key.converter': text('', "The converter of keys. Default: the worker's."),
  'value.converter': text('', "The converter of values. Default: the worker's."),
  'header.converter': text('', "The converter of headers. Default: the worker's."),
  transforms: {
    type: 'list',
    default: '',
    documentation: 'The aliases of the transforms, in order.',
  },
  predicates: {
    type: 'list',
    default: '',
    documentation: 'The aliases of the predicates of transforms.',
  },
  'config.action.reload': choice(['restart', 'none'], 'What to do when a secret changes.'),
  'errors.tolerance': choice(
    ['none', 'all'],
    'Whether an invalid record is skipped. An outage, or an error of unknown cause, skips no record.',
  ),
  'errors.log.enable': flag(
    false,
    'Whether to log each skipped record with its error. Otherwise they are logged in summary.',
  ),
  'errors.log.include.messages': flag(
    false,
    'Whether the log of a skipped record includes its position.',
  ),
  'errors.retry.timeout': {
    type: 'long',
    default: '0',
    min: -1,
    documentation:
      'Milliseconds that a conversion waits for the schema registry before the task restarts; -1 is unlimited.',
  },
  'errors.retry.delay.max.ms': int(
    '60s',
    1,
    'The longest delay between the retries of a conversion.',
  ),
  'errors.task.restart.policy': choice(
    ['retriable', 'always', 'never'],
    'Which failures restart a task: transient ones, all, or none. A failed assertion of the worker, which is a bug, always fails the task.',
  ),
  'errors.task.restart.max.attempts': int(
    '-1',
    -1,
    'Restarts before the task fails; -1 is unlimited. A run of five minutes resets the count and the delay.',
  ),
  'errors.task.restart.backoff.ms': int(
    '500',
    1,
    'The delay before the first restart, which then doubles.',
  ),
  'errors.task.restart.backoff.max.ms': int('30s', 1, 'The longest delay before a restart.'),
  ...ignoredKeys('The worker chooses the tasks.', 'task.class', 'tasks.max.enforce'),
  ...ignoredKeys(
    'No connector needs a license.',
    'confluent.license',
    'confluent.topic',
    'confluent.topic.*',
  ),
} as const satisfies ConfigKeys

export const sourceKeys = {
  'exactly.once.support': choice(
    ['requested', 'required'],
    'With `required`, the config is invalid unless delivery is exactly once.',
  ),
  'transaction.boundary': choice(
    ['poll', 'interval', 'connector'],
    '`poll` and `connector` commit at each offset that the source reports. `interval` makes fewer, larger transactions.',
  ),
  'transaction.boundary.interval.ms': int(
    '-1',
    -1,
    "The length of a transaction with the boundary `interval`; -1 is the worker's `offset.flush.interval.ms`.",
  ),
  'offsets.storage.topic': text(
    '',
    "A topic for this connector's offsets alone, so that the open transaction of another connector cannot delay its start. Default: the worker's.",
  ),
  'producer.override.compression.type': choice(
    ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
    'The compression of record batches.',
  ),
  'producer.override.linger.ms': int('0', 0, 'The maximum batching delay.'),
  'producer.override.batch.size': int('262144', 1, 'The size at which a batch is sent.'),
  'producer.override.buffer.memory': int('16777216', 1, 'The unacknowledged bytes of a task.'),
  'producer.override.transaction.timeout.ms': int('15m', 1, 'A longer transaction is aborted.'),
  ...ignoredKeys(
    "The buffer and a topic's `max.message.bytes` limit the size of a record.",
    'producer.override.max.request.size',
  ),
  ...ignoredKeys(
    'Writes are always ordered, idempotent, acknowledged by all in-sync replicas, and retried.',
    'producer.override.acks',
    'producer.override.enable.idempotence',
    'producer.override.retries',
    'producer.override.max.in.flight.requests.per.connection',
  ),
  ...ignoredKeys('A source consumes no topics.', 'topics'),
} as const satisfies ConfigKeys

export const sinkKeys = {
  topics: { type: 'list', default: '', documentation: 'The topics to consume.' },
  'topics.regex': {
    ...text('', 'A regular expression for the topics to consume, instead of `topics`.'),
    supported: namePattern,
  },
  'errors.deadletterqueue.topic.name': text(
    '',
    'Receives the skipped records, unchanged, before their offsets are committed.',
  ),
  'errors.deadletterqueue.topic.replication.factor': int(
    '3',
    -1,
    'Used to create the dead-letter topic. Limited to the number of brokers.',
  ),
  'errors.deadletterqueue.context.headers.enable': flag(
    false,
    "Whether dead letters have Kafka's ten `__connect.errors.*` headers.",
  ),
  'consumer.override.group.id': text('', 'The consumer group. Default: `connect-NAME`.'),
  'consumer.override.auto.offset.reset': choice(
    ['earliest', 'latest', 'none'],
    'Where a new sink starts. Setting `earliest` or `latest` also lets it continue after [deleted records](#what-a-sink-reads). With `none`, it needs offsets, and fails at any gap.',
  ),
  'consumer.override.isolation.level': choice(
    ['read_committed', 'read_uncommitted'],
    'Whether to skip aborted records.',
  ),
  'consumer.override.max.poll.records': int('500', 1, 'The most records that a task gets at once.'),
  'consumer.override.max.poll.interval.ms': int('5m', 1, 'A slower task loses its partitions.'),
  'consumer.override.fetch.max.bytes': int('8MiB', 1, 'The size of a fetch response.'),
  'consumer.override.max.partition.fetch.bytes': int(
    '1MiB',
    1,
    'The bytes of one partition in a fetch response.',
  ),
  'consumer.override.metadata.max.age.ms': int('5s', 1, 'How often to look for new topics.'),
} as const satisfies ConfigKeys

/** With their full names, keys appear in messages as the user wrote them. */
export function withPrefix(prefix: string, keys: ConfigKeys): ConfigKeys {
  return Object.fromEntries(
    Object.entries(keys).map(([name, key]) => [
      prefix + name,
      { ...key, aliases: key.aliases?.map((alias) => prefix + alias) ?? [] },
    ]),
  )
}

/** The entries that start with `prefix`, without it. */
export function entriesUnder<T>(
  prefix: string,
  config: Readonly<Record<string, T>>,
): Record<string, T> {
  const entries = Object.entries(config).filter(([name]) => name.startsWith(prefix))
  return Object.fromEntries(entries.map(([name, value]) => [name.slice(prefix.length), value]))
}
