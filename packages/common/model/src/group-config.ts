/** Group-level configs (KIP-848, KIP-932), stored in the metadata. */
import { hash } from 'node:crypto'
import { type ConfigKey, type ValidatedValue, validateConfigValue } from './config-key.ts'
import { maxDeliveryDelayMs } from './protocol-constants.ts'
import { normalizeTopicName, validateTopicName } from './topic-name.ts'

type Timeout = 'assignment.interval.ms' | 'heartbeat.interval.ms' | 'session.timeout.ms'
type DeliveryLimit =
  'delivery.count.limit' | 'partition.max.record.locks' | 'record.lock.duration.ms'
type Bound = '' | 'min.' | 'max.'

/** The broker keys that supply the default and the bounds of a group config. */
export type GroupBrokerKeyName =
  `group.consumer.${Bound}${Timeout}` | `group.share.${Bound}${Timeout | DeliveryLimit}`

type BoundedName = `consumer.${Timeout}` | `share.${Timeout | DeliveryLimit}`
export type GroupConfigName = BoundedName | (typeof standaloneKeys)[number]['name']

export interface GroupConfigKey extends ConfigKey {
  readonly name: GroupConfigName
  /** Undefined for a key that has no counterpart on the broker. */
  readonly brokerKeys?: Readonly<Record<'default' | 'min' | 'max', GroupBrokerKeyName>>
}

const int = { type: 'int', effect: 'supported' } as const
const string = { type: 'string', effect: 'supported' } as const
const boolean = { type: 'boolean', effect: 'supported' } as const

function bounded(
  name: BoundedName,
  [defaultValue, min]: [string, number],
  documentation: string,
): GroupConfigKey {
  const brokerKey = (bound: Bound) =>
    `group.${name.replace('.', `.${bound}`)}` as GroupBrokerKeyName
  const brokerKeys = { default: brokerKey(''), min: brokerKey('min.'), max: brokerKey('max.') }
  return { name, ...int, default: defaultValue, min, documentation, brokerKeys }
}

function timeoutKeys(type: 'consumer' | 'share'): GroupConfigKey[] {
  return [
    bounded(
      `${type}.assignment.interval.ms`,
      ['1000', 0],
      'Minimum interval between target assignment computations.',
    ),
    bounded(
      `${type}.heartbeat.interval.ms`,
      ['5000', 1],
      'Heartbeat interval of the group members.',
    ),
    bounded(
      `${type}.session.timeout.ms`,
      ['45000', 1],
      'Time without a heartbeat after which a member is removed from the group.',
    ),
  ]
}

/** The durations are the non-negative ones of ISO 8601 that `java.time.Duration` parses. */
const offsetResetPattern =
  /^(?:earliest|latest|by_duration:[Pp](?=.)(?:(\d{1,9})[Dd])?(?:[Tt](?=.)(?:(\d{1,10})[Hh])?(?:(\d{1,12})[Mm])?(?:(\d{1,13}(?:\.\d{0,9})?)[Ss])?)?)$/

/** The defaults of a group with `naru.share.defaults=queue`. Its attempts span about 10 minutes. */
export const queueDefaults: Readonly<Record<string, string>> = {
  'share.auto.offset.reset': 'earliest',
  'share.isolation.level': 'read_committed',
  'share.delivery.count.limit': '10',
  'errors.deadletterqueue.copy.record.enable': 'true',
  'naru.share.retry.backoff.ms': '1000',
  'naru.share.retry.backoff.max.ms': '300000',
}

/** The bounds of a queue's configs, where the brokers' own are not set. Kafka's are narrower. */
export const queueBounds: Readonly<Partial<Record<GroupBrokerKeyName, number>>> = {
  'group.share.min.delivery.count.limit': 1,
  'group.share.max.delivery.count.limit': 100,
  'group.share.min.record.lock.duration.ms': 5_000,
  'group.share.max.record.lock.duration.ms': 3_600_000,
}

/**
 * A record with a longer delay becomes a dead letter. The limit is a day more than producers allow,
 * so that this does not happen only because a producer's clock is ahead.
 */
