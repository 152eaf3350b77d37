import { abortable, ConnectError, defineSink } from '@naru/connect-api'
import {
  jdbcSinkClasses,
  namingBlockers,
  parseJdbcUrl,
  policyOf,
  type SinkConfig,
  type SinkDatabase,
  type SqlType,
  type SqlValue,
  sinkCopies,
  sinkKeys,
  type TableName,
  TableSink,
  validateSink,
} from '@naru/relational'
import pg from 'pg'
import { type ConnectionSettings, connect, sslModes } from '../connection.ts'
import { explainError, isKeyViolation } from '../errors.ts'
import { plainMoney } from '../money.ts'
import { localSettings, Transactions } from '../transactions.ts'
import { openCopyDatabase } from './copy-database.ts'
import { columnOf, columnsQuery, widerType } from './sink-columns.ts'
import { lockingOf, lockMonitoring, lockTimeout } from './sink-locks.ts'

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
  // A copy must equal its source table, so a missed record would leave it wrong.
  requiresAllRecords: (config) => policyOf(config).keepsCopies,
  openTables: async (context) =>
    sinkCopies(context.config, await openCopyDatabase(context, settingsOf(context.config))),
  async start(context) {
    const run = <T>(operation: Promise<T>) =>
      abortable(operation, context.signal).catch((error) => {
        throw explainError(error, 'connection.user and connection.password')
      })
    const { currentSchema, ...settings } = settingsOf(context.config)
    const client = await run(connect(context, settings))
    const monitored = namingBlockers(
      context,
      lockMonitoring(
        () => transactions.pid,
        () => connect(context, settings),
      ),
    )
    const transactions: Transactions = new Transactions(
      (statement, values) => run(monitored(client.query(statement, values))),
      `${localSettings({ TimeZone: 'UTC', lock_timeout: lockTimeout, search_path: currentSchema })};
        ${plainMoney('transaction')}`,
    )
    return new TableSink(context, databaseOf(transactions))
  },
})

export function settingsOf(
  config: Pick<SinkConfig, 'connection.url' | 'connection.user' | 'connection.password'>,
): ConnectionSettings & { currentSchema: string } {
  const supported = [
    'currentSchema',
    'options',
    'ssl',
    'sslmode',
    'sslrootcert',
    'sslcert',
    'sslkey',
    'sslpassword',
    // The rest have no effect here. They are accepted so that URLs for the Java driver still work.
    'stringtype',
    'reWriteBatchedInserts',
    'ApplicationName',
    'connectTimeout',
    'loginTimeout',
    'socketTimeout',
    'tcpKeepAlive',
    'prepareThreshold',
    'defaultRowFetchSize',
    'useSSL',
    'requireSSL',
    'verifyServerCertificate',
  ]
  const { parameters, ...url } = parseJdbcUrl(config['connection.url'], 'postgresql', supported)
  const sslMode = parameters['sslmode'] ?? (parameters['ssl'] === 'true' ? 'verify-full' : 'prefer')
  if (!sslModes.some((mode) => mode === sslMode)) {
    throw new ConnectError(`sslmode must be one of ${sslModes.join(', ')}, got ${sslMode}`)
  }
  const user = config['connection.user'] || url.user
  return {
    host: url.host,
    port: url.port ?? 5432,
    database: url.database || user,
    user,
    password: config['connection.password'] || url.password,
    sslMode,
    sslRootCert: parameters['sslrootcert'] ?? '',
    sslCert: parameters['sslcert'] ?? '',
    sslKey: parameters['sslkey'] ?? '',
    sslPassword: parameters['sslpassword'] ?? '',
    currentSchema: searchPathOf(parameters),
  }
}

/** Other settings in `options` are rejected, because they could change the text of values. */
function searchPathOf({ currentSchema, options }: Readonly<Record<string, string>>): string {
  const path = options ? /^(?:-c *|--)search_path=([^\s\\]+)$/.exec(options)?.[1] : ''
  if (path === undefined) {
    throw new ConnectError('connection.url parameter options must be -c search_path=SCHEMAS')
  }
  // The server applies `options` before the driver's own parameters.
  return currentSchema ?? path
}

/**
 * Whether a table's rows are *independent*: only the last state of each matters, so the sink may
 * omit a write that a later one overwrites. The test for triggers also rules out foreign keys,
 * which PostgreSQL implements with triggers on both tables.
 */
const independenceQuery = `
  SELECT bool_and(relkind IN ('r', 'p') AND NOT relhastriggers AND NOT relhasrules AND 1 = (
    SELECT count(*) FROM pg_index WHERE indrelid = c.oid AND (indisunique OR indisexclusion)
  )) AS independent
  FROM pg_class c
  WHERE oid = ANY (to_regclass($1) || ARRAY(SELECT relid FROM pg_partition_tree(to_regclass($1))))`

