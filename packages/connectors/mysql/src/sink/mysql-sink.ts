import { abortable, ConnectError, DataError, defineSink } from '@naru/connect-api'
import { stringifyJson } from '@naru/data'
import {
  type JdbcUrl,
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
  typeClause,
  validateSink,
} from '@naru/relational'
import type { ResultSetHeader } from 'mysql2'
import {
  type ConnectionSettings,
  mariaDbSslModes,
  quote,
  Session,
  type Store,
  sslModes,
} from '../connection.ts'
import { explainError, isKeyViolation } from '../errors.ts'
import { clonesOf } from './clones.ts'
import { openCopyDatabase } from './copy-database.ts'
import { indexesOf } from './indexes.ts'
import { jsonExpression } from './json-expression.ts'
import { comparand, exactText } from './key-comparison.ts'
import { limitsOf, maxPrecision, maxScale, redefine, widerType } from './sink-columns.ts'
import { boundLockWaits, lockMonitoring, withNamedLock } from './sink-locks.ts'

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
  requiresAllRecords: (config) => policyOf(config).keepsCopies,
  openTables: async (context) =>
    sinkCopies(context.config, await openCopyDatabase(context, settingsOf(context.config))),
  async start(context) {
    const run = <T>(operation: Promise<T>) =>
      abortable(operation, context.signal).catch((error) => {
        throw explainError(error, 'connection.user and connection.password')
      })
    const open = () => Session.open(context, settingsOf(context.config))
    const session = await run(open())
    const [own] = await run(session.query('SELECT CONNECTION_ID() AS id'))
    const monitored = namingBlockers(context, lockMonitoring(own?.['id'], open))
    const query: Session['query'] = (sql, values) => run(monitored(session.query(sql, values)))
    await query(boundLockWaits)
    // Invalid values must fail instead of being truncated, and the driver escapes with backslashes.
    await query("SET sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION'")
    // Gap locks would deadlock tasks that delete absent keys and then insert beside them. A binlog
    // of statements requires those locks.
    const [binlog] = await query('SELECT @@binlog_format AS format')
    if (binlog?.['format'] !== 'STATEMENT') {
      await query('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED')
    }
    return new TableSink(context, databaseOf(query))
  },
})

const zoneNames = ['serverTimezone', 'connectionTimeZone']

export function settingsOf(
  config: Pick<SinkConfig, 'connection.url' | 'connection.user' | 'connection.password'>,
): ConnectionSettings {
  const supported = [
    'sslMode',
    'useSSL',
    'requireSSL',
    'verifyServerCertificate',
    'enabledTLSProtocols',
    'sslCa',
    ...Object.values(storeNames).flatMap((name) => [
      `${name}Url`,
      `${name}Password`,
      `${name}Type`,
    ]),
    'allowPublicKeyRetrieval',
    ...zoneNames,
    // These tune the Java driver.
    'rewriteBatchedStatements',
    'useUnicode',
    'characterEncoding',
    'autoReconnect',
    'connectTimeout',
    'socketTimeout',
    'nullCatalogMeansCurrent',
    'useLegacyDatetimeCode',
    'useCursorFetch',
    'defaultFetchSize',
    'cachePrepStmts',
    'useServerPrepStmts',
  ]
  const scheme = config['connection.url'].startsWith('jdbc:mariadb:') ? 'mariadb' : 'mysql'
  const { parameters, ...url } = parseJdbcUrl(config['connection.url'], scheme, supported)
  const mode = parameters['sslMode']?.toLowerCase() ?? legacySslMode(parameters)
  const sslMode = Object.hasOwn(mariaDbSslModes, mode) ? (mariaDbSslModes[mode] as string) : mode
  const zone = zoneNames.find((name) => !/^(Etc\/)?(UTC|GMT)$/i.test(parameters[name] ?? 'UTC'))
  if (zone !== undefined) throw new ConnectError(`${zone} must be UTC, got ${parameters[zone]}`)
  if (parameters['enabledTLSProtocols']?.split(',').includes('TLSv1.2') === false) {
    throw new ConnectError('enabledTLSProtocols must include TLSv1.2, which is the minimum')
  }
  if (!sslModes.some((mode) => mode === sslMode)) {
    throw new ConnectError(`sslMode must be one of ${sslModes.join(', ')}, got ${sslMode}`)
  }
  return {
    ...url,
    port: url.port ?? 3306,
    user: config['connection.user'] || url.user,
    password: config['connection.password'] || url.password,
    sslMode,
    keystore: storeOf(parameters, storeNames.keystore),
    truststore: storeOf(parameters, storeNames.truststore, 'sslCa'),
    allowPublicKeyRetrieval: parameters['allowPublicKeyRetrieval'] === 'true',
  }
}

