import type { ConfigKeys, ConfigOf, ConfigProblem } from '@naru/connect-api'
import { anchored, parseKeyColumns, splitPatterns } from './filters.ts'

/** A comma-separated list of regular expressions, which may themselves contain commas. */
export function listKey(documentation: string) {
  return { type: 'string', default: '', documentation } as const
}

/** The keys that Debezium's relational connectors have in common. */
export const captureKeys = {
  'database.hostname': { type: 'string', documentation: 'The host of the database server.' },
  'database.user': { type: 'string', documentation: 'The user to connect as.' },
  'database.password': { type: 'password', default: '', documentation: "The user's password." },
  'topic.prefix': {
    type: 'string',
    aliases: ['database.server.name'],
    format: { pattern: /^[\w.-]+$/, description: 'letters, digits, dots, hyphens or underscores' },
    documentation: 'The first part of the topic names. It also identifies the stored offset.',
  },
  'table.include.list': listKey('Patterns of the qualified tables to capture.'),
  'table.exclude.list': listKey('Patterns of the qualified tables to skip.'),
  'column.include.list': listKey('Patterns of the fully qualified columns to keep in values.'),
  'column.exclude.list': listKey('Patterns of the fully qualified columns to omit from values.'),
  'message.key.columns': {
    type: 'string',
    default: '',
    documentation: 'Overrides record keys, as in `sales.orders:region,id;sales.items:sku`.',
  },
  'snapshot.mode': {
    type: 'string',
    default: 'initial',
    oneOf: ['initial', 'initial_only', 'no_data', 'schema_only', 'never', 'always', 'when_needed'],
    isCaseInsensitive: true,
    documentation: 'When to read the existing rows.',
  },
  'tombstones.on.delete': {
    type: 'boolean',
    default: 'true',
    documentation: 'Whether a tombstone follows each delete event.',
  },
  'skipped.operations': {
    type: 'list',
    default: 't',
    oneOf: ['c', 'u', 'd', 't', 'none'],
    documentation: 'The operations to omit: create, update, delete or truncate.',
  },
  'decimal.handling.mode': {
    type: 'string',
    default: 'precise',
    oneOf: ['precise', 'double', 'string'],
    isCaseInsensitive: true,
    documentation: 'The representation of decimal columns.',
  },
  'time.precision.mode': {
    type: 'string',
    default: 'adaptive',
    oneOf: ['adaptive', 'adaptive_time_microseconds', 'connect'],
    isCaseInsensitive: true,
    documentation: "`connect` uses Connect's date and time types, which drop microseconds.",
  },
  'binary.handling.mode': {
    type: 'string',
    default: 'bytes',
    oneOf: ['bytes', 'base64', 'hex'],
    isCaseInsensitive: true,
    documentation: 'The representation of binary columns.',
  },
  'schema.name.adjustment.mode': {
    type: 'string',
    default: 'none',
    oneOf: ['none', 'avro'],
    documentation: '`avro` replaces the characters that Avro forbids in names with underscores.',
  },
  'heartbeat.interval.ms': {
    type: 'int',
    default: '0',
    min: 0,
    documentation: 'The interval of heartbeat records, or 0 for none. Offsets advance regardless.',
  },
  'topic.heartbeat.prefix': {
    type: 'string',
    default: '__debezium-heartbeat',
    documentation: 'Heartbeats go to this prefix, followed by a dot and `topic.prefix`.',
  },
  'heartbeat.action.query': {
    type: 'string',
    default: '',
    documentation: 'A statement to run with each heartbeat.',
  },
  'max.batch.size': {
    type: 'int',
    default: '2048',
    min: 1,
    documentation: 'The number of rows at which reading pauses until they have been produced.',
  },
  'provide.transaction.metadata': {
    type: 'boolean',
    default: 'false',
    supported: { values: 'false', test: (value) => value === 'false' },
    documentation: 'Transaction boundary events are not supported.',
  },
} as const satisfies ConfigKeys

export type CaptureConfig = ConfigOf<typeof captureKeys>

/** False for `always` and `when_needed`, which can publish a row's snapshot more than once. */
export function isExactlyOnceMode(config: CaptureConfig): boolean {
  return config['snapshot.mode'] !== 'always' && config['snapshot.mode'] !== 'when_needed'
}

/** `namespace` names the include and exclude lists above the tables: `schema` or `database`. */
export function validateFilters(
  config: CaptureConfig & Readonly<Record<string, unknown>>,
  namespace: string,
): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const check = (key: string, parse: (value: string) => unknown) => {
    try {
      parse(String(config[key]))
    } catch (error) {
      problems.push({ key, message: `${key} is invalid: ${(error as Error).message}` })
    }
  }
  for (const level of [namespace, 'table', 'column']) {
    const [include, exclude] = [`${level}.include.list`, `${level}.exclude.list`]
    for (const key of [include, exclude]) check(key, (list) => splitPatterns(list).map(anchored))
    if (config[include] !== '' && config[exclude] !== '') {
      problems.push({ key: exclude, message: `${exclude} cannot be combined with ${include}` })
    }
  }
  check('message.key.columns', parseKeyColumns)
  return problems
}