const uniqueKeysQuery = `
  SELECT relname AS name, indisprimary AS "isPrimary", ARRAY(
    SELECT attname::text FROM pg_attribute
    WHERE attrelid = indrelid AND attnum = ANY (indkey[0:indnkeyatts - 1])
  ) AS columns
  FROM pg_index JOIN pg_class ON oid = indexrelid WHERE indrelid = to_regclass($1) AND indisunique`

const indexesQuery = `
  SELECT relname AS name, CASE WHEN indisunique THEN 'UNIQUE' ELSE '' END AS kind,
    substring(pg_get_indexdef(indexrelid) FROM ' (USING .*)') AS definition
  FROM pg_index JOIN pg_class ON oid = indexrelid
  WHERE indrelid = to_regclass($1) AND indisvalid AND NOT indisprimary AND NOT indisexclusion`

/**
 * The table's qualified name, but only if the source connector holds its advisory lock ($2) in this
 * database. The sink uses it to detect that it would write to the source table itself.
 */
const sourceNameQuery = `
  SELECT nspname || '.' || relname AS name
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE c.oid = to_regclass($1) AND EXISTS (
    SELECT FROM pg_locks JOIN pg_database d ON d.oid = database AND datname = current_database()
    WHERE locktype = 'advisory' AND (classid::bigint << 32 | objid::bigint) = $2)`

/**
 * The foreign keys whose ON DELETE action deletes or changes rows of the table. PostgreSQL runs no
 * such action if `session_replication_role` is `replica`.
 */
const cascadingKeysQuery = `
  SELECT conname AS name FROM pg_constraint
  WHERE conrelid = to_regclass($1) AND confdeltype IN ('c', 'n', 'd')
    AND current_setting('session_replication_role') <> 'replica'`

function qualified({ schema, name }: TableName): string {
  return (schema === undefined ? [name] : [schema, name]).map(pg.escapeIdentifier).join('.')
}

function databaseOf(transactions: Transactions): SinkDatabase {
  const query = (sql: string, values: unknown[] = []) => transactions.query(sql, values)
  return {
    execute: async (sql, parameters = []) =>
      (await query(sql, parameters.map(withSignedZero))).rowCount ?? 0,
    select: async (sql, parameters = []) => (await query(sql, [...parameters])).rows,
    describe: async (table) => ({
      columns: (await query(columnsQuery, [qualified(table)])).rows.map(columnOf),
      uniqueKeys: (await query(uniqueKeysQuery, [qualified(table)])).rows,
    }),
    async isAccessible(table) {
      const sql = "SELECT has_table_privilege(to_regclass($1), 'UPDATE') AS granted"
      return (await query(sql, [qualified(table)])).rows[0].granted === true
    },
    nameInSource: async (table, lock) =>
      (await query(sourceNameQuery, [qualified(table), lock])).rows[0]?.name,
    cascadingKeys: async (table) =>
      (await query(cascadingKeysQuery, [qualified(table)])).rows.map(({ name }) => name),
    ...lockingOf(transactions),
    retyping({ name, type, isKey, initial }, values) {
      const column = pg.escapeIdentifier(name)
      return [
        'DROP DEFAULT',
        ...(isKey ? [] : ['DROP NOT NULL']),
        `TYPE ${type} USING ${values === 'cast' ? column : 'NULL'}::${type}`,
        ...(initial === undefined ? [] : [`SET DEFAULT ${initial}`]),
      ].map((action) => `ALTER ${column} ${action}`)
    },
    cloning,
    indexes: async (table) => (await query(indexesQuery, [qualified(table)])).rows,
    indexing: (table, { name, kind, definition }, present) =>
      present
        ? undefined
        : `CREATE ${kind} INDEX ${pg.escapeIdentifier(name)} ON ${table} ${definition}`,
    keyRemoval: ({ name }) => `DROP CONSTRAINT ${pg.escapeIdentifier(name)}`,
    async widening(table, column, limits) {
      const type = widerType(column, limits)
      return type && `ALTER TABLE ${table} ALTER ${pg.escapeIdentifier(column.name)} TYPE ${type}`
    },
    defaultExpression: async (value, type) =>
      (await query(`SELECT quote_literal($1::${type}) AS text`, [value])).rows[0].text,
    exactText: (expression, type) => `${expression}::${type}::text COLLATE "C"`,
    isKeyViolation,
    checksUpsertKey: true,
    upsertsRepeatedKeys: false,
    hasIndependentRows: async (table) =>
      (await query(independenceQuery, [table])).rows[0].independent === true,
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

function cloning(table: string, model: string, key?: readonly string[]): string {
  if (key === undefined) return `CREATE TABLE ${table} (LIKE ${model} INCLUDING ALL)`
  return `CREATE TABLE ${table} AS SELECT ${key} FROM ${model} WITH NO DATA;
    ALTER TABLE ${table} ADD PRIMARY KEY (${key})`
}

/** The driver would print -0 as 0. */
function withSignedZero(value: SqlValue): SqlValue {
  return Array.isArray(value) ? value.map(withSignedZero) : Object.is(value, -0) ? '-0' : value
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
