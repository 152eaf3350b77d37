import {
  type ConfigKeys,
  type ConfigOf,
  type ConfigProblem,
  ignoredKeys,
  type SourceTaskContext,
} from '@naru/connect-api'
import { Temporal } from '@naru/data'
import { sinkKeys } from '../sink/sink-config.ts'

export const jdbcSourceClass = 'io.confluent.connect.jdbc.JdbcSourceConnector'

/** The keys of Confluent's JDBC source. */
export const pollingKeys = {
  'connection.url': sinkKeys['connection.url'],
  'connection.user': sinkKeys['connection.user'],
  'connection.password': sinkKeys['connection.password'],
  mode: {
    type: 'string',
    oneOf: ['bulk', 'incrementing', 'timestamp', 'timestamp+incrementing'],
    documentation: 'Which columns identify the new rows. `bulk` reads all rows at each poll.',
  },
  'incrementing.column.name': {
    type: 'string',
    default: '',
    documentation:
      "An integer column that grows with each row. Default: the table's generated one.",
  },
  'timestamp.column.name': {
    type: 'list',
    default: '',
    documentation: 'The columns with the time of the last change. The first non-null one counts.',
  },
  'topic.prefix': {
    type: 'string',
    default: '',
    format: { pattern: /^[\w.-]*$/, description: 'letters, digits, dots, hyphens or underscores' },
    documentation: "Precedes the table's name in the topic. With `query`, it is the whole topic.",
  },
  query: { type: 'string', default: '', documentation: 'A SELECT to read instead of tables.' },
  'table.whitelist': {
    type: 'list',
    default: '',
    documentation: 'The tables to read, by exact and optionally qualified name. Default: all.',
  },
  'table.blacklist': { type: 'list', default: '', documentation: 'The tables to skip.' },
  'table.types': {
    type: 'list',
    default: 'TABLE',
    oneOf: ['TABLE', 'VIEW', 'PARTITIONED TABLE', 'MATERIALIZED VIEW'],
    documentation: 'The kinds of tables to read.',
  },
  'catalog.pattern': {
    type: 'string',
    default: '',
    documentation: 'A LIKE pattern of the databases to read. Default: the one in the URL.',
  },
  'schema.pattern': {
    type: 'string',
    default: '',
    documentation: 'A LIKE pattern of the PostgreSQL schemas to read. Default: all.',
  },
  'poll.interval.ms': {
    type: 'int',
    default: '5000',
    min: 1,
    documentation: 'The pause between two polls.',
  },
  'table.poll.interval.ms': {
    type: 'long',
    default: '60000',
    min: 1,
    documentation: 'How often to look for new tables.',
  },
  'batch.max.rows': {
    type: 'int',
    default: '100',
    min: 1,
    documentation: 'The number of rows at which reading pauses until they have been produced.',
  },
  'naru.open.transactions': {
    type: 'string',
    default: 'wait',
    oneOf: ['wait', 'ignore'],
    documentation:
      '`ignore` neither waits for open transactions nor checks for rows behind the offset, and misses rows that commit late.',
  },
  'timestamp.delay.interval.ms': {
    type: 'long',
    default: '0',
    min: 0,
    documentation: "A row's minimum age. Needed only if the database does not set the timestamps.",
  },
  'timestamp.initial': {
    type: 'string',
    default: '',
    format: { pattern: /^(-1|\d{1,14})?$/, description: 'epoch milliseconds or -1' },
    documentation: 'Without an offset, skips the rows up to these epoch milliseconds. -1 is now.',
  },
  'validate.non.null': {
    type: 'boolean',
    default: 'true',
    documentation:
      "Fails if a table's offset columns are nullable. Rows with nulls are never read.",
  },
  'db.timezone': {
    type: 'string',
    default: 'UTC',
    documentation: 'The time zone of the timestamps that have none.',
  },
  'timestamp.granularity': {
    type: 'string',
    default: '',
    oneOf: [
      '',
      'connect_logical',
      'micros_long',
      'micros_string',
      'micros_iso_datetime_string',
      'nanos_long',
      'nanos_string',
      'nanos_iso_datetime_string',
    ],
    isCaseInsensitive: true,
    documentation:
      "The representation of timestamps. `connect_logical` drops microseconds. Default: by the column's [precision](#microseconds).",
  },
  'numeric.mapping': {
    type: 'string',
    default: 'none',
    oneOf: ['none', 'precision_only', 'best_fit', 'best_fit_eager_double'],
    isCaseInsensitive: true,
    documentation: "Represents PostgreSQL's NUMERIC as an integer or a double, not a decimal.",
  },
  'numeric.precision.mapping': {
    type: 'boolean',
    default: 'false',
    documentation: 'The older form of `numeric.mapping=precision_only`.',
  },
  'transaction.isolation.mode': {
    type: 'string',
    default: 'DEFAULT',
    oneOf: ['DEFAULT', 'READ_COMMITTED', 'REPEATABLE_READ'],
    documentation: 'Has no effect: each poll reads one snapshot of committed rows.',
  },
  ...ignoredKeys('Column names match regardless of case.', 'quote.sql.identifiers'),
  ...ignoredKeys(
    'The worker restarts a task that loses its connection.',
    'connection.attempts',
    'connection.backoff.ms',
    'query.retry.attempts',
  ),
} as const satisfies ConfigKeys

export type PollingConfig = ConfigOf<typeof pollingKeys>
export type PollingContext = SourceTaskContext<typeof pollingKeys>

const endsWithLimit = /\b(limit \s*\d[\d, ]*(offset \d+)?|rows? only)[\s;]*$/i

/** `parseUrl` throws if the dialect cannot use `connection.url`. */
export function validatePolling(
  config: PollingConfig,
  parseUrl: (config: PollingConfig) => unknown,
): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const reject = (key: string, message: string) => problems.push({ key, message })
  try {
    parseUrl(config)
  } catch (error) {
    reject('connection.url', (error as Error).message)
  }
  const { mode, query, 'db.timezone': zone } = config
  try {
    new Temporal.Instant(0n).toZonedDateTimeISO(zone)
  } catch {
    reject('db.timezone', `db.timezone must be a time zone such as Europe/Paris, got ${zone}`)
  }
  if (mode.startsWith('timestamp') && config['timestamp.column.name'].length === 0) {
    reject('timestamp.column.name', `mode=${mode} requires timestamp.column.name`)
  }
  const lists = (['table.whitelist', 'table.blacklist'] as const).filter(
    (key) => config[key].length > 0,
  )
  const [first, second] = query === '' ? lists : ['query', ...lists]
  if (second !== undefined) reject(second, `${second} cannot be combined with ${first}`)
  if (query !== '' && config['topic.prefix'] === '') {
    reject('topic.prefix', 'query requires topic.prefix, which names its topic')
  }
  if (mode !== 'bulk' && endsWithLimit.test(query)) {
    const message = 'A LIMIT would apply before the offset, and hide all later rows'
    reject('query', `${message}. Remove it, or use mode=bulk`)
  }
  if (config['table.types'].includes('MATERIALIZED VIEW') && waitsForTransactions(config)) {
    const remedy = 'requires mode=bulk or naru.open.transactions=ignore'
    reject(
      'table.types',
      `A refresh can add rows behind the offset, so MATERIALIZED VIEW ${remedy}`,
    )
  }
  return problems
}

export function waitsForTransactions(config: PollingConfig): boolean {
  return config.mode !== 'bulk' && config['naru.open.transactions'] === 'wait'
}