/** The parameters that `sslMode` replaced in Connector/J 8.0.13. */
function legacySslMode(parameters: JdbcUrl['parameters']): string {
  const is = (name: string, values: RegExp) => values.test(parameters[name] ?? '')
  if (is('useSSL', /^(false|no)$/i)) return 'disabled'
  if (is('verifyServerCertificate', /^(true|yes)$/i)) return 'verify_ca'
  return is('requireSSL', /^(true|yes)$/i) ? 'required' : 'preferred'
}

/** The prefixes of the Java driver's parameters. */
const storeNames = {
  keystore: 'clientCertificateKeyStore',
  truststore: 'trustCertificateKeyStore',
}

function storeOf(parameters: JdbcUrl['parameters'], name: string, pathName?: string): Store {
  const type = parameters[`${name}Type`]?.toUpperCase() ?? 'PEM'
  if (!['PEM', 'PKCS12', 'JKS'].includes(type)) {
    throw new ConnectError(`${name}Type must be PEM, PKCS12 or JKS, got ${type}`)
  }
  const setting = pathName !== undefined && pathName in parameters ? pathName : `${name}Url`
  const path = (parameters[setting] ?? '').replace(/^file:(\/\/(?=\/))?/, '')
  if (/^\w+:\/\//.test(path)) throw new ConnectError(`${setting} must be a file, got ${path}`)
  return { setting, path, password: parameters[`${name}Password`] ?? '' }
}

const where = 'WHERE TABLE_SCHEMA = COALESCE(?, DATABASE()) AND TABLE_NAME = ?'

async function describe(query: Session['query'], { schema, name }: TableName) {
  const columns = await query<
    { name: string; type: string; rules: string | null; extra: string }[]
  >(
    `SELECT COLUMN_NAME AS name, COLUMN_TYPE AS type, COLLATION_NAME AS rules, EXTRA AS extra
         FROM information_schema.COLUMNS ${where}`,
    [schema ?? null, name],
  )
  const keys = await query<{ name: string; names: string }[]>(
    `SELECT INDEX_NAME AS name, JSON_ARRAYAGG(COLUMN_NAME) AS names
         FROM information_schema.STATISTICS ${where} AND NON_UNIQUE = 0 GROUP BY INDEX_NAME`,
    [schema ?? null, name],
  )
  return {
    columns: columns.map(({ name, type, rules, extra }) => ({
      name,
      type,
      limits: limitsOf(type),
      isGenerated: /(VIRTUAL|STORED) GENERATED/.test(extra),
      // The other binary collations ignore trailing spaces.
      isInsensitive: /^\w*(char|text)/.test(type) && !/_(0900|nopad)_bin$/.test(rules ?? ''),
    })),
    uniqueKeys: keys.map(({ name, names }) => ({
      name,
      columns: JSON.parse(names),
      isPrimary: name === 'PRIMARY',
    })),
  }
}

function lookupsOf(
  query: Session['query'],
): Pick<SinkDatabase, 'isAccessible' | 'nameInSource' | 'cascadingKeys'> {
  return {
    async isAccessible({ schema, name }) {
      const sql = `SELECT 1 FROM information_schema.TABLES ${where}`
      return (await query(sql, [schema ?? null, name])).length > 0
    },
    async nameInSource({ schema, name }, lock) {
      const [row] = await query<{ db: string }[]>(
        'SELECT COALESCE(?, DATABASE()) AS db FROM DUAL WHERE IS_USED_LOCK(?)',
        [schema ?? null, `naru.source.${lock}`],
      )
      return row && `${row.db}.${name}`
    },
    async cascadingKeys({ schema, name }) {
      const keys = await query<{ name: string }[]>(
        `SELECT CONSTRAINT_NAME AS name FROM information_schema.REFERENTIAL_CONSTRAINTS
         WHERE CONSTRAINT_SCHEMA = COALESCE(?, DATABASE()) AND TABLE_NAME = ?
           AND DELETE_RULE IN ('CASCADE', 'SET NULL') AND @@foreign_key_checks`,
        [schema ?? null, name],
      )
      return keys.map((key) => key.name)
    },
  }
}

function databaseOf(query: Session['query']): SinkDatabase {
  return {
    async execute(sql, parameters = []) {
      return (await query<ResultSetHeader>(sql, parameters.map(scalarOf))).affectedRows
    },
    describe: (table) => describe(query, table),
    select: (sql, parameters = []) => query(sql, [...parameters]),
    ...lookupsOf(query),
    ...clonesOf(query),
    ...indexesOf(query),
    exclusively: (lock, action) => withNamedLock(query, `'naru.sink.${lock}'`, action),
    async atomically(action) {
      await query('BEGIN')
      const result = await action().catch(async (error) => {
        await query('ROLLBACK')
        throw error
      })
      await query('COMMIT')
      return result
    },
    begin: async () => void (await query('BEGIN')),
    shareClause: 'LOCK IN SHARE MODE',
    retyping(column, values) {
      const definition = `${quote(column.name)} ${typeClause(column)}`
      if (values === 'cast' || column.isKey) return [`MODIFY ${definition}`]
      return [`DROP COLUMN ${quote(column.name)}`, `ADD COLUMN ${definition}`]
    },
    keyRemoval: () => 'DROP PRIMARY KEY',
    async widening(table, column, limits) {
      const type = widerType(column, limits)
      if (type === undefined) return undefined
      const [shown] = await query(`SHOW CREATE TABLE ${table}`)
      const current = shown?.['Create Table'] ?? ''
      const definition = redefine(current, quote(column.name), column.type, type)
      return definition && `ALTER TABLE ${table} MODIFY ${definition}`
    },
    async defaultExpression(value) {
      const scalar = scalarOf(value)
      // Large types take only expressions, whose literals the server stores in another encoding.
      if (Buffer.isBuffer(scalar)) return `(UNHEX('${scalar.toString('hex')}'))`
      if (typeof scalar !== 'string') return String(scalar)
      return `(CONVERT(UNHEX('${Buffer.from(scalar).toString('hex')}') USING utf8mb4))`
    },
    isKeyViolation,
    checksUpsertKey: false,
    upsertsRepeatedKeys: true,
    quote(identifier) {
      // A name from a record must never be mistaken for a parameter marker.
      if (!identifier.includes('?')) return quote(identifier)
      throw new DataError(`A name must not contain a question mark, got ${identifier}`)
    },
    fold: (identifier) => identifier,
    comparand,
    exactText,
    parameter: () => '?',
    jsonExpression,
    upsertClause(key, others) {
      // The clause applies to a row that conflicts in any unique key. For a row with another key,
      // EXP overflows, which is the only way for an expression to raise an error.
      const isSame = key.map((name) => `${name} <=> VALUES(${name})`).join(' AND ')
      const guard = `${key[0]} = IF(EXP(IF(${isSame}, 0, 1000)), ${key[0]}, ${key[0]})`
      const assignments = others.map((name) => `${name} = VALUES(${name})`)
      return `ON DUPLICATE KEY UPDATE ${[guard, ...assignments].join(', ')}`
    },
    columnType,
    fitKey(key) {
      // An index holds 3072 bytes. Short columns leave room for those that have to widen.
      if (key.filter(({ type }) => type.startsWith('VAR')).length < 3) return key
      return key.map((column) => ({
        ...column,
        type: column.type.replace(/^(VAR\w+)\(\d+\)/, '$1(40)'),
      }))
    },
  }
}

/** MySQL has neither arrays nor non-finite numbers. The server rejects the text of the latter. */
function scalarOf(value: SqlValue): SqlValue {
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value)
  // The driver would drop the sign.
  if (Object.is(value, -0)) return '-0'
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
  if (type.kind === 'decimal') {
    const scale = Math.max(Math.min(type.scale ?? maxScale, maxScale), 0)
    const precision = Math.max(Math.min(type.precision ?? maxPrecision, maxPrecision), scale)
    return `DECIMAL(${precision}, ${scale})`
  }
  // The default collation would merge keys that differ only in case or accents.
  if (isKey && type.kind === 'string')
    return 'VARCHAR(255) COLLATE /*!80000 utf8mb4_0900_bin */ /*M! utf8mb4_nopad_bin */'
  return isKey && type.kind === 'bytes' ? 'VARBINARY(1024)' : typeNames[type.kind]
}
