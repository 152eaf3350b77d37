import { abortable, ConnectError, defineSink } from '@naru/connect-api'
import {
  jdbcSinkClasses,
  parseJdbcUrl,
  type SinkConfig,
  type SinkDatabase,
  type SqlType,
  sinkKeys,
  TableSink,
  validateSink,
} from '@naru/relational'
import pg from 'pg'
import { type ConnectionSettings, connect, sslModes } from '../connection.ts'
import { explainError } from '../errors.ts'

export const postgresSink = defineSink({
  name: 'PostgresSink',
  aliases: jdbcSinkClasses,
  keys: {
    ...sinkKeys,
    'dialect.name': {
      type: 'string',
      default: 'PostgreSqlDatabaseDialect',
      oneOf: ['PostgreSqlDatabaseDialect'],
      documentation: 'Redundant, because `connection.url` selects the dialect.',
    },
  },
  validate: (config) => validateSink(config, settingsOf),
  async start(context) {
    const run = <T>(operation: Promise<T>) =>
      abortable(operation, context.signal).catch((error) => {
        throw explainError(error, 'connection.user and connection.password')
      })
    const { currentSchema, ...settings } = settingsOf(context.config)
    const client = await run(connect(context, settings))
    const query = (sql: string, values: unknown[] = []) => run(client.query(sql, values))
    await query("SET TimeZone = 'UTC'")
    if (currentSchema) await query("SELECT set_config('search_path', $1, false)", [currentSchema])
    return new TableSink(context, databaseOf(query))
  },
})

function settingsOf(config: SinkConfig): ConnectionSettings & { currentSchema: string } {
  // The last two tune the Java driver to do what this one always does.
  const supported = [
    'user',
    'currentSchema',
    'ssl',
    'sslmode',
    'sslrootcert',
    'stringtype',
    'reWriteBatchedInserts',
  ]
  const { parameters, ...url } = parseJdbcUrl(config['connection.url'], 'postgresql', supported)
  const sslMode = parameters['sslmode'] ?? (parameters['ssl'] === 'true' ? 'verify-full' : 'prefer')
  if (!sslModes.some((mode) => mode === sslMode)) {
    throw new ConnectError(`sslmode must be one of ${sslModes.join(', ')}, got ${sslMode}`)
  }
  return {
    ...url,
    port: url.port ?? 5432,
    user: config['connection.user'] || (parameters['user'] ?? ''),
    password: config['connection.password'],
    sslMode,
    sslRootCert: parameters['sslrootcert'] ?? '',
    currentSchema: parameters['currentSchema'] ?? '',
  }
}

function databaseOf(
  query: (sql: string, values?: unknown[]) => Promise<pg.QueryResult>,
): SinkDatabase {
  return {
    execute: async (sql, parameters = []) => (await query(sql, [...parameters])).rowCount ?? 0,
    async columnsOf({ schema, name }) {
      const parts = schema === undefined ? [name] : [schema, name]
      const { rows } = await query(
        `SELECT attname FROM pg_attribute
         WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped`,
        [parts.map(pg.escapeIdentifier).join('.')],
      )
      return rows.map((row) => row.attname)
    },
    quote: pg.escapeIdentifier,
    fold: (identifier) => identifier.toLowerCase(),
    parameter: (position) => `$${position}`,
    upsertClause(key, others) {
      const assignments = others.map((column) => `${column} = EXCLUDED.${column}`).join(', ')
      const action = others.length === 0 ? 'NOTHING' : `UPDATE SET ${assignments}`
      return `ON CONFLICT (${key.join(', ')}) DO ${action}`
    },
    columnType,
  }
}

const typeNames: Partial<Record<SqlType['kind'], string>> = {
  int8: 'smallint',
  int16: 'smallint',
  int32: 'integer',
  int64: 'bigint',
  float32: 'real',
  float64: 'double precision',
  decimal: 'numeric',
  string: 'text',
  bytes: 'bytea',
  json: 'jsonb',
}

/** The kinds without an entry have PostgreSQL's own names. */
function columnType(type: SqlType): string {
  if (type.kind === 'array') return `${columnType(type.items)}[]`
  if (type.kind === 'decimal' && type.precision) return `numeric(${type.precision}, ${type.scale})`
  return typeNames[type.kind] ?? type.kind
}
