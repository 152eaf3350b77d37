import { abortable, ConnectError, DataError, defineSink } from '@naru/connect-api'
import { stringifyJson } from '@naru/data'
import {
  jdbcSinkClasses,
  parseJdbcUrl,
  type SinkConfig,
  type SinkDatabase,
  type SqlType,
  type SqlValue,
  sinkKeys,
  TableSink,
  validateSink,
} from '@naru/relational'
import type { ResultSetHeader } from 'mysql2'
import { type ConnectionSettings, quote, Session, sslModes } from '../connection.ts'
import { explainError } from '../errors.ts'

export const mysqlSink = defineSink({
  name: 'MySqlSink',
  aliases: jdbcSinkClasses,
  keys: {
    ...sinkKeys,
    'dialect.name': {
      type: 'string',
      default: 'MySqlDatabaseDialect',
      oneOf: ['MySqlDatabaseDialect'],
      documentation: 'Redundant, because `connection.url` selects the dialect.',
    },
  },
  validate: (config) => validateSink(config, settingsOf),
  async start(context) {
    const run = <T>(operation: Promise<T>) =>
      abortable(operation, context.signal).catch((error) => {
        throw explainError(error, 'connection.user and connection.password')
      })
    const session = await run(Session.open(context, settingsOf(context.config)))
    const query: Session['query'] = (sql, values) => run(session.query(sql, values))
    // Invalid values must fail instead of being truncated, and the driver escapes with backslashes.
    await query("SET sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION'")
    return new TableSink(context, databaseOf(query))
  },
})

function settingsOf(config: SinkConfig): ConnectionSettings {
  // The last one tunes the Java driver to do what this one always does.
  const supported = [
    'user',
    'sslMode',
    'useSSL',
    'sslCa',
    'allowPublicKeyRetrieval',
    'rewriteBatchedStatements',
  ]
  const { parameters, ...url } = parseJdbcUrl(config['connection.url'], 'mysql', supported)
  const fallback = parameters['useSSL'] === 'false' ? 'disabled' : 'preferred'
  const sslMode = parameters['sslMode']?.toLowerCase() ?? fallback
  if (!sslModes.some((mode) => mode === sslMode)) {
    throw new ConnectError(`sslMode must be one of ${sslModes.join(', ')}, got ${sslMode}`)
  }
  return {
    ...url,
    port: url.port ?? 3306,
    user: config['connection.user'] || (parameters['user'] ?? ''),
    password: config['connection.password'],
    sslMode,
    sslCa: parameters['sslCa'] ?? '',
    allowPublicKeyRetrieval: parameters['allowPublicKeyRetrieval'] === 'true',
  }
}

function databaseOf(query: Session['query']): SinkDatabase {
  return {
    async execute(sql, parameters = []) {
      return (await query<ResultSetHeader>(sql, parameters.map(scalarOf))).affectedRows
    },
    async columnsOf({ schema, name }) {
      const rows = await query<{ name: string }[]>(
        `SELECT COLUMN_NAME AS name FROM information_schema.COLUMNS
         WHERE TABLE_SCHEMA = COALESCE(?, DATABASE()) AND TABLE_NAME = ?`,
        [schema ?? null, name],
      )
      return rows.map((row) => row.name)
    },
    quote(identifier) {
      // A name from a record must never be mistaken for a parameter marker.
      if (!identifier.includes('?')) return quote(identifier)
      throw new DataError(`A name must not contain a question mark, got ${identifier}`)
    },
    fold: (identifier) => identifier,
    parameter: () => '?',
    upsertClause(key, others) {
      const columns = others.length === 0 ? key : others
      return `ON DUPLICATE KEY UPDATE ${columns.map((name) => `${name} = VALUES(${name})`).join(', ')}`
    },
    columnType,
  }
}

/** MySQL has neither arrays nor non-finite numbers. The server rejects the text of the latter. */
function scalarOf(value: SqlValue): SqlValue {
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value)
  return Array.isArray(value) ? stringifyJson(value) : value
}

const typeNames: Record<Exclude<SqlType['kind'], 'decimal'>, string> = {
  boolean: 'BOOLEAN',
  int8: 'TINYINT',
  int16: 'SMALLINT',
  int32: 'INT',
  int64: 'BIGINT',
  float32: 'FLOAT',
  float64: 'DOUBLE',
  string: 'LONGTEXT CHARACTER SET utf8mb4',
  bytes: 'LONGBLOB',
  date: 'DATE',
  time: 'TIME(6)',
  timetz: 'VARCHAR(32)',
  interval: 'VARCHAR(64)',
  timestamp: 'DATETIME(6)',
  // TIMESTAMP ends in 2038.
  timestamptz: 'DATETIME(6)',
  uuid: 'CHAR(36)',
  json: 'JSON',
  xml: 'LONGTEXT CHARACTER SET utf8mb4',
  array: 'JSON',
}

function columnType(type: SqlType, isKey: boolean): string {
  if (type.kind === 'decimal')
    return `DECIMAL(${Math.min(type.precision ?? 65, 65)}, ${Math.min(type.scale ?? 30, 30)})`
  // The default collation would merge keys that differ only in case or accents.
  if (isKey && type.kind === 'string') return 'VARCHAR(255) COLLATE utf8mb4_0900_bin'
  return isKey && type.kind === 'bytes' ? 'VARBINARY(1024)' : typeNames[type.kind]
}