const maxGroupDelayMs = maxDeliveryDelayMs + 86_400_000

const standaloneKeys = [
  {
    name: 'share.auto.offset.reset',
    ...string,
    default: 'latest',
    format: {
      pattern: offsetResetPattern,
      description: 'earliest, latest, or by_duration: and an ISO 8601 duration such as PT1H',
    },
    documentation:
      'Where a share group starts in a topic that it has not read before: `earliest`, `latest` or, for example, `by_duration:PT1H`.',
  },
  {
    name: 'share.isolation.level',
    ...string,
    default: 'read_uncommitted',
    oneOf: ['read_committed', 'read_uncommitted'],
    documentation:
      'With `read_committed`, records of open or aborted transactions are not delivered.',
  },
  {
    name: 'share.renew.acknowledge.enable',
    ...boolean,
    default: 'true',
    documentation: 'Whether members may renew the locks of their records (KIP-1222).',
  },
  {
    name: 'errors.deadletterqueue.topic.name',
    ...string,
    default: '',
    documentation:
      'Topic for the records that are rejected or reach the delivery limit (KIP-1191); empty for none. It needs the prefix `errors.deadletterqueue.topic.name.prefix` and the topic config `errors.deadletterqueue.group.enable=true`. Setting this key requires the WRITE permission on that topic, and READ on the topics of the group.',
  },
  {
    name: 'errors.deadletterqueue.copy.record.enable',
    ...boolean,
    default: 'false',
    documentation:
      'Whether a dead letter has the key and value of its record. Otherwise it has only headers that locate the record. Turning it on needs the same ACLs as naming the topic.',
  },
  {
    name: 'naru.share.defaults',
    ...string,
    default: 'kafka',
    oneOf: ['kafka', 'queue'],
    documentation: `Which defaults the group's other configs have. The first worker of \`client.queue\` or the gRPC API sets \`queue\`, which means ${Object.entries(
      queueDefaults,
    )
      .map((entry) => `\`${entry.join('=')}\``)
      .join(
        ', ',
      )}. Failed records then wait until the group has a dead-letter topic, unless its name is set to the empty string. The unfinished jobs of a queue are kept beyond the retention time of their topic.`,
  },
  {
    name: 'naru.share.delivery.delay.max.ms',
    type: 'long',
    effect: 'supported',
    default: `${maxGroupDelayMs}`,
    min: 0,
    max: maxGroupDelayMs,
    documentation:
      'Longest delay that the record header `naru.deliver.at.ms` or a retry may request. A record with a longer one becomes a dead letter, or waits if the group has no dead-letter topic. With 0, the header is ignored.',
  },
  {
    name: 'naru.share.max.records.per.second',
    type: 'double',
    effect: 'supported',
    default: '0',
    min: 0,
    documentation:
      'How many records all members together receive per second, including retries. May be a fraction. With 0, there is no limit.',
  },
  {
    name: 'naru.share.ordering',
    ...string,
    default: 'none',
    oneOf: ['none', 'key'],
    documentation:
      'With `key`, a record is delivered only after all earlier records with its key in the partition are finished.',
  },
  {
    name: 'naru.share.partition.max.waiting.records',
    ...int,
    default: '2000000',
    min: 0,
    max: 4_000_000,
    documentation:
      'How many records of a partition may wait for a retry, their delivery time, an earlier record with the same key, or the write of their dead letter, in addition to `share.partition.max.record.locks`.',
  },
  {
    name: 'naru.share.paused',
    ...boolean,
    default: 'false',
    documentation:
      'Pauses the delivery of records. Members still finish the records that they have received.',
  },
  {
    name: 'naru.share.retry.backoff.ms',
    ...int,
    default: '0',
    min: 0,
    documentation:
      'Delay before the second delivery of a record. It doubles with each further attempt, and is extended by a jitter of up to 25%.',
  },
  {
    name: 'naru.share.retry.backoff.max.ms',
    ...int,
    default: '60000',
    min: 0,
    documentation: 'Maximum delay between two deliveries of a record, before the jitter.',
  },
  {
    name: 'naru.share.window.type',
    ...string,
    default: 'records',
    oneOf: ['records', 'offsets'],
    documentation:
      'What `share.partition.max.record.locks` limits. With `records`, it is the number of locked records. With `offsets`, as in Kafka, it is the distance from the first unfinished record, so one slow record can stall its partition.',
  },
] as const satisfies readonly ConfigKey[]

export const groupConfigKeys: readonly GroupConfigKey[] = [
  ...timeoutKeys('consumer'),
  ...timeoutKeys('share'),
  bounded(
    'share.delivery.count.limit',
    ['5', 1],
    'Delivery attempts after which a record is archived.',
  ),
  bounded(
    'share.partition.max.record.locks',
    ['2000', 1],
    'Maximum number of records of one partition that the members hold at once.',
  ),
  bounded(
    'share.record.lock.duration.ms',
    ['30000', 1],
    'Time after which an acquired record is released, unless it is acknowledged or its lock is renewed.',
  ),
  ...standaloneKeys,
]

/**
 * The dead-letter topic that a new queue gets, which is then stored in its group's config. No two
 * queues get the same one, or emptying it for one would delete the failed jobs of the other.
 *
 * The name is the prefix and the group id, if that is a free topic name. Otherwise a hash of the id
 * follows a readable form of it, as in `dlq.a_b-` and 16 hexadecimal digits for `a:b`. An id that
 * itself ends like such a name, or like the topic of a redrive, is hashed too.
 *
 * @param isTaken Whether another group uses the name, or another topic collides with it.
 */
export function defaultDeadLetterTopic(
  groupId: string,
  prefix = 'dlq.',
  isTaken: (topic: string) => boolean = () => false,
): string {
  const start = prefix || 'dlq.'
  const plain = start + groupId
  const isUsable =
    plain.length <= maxTopicNameLength &&
    validateTopicName(plain) === undefined &&
    !/(?:-[\da-f]{16}|_redriven)$/.test(normalizeTopicName(groupId))
  if (isUsable && !isTaken(plain)) return plain
  // UTF-8 would encode all unpaired surrogates alike.
  const suffix = `-${hash('sha256', Buffer.from(groupId, 'utf16le')).slice(0, 16)}`
  const readable = start + groupId.replace(/[^\w.-]/g, '_')
  return readable.slice(0, maxTopicNameLength - suffix.length) + suffix
}

/** Failed jobs stay until they are deleted, and a letter has room for a job of 8 MiB. */
export const deadLetterTopicConfigs: Readonly<Record<string, string>> = {
  'errors.deadletterqueue.group.enable': 'true',
  'cleanup.policy': 'delete',
  'retention.ms': '-1',
  'max.message.bytes': `${9 << 20}`,
}

/** Leaves room for the suffix of the topic in which a redrive keeps its progress. */
const maxTopicNameLength = 240

export function validateGroupConfig(name: string, raw: string): ValidatedValue {
  const configKey = groupConfigKeys.find((entry) => entry.name === name)
  if (configKey === undefined) return { problem: `Unknown group configuration ${name}` }
  const validated = validateConfigValue(configKey, raw)
  if (name !== 'errors.deadletterqueue.topic.name' || !validated.value) return validated
  const problem = validated.value.startsWith('__')
    ? 'Topic name must not start with "__"'
    : validateTopicName(validated.value)
  return problem === undefined
    ? validated
    : { problem: `Invalid value ${raw} for ${name}: ${problem}` }
}

/** Parses a valid `share.auto.offset.reset`. */
export function parseShareOffsetReset(
  value: string,
): 'earliest' | 'latest' | { readonly byDurationMs: number } {
  if (value === 'earliest' || value === 'latest') return value
  const [, days = 0, hours = 0, minutes = 0, seconds = 0] = offsetResetPattern.exec(value) ?? []
  const totalMinutes = (Number(days) * 24 + Number(hours)) * 60 + Number(minutes)
  return { byDurationMs: Math.round((totalMinutes * 60 + Number(seconds)) * 1000) }
}
