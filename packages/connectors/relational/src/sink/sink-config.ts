import { type ConfigKeys, type ConfigOf, type ConfigProblem, ignoredKeys } from '@naru/connect-api'
import type { CopyPolicy } from '../copy/protocol.ts'
import { isTableNameFormat } from './table-name.ts'

export const jdbcSinkClasses = [
  'io.confluent.connect.jdbc.JdbcSinkConnector',
  'io.debezium.connector.jdbc.JdbcSinkConnector',
]

/** The keys of Confluent's JDBC sink, with those of Debezium's as aliases. */
export const sinkKeys = {
  'connection.url': { type: 'string', documentation: 'The JDBC URL of the database.' },
  'connection.user': {
    type: 'string',
    default: '',
    aliases: ['connection.username'],
    documentation: 'The user to connect as.',
  },
  'connection.password': { type: 'password', default: '', documentation: "The user's password." },
  'table.name.format': {
    type: 'string',
    default: `\${topic}`,
    aliases: ['collection.name.format'],
    documentation: `The table, optionally qualified. It may contain \`\${topic}\`, and fields of a change event such as \`\${source.table}\`. Their dots become underscores.`,
  },
  'insert.mode': {
    type: 'string',
    default: 'insert',
    oneOf: ['insert', 'upsert', 'update'],
    isCaseInsensitive: true,
    documentation: 'The statement that writes a row. Only `insert` is not idempotent.',
  },
  'pk.mode': {
    type: 'string',
    default: '',
    aliases: ['primary.key.mode'],
    oneOf: ['', 'none', 'kafka', 'record_key', 'record_value'],
    isCaseInsensitive: true,
    documentation:
      'The origin of the primary key. `kafka` is the topic, partition and offset. Default: `none` if the sink only inserts, and otherwise `record_key`.',
  },
  'pk.fields': {
    type: 'list',
    default: '',
    aliases: ['primary.key.fields'],
    documentation: 'The key fields, or the column names for a primitive key or `pk.mode=kafka`.',
  },
  'fields.whitelist': {
    type: 'list',
    default: '',
    aliases: ['field.include.list'],
    documentation: 'The value fields to write, each as `FIELD` or `TOPIC:FIELD`. Default: all.',
  },
  'field.exclude.list': {
    type: 'list',
    default: '',
    documentation: 'The value fields to omit, each as `FIELD` or `TOPIC:FIELD`.',
  },
  'naru.visible.fields': {
    type: 'list',
    default: '',
    documentation:
      'Fields that [could be an excluded one](#excluded-fields) but may be written, in the same form.',
  },
  'delete.enabled': {
    type: 'string',
    default: '',
    oneOf: ['', 'true', 'false'],
    isCaseInsensitive: true,
    documentation:
      'Whether tombstones and delete events delete rows, or are skipped. By default, they are invalid if the sink updates rows, and skipped if it only adds them.',
  },
  'truncate.enabled': {
    type: 'string',
    default: '',
    oneOf: ['', 'true', 'false'],
    isCaseInsensitive: true,
    documentation:
      'Whether a truncation in the source deletes all rows. Default: only if the sink upserts and deletes.',
  },
  'auto.create': { type: 'boolean', default: 'false', documentation: 'Creates missing tables.' },
  'auto.evolve': {
    type: 'boolean',
    default: 'false',
    documentation:
      'Adds missing columns, and widens those that cannot store a value exactly. A sink that upserts and deletes also follows dropped and retyped columns, and the primary key.',
  },
  'schema.evolution': {
    type: 'string',
    default: 'none',
    oneOf: ['none', 'basic'],
    isCaseInsensitive: true,
    documentation: '`basic` enables both `auto.create` and `auto.evolve`.',
  },
  'quote.sql.identifiers': {
    type: 'string',
    default: 'always',
    aliases: ['quote.identifiers'],
    oneOf: ['always', 'never', 'true', 'false'],
    isCaseInsensitive: true,
    documentation: '`never` or `false` creates tables and columns as if their names were unquoted.',
  },
  'db.timezone': {
    type: 'string',
    default: 'UTC',
    aliases: ['use.time.zone', 'database.time_zone'],
    oneOf: ['UTC'],
    documentation: 'Timestamps are always written in UTC.',
  },
  'unavailable.value.placeholder': {
    type: 'string',
    default: '__debezium_unavailable_value',
    documentation: 'A field with this value leaves its column unchanged.',
  },
  ...ignoredKeys(
    'A transient failure restarts the task, as `errors.task.restart.*` says.',
    'max.retries',
    'retry.backoff.ms',
    'connection.attempts',
    'connection.backoff.ms',
    'flush.max.retries',
    'flush.retry.delay.ms',
  ),
  'batch.size': {
    type: 'int',
    default: '3000',
    min: 1,
    documentation: 'The maximum number of rows in one statement.',
  },
} as const satisfies ConfigKeys

export type SinkConfig = ConfigOf<typeof sinkKeys>

export function keyModeOf(config: SinkConfig): string {
  const needsKey = config['insert.mode'] !== 'insert' || config['delete.enabled'] === 'true'
  return config['pk.mode'] || (needsKey ? 'record_key' : 'none')
}

/** How far a sink follows the changes that concern a whole table. */
export interface Policy extends CopyPolicy {
  readonly creates: boolean
  readonly evolves: boolean
  /** Whether a truncation also deletes the rows that a copy had before its first table version. */
  readonly truncatesEarlierRows?: boolean
}

export function policyOf(config: SinkConfig): Policy {
  const keepsCopies = config['insert.mode'] === 'upsert' && config['delete.enabled'] === 'true'
  const isBasic = config['schema.evolution'] === 'basic'
  return {
    keepsCopies,
    truncates:
      config['truncate.enabled'] === '' ? keepsCopies : config['truncate.enabled'] === 'true',
    truncatesEarlierRows: config['truncate.enabled'] === 'true',
    creates: config['auto.create'] || isBasic,
    evolves: config['auto.evolve'] || isBasic,
  }
}

/** `parseUrl` throws if the dialect cannot use `connection.url`. */
export function validateSink(
  config: SinkConfig,
  parseUrl: (config: SinkConfig) => unknown,
): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const reject = (key: string, message: string) => problems.push({ key, message })
  try {
    parseUrl(config)
  } catch (error) {
    reject('connection.url', (error as Error).message)
  }
  const { 'pk.fields': fields, 'table.name.format': format } = config
  const mode = keyModeOf(config)
  if (config['insert.mode'] !== 'insert' && mode === 'none') {
    reject('pk.mode', `insert.mode=${config['insert.mode']} requires a pk.mode other than none`)
  }
  if (config['delete.enabled'] === 'true' && mode !== 'record_key') {
    reject('delete.enabled', `delete.enabled requires pk.mode=record_key, got ${mode}`)
  }
  if (mode === 'kafka' && fields.length !== 0 && fields.length !== 3) {
    reject('pk.fields', `pk.mode=kafka requires 0 or 3 pk.fields, got ${fields.length}`)
  }
  if (!isTableNameFormat(format)) {
    const expected = `[SCHEMA.]TABLE with no placeholder other than \${topic} and \${source.FIELD}`
    reject('table.name.format', `table.name.format must be ${expected}, got ${format}`)
  }
  return problems
}
