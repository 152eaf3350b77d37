import {
  type ConfigKeys,
  type ConfigOf,
  type ConfigProblem,
  ignoredKeys,
  type SourceTaskContext,
} from '@naru/connect-api'
import { splitPatterns } from '@naru/patterns'
import { requireQualified } from './column-filter.ts'
import { anchored, parseKeyColumns } from './filters.ts'
import { nameAdjustmentModes } from './names.ts'

/** A comma-separated list of regular expressions, which may themselves contain commas. */
export function listKey(documentation: string, ...aliases: string[]) {
  return { type: 'string', default: '', aliases, documentation } as const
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
  'topic.delimiter': {
    type: 'string',
    default: '.',
    format: { pattern: /^[\w.-]+$/, description: 'letters, digits, dots, hyphens or underscores' },
    documentation: 'Joins the parts of the names of change, heartbeat and transaction topics.',
  },
  'table.include.list': listKey('Patterns of the qualified tables to capture.', 'table.whitelist'),
  'table.exclude.list': listKey('Patterns of the qualified tables to skip.', 'table.blacklist'),
  'column.include.list': listKey(
    'Patterns of the fully qualified columns to keep in values.',
    'column.whitelist',
  ),
  'column.exclude.list': listKey(
    'Patterns of the fully qualified columns to omit from values.',
    'column.blacklist',
  ),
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
  'naru.outbox.late.handling.mode': {
    type: 'string',
    default: 'fail',
    oneOf: ['fail', 'snapshot', 'skip'],
    documentation: 'What to do with an outbox that was written before the log had its changes.',
  },
  'tombstones.on.delete': {
    type: 'boolean',
    default: 'true',
    documentation: 'Whether a tombstone follows each delete event.',
  },
  'skipped.operations': {
    type: 'list',
    default: 'none',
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
    oneOf: nameAdjustmentModes,
    documentation:
      'Replaces the characters that Avro forbids in schema names: `avro` with `_`, and `avro_unicode` with `_uXXXX`.',
  },
  'field.name.adjustment.mode': {
    type: 'string',
    default: 'none',
    oneOf: nameAdjustmentModes,
    documentation: 'Like `schema.name.adjustment.mode`, for the names of columns.',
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
    documentation: 'Heartbeats go to this prefix, followed by the delimiter and `topic.prefix`.',
  },
  'heartbeat.action.query': {
    type: 'string',
    default: '',
    documentation: 'A statement to run with each heartbeat.',
  },
  ...ignoredKeys(
    'The server pushes changes, and `max.batch.size` bounds those in memory.',
    'poll.interval.ms',
    'max.queue.size',
    'max.queue.size.in.bytes',
  ),
  ...ignoredKeys(
    'The log describes its own columns, so there is no schema history.',
    'schema.history.internal',
    'schema.history.internal.*',
    'database.history',
    'database.history.*',
  ),
  'max.batch.size': {
    type: 'int',
    default: '2048',
    min: 1,
    documentation: 'The number of rows at which reading pauses until they have been produced.',
  },
  'provide.transaction.metadata': {
    type: 'boolean',
    default: 'false',
    documentation: 'Whether to emit BEGIN and END events, and to number the events between them.',
  },
  'topic.transaction': {
    type: 'string',
    default: 'transaction',
    format: { pattern: /^[\w.-]+$/, description: 'letters, digits, dots, hyphens or underscores' },
    documentation:
      'BEGIN and END events go to `topic.prefix`, followed by the delimiter and this name.',
  },
  'snapshot.select.statement.overrides': {
    type: 'list',
    default: '',
    documentation: 'The qualified tables whose initial snapshot is a query.',
  },
  'snapshot.select.statement.overrides.*': {
    type: 'string',
    default: '',
    documentation: 'The SELECT of one of those tables, with its name in place of `*`.',
  },
  'signal.data.collection': {
    type: 'string',
    default: '',
    format: { pattern: /^([^.]+\.[^.]+)?$/, description: 'SCHEMA.TABLE or DATABASE.TABLE' },
    documentation: 'The table whose new rows are signals. It is captured whatever the filters.',
  },
  'signal.enabled.channels': {
    type: 'list',
    default: 'source',
    oneOf: ['source', 'kafka'],
    documentation: 'Whether signals come from `signal.data.collection` or `signal.kafka.topic`.',
  },
  'signal.kafka.topic': {
    type: 'string',
    default: '',
    documentation: "The topic of signals, in the worker's cluster. Default: `PREFIX-signal`.",
  },
  'signal.kafka.bootstrap.servers': {
    type: 'list',
    default: '',
    documentation: "Optional. It must name a broker of the worker's own cluster.",
  },
  'signal.poll.interval.ms': {
    type: 'int',
    default: '5000',
    min: 1,
    documentation: 'How often to read that topic.',
  },
  ...ignoredKeys(
    "The task reads signals with the worker's client, and stores its position in its offset.",
    'signal.kafka.groupId',
    'signal.kafka.poll.timeout.ms',
    'signal.consumer.*',
  ),
  'incremental.snapshot.chunk.size': {
    type: 'int',
    default: '1024',
    min: 1,
    max: 1_000_000,
    documentation: 'The number of rows that an incremental snapshot reads and holds at a time.',
  },
  'read.only': {
    type: 'boolean',
    default: 'false',
    documentation:
      'Forbids watermark rows in the signal table, which only MySQL without GTIDs writes.',
  },
  ...ignoredKeys(
    'Watermarks are positions in the log, and each chunk has the current columns.',
    'incremental.snapshot.watermarking.strategy',
    'incremental.snapshot.allow.schema.changes',
  ),
} as const satisfies ConfigKeys

export type CaptureConfig = ConfigOf<typeof captureKeys>
export type CaptureContext = SourceTaskContext<typeof captureKeys>

/** Whether a qualified name is that of the table whose rows are signals. */
export function isSignalTable(config: CaptureConfig, name: string): boolean {
  const table = config['signal.data.collection']
  if (table === '' || !config['signal.enabled.channels'].includes('source')) return false
  return table.toLowerCase() === name.toLowerCase()
}

export function takesSnapshots(config: CaptureConfig): boolean {
  return !['no_data', 'schema_only', 'never'].includes(config['snapshot.mode'])
}

/** False for `always` and `when_needed`, which can publish a row's snapshot more than once. */
export function isExactlyOnceMode(config: CaptureConfig): boolean {
  return config['snapshot.mode'] !== 'always' && config['snapshot.mode'] !== 'when_needed'
}

/** `namespace` names the include and exclude lists above the tables: `schema` or `database`. */
export function validateFilters(
  config: CaptureConfig & Readonly<Record<string, unknown>>,
  namespace: string,
  /** By key, parsers of the database's own lists, which throw if a value is invalid. */
  parsers: Readonly<Record<string, (value: string) => unknown>> = {},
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
  if (problems.length === 0)
    check('column.exclude.list', (list) => requireQualified(list, namespace))
  check('message.key.columns', parseKeyColumns)
  for (const [key, parse] of Object.entries(parsers)) check(key, parse)
  const key = 'snapshot.select.statement.overrides'
  for (const table of config[key].filter((name) => !overrideStatement(config, name))) {
    problems.push({ key, message: `${key} lists ${table}, but ${key}.${table} is not set` })
  }
  return problems
}

/** The statement for an entry of `snapshot.select.statement.overrides`. */
export function overrideStatement(config: CaptureConfig, table: string): string | undefined {
  const statements = config['snapshot.select.statement.overrides.*']
  return Object.hasOwn(statements, table) ? statements[table] : undefined
}
