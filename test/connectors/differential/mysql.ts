/** MySQL's statements. */
import { createMySqlDatabase } from '../relational/test-database.ts'
import type { startMySql } from '../servers/mysql.ts'
import { quoted } from './literals.ts'
import { dateTimeOf, integer, longText, type, types } from './mysql-types.ts'
import { addColumn } from './sql-migrations.ts'
import { SqlStore } from './sql-store.ts'
import type { SqlSource } from './sql-subject.ts'
import { type Dialect, definitionOf, idsOf, type SqlTable, type Step } from './sql-table.ts'

const noise: Record<string, readonly string[]> = {
  'noise with typed JSON': [
    "INSERT INTO noise VALUES (2, JSON_OBJECT('at', NOW()), NOW())",
    "UPDATE noise SET doc = JSON_OBJECT('at', at)",
  ],
  'noise with minimal images': [
    "SET binlog_row_image = 'MINIMAL'",
    'UPDATE noise SET at = NOW()',
    "SET binlog_row_image = 'FULL'",
  ],
  'noise with partial JSON': [
    "SET binlog_row_value_options = 'PARTIAL_JSON'",
    "UPDATE noise SET doc = JSON_SET(doc, '$.a', 'b')",
    "SET binlog_row_value_options = ''",
  ],
  'noise in statement format': [
    // Once its table is dropped, a source cannot tell that the statement was harmless.
    'CREATE TABLE IF NOT EXISTS lasting_noise (id int)',
    "SET binlog_format = 'STATEMENT'",
    'INSERT INTO lasting_noise VALUES (1)',
    "SET binlog_format = 'ROW'",
  ],
  'noise in a compressed transaction': [
    'SET binlog_transaction_compression = ON',
    "UPDATE noise SET doc = JSON_ARRAY(REPEAT('a', 1000))",
    'SET binlog_transaction_compression = OFF',
  ],
  'noise with a new log file': ['FLUSH BINARY LOGS'],
}

/** Only a partition by range can be dropped. */
const hasRanges = ({ key }: SqlTable) => /^(big)?int$/.test(key.at(-1)?.type.sql ?? '')
const ranges = '(PARTITION p0 VALUES LESS THAN (5), PARTITION p1 VALUES LESS THAN (MAXVALUE))'

function partitioningOf(table: SqlTable): string {
  if (!table.isPartitioned) return ''
  if (!hasRanges(table)) return ' PARTITION BY KEY () PARTITIONS 2'
  return ` PARTITION BY RANGE COLUMNS (${table.key.at(-1)?.id}) ${ranges}`
}

function partitionMigrations(table: SqlTable): Record<string, () => Step[]> {
  const other = `other_${table.choices.id}`
  return {
    'truncate partition': () => [[table.alter(`TRUNCATE PARTITION p${table.choices.below(2)}`)]],
    'exchange partition': () => [
      // A table that has had an instant change of its columns cannot take part.
      [table.alter('FORCE')],
      [`CREATE TABLE ${other} LIKE ${table.id}`, `ALTER TABLE ${other} REMOVE PARTITIONING`],
      [table.alter(`EXCHANGE PARTITION p1 WITH TABLE ${other}`)],
      [`DROP TABLE ${other}`],
    ],
    ...(hasRanges(table) && {
      'drop partition': () => [
        [table.alter('DROP PARTITION p0')],
        [table.alter(`REORGANIZE PARTITION p1 INTO ${ranges}`)],
      ],
    }),
  }
}

const dialect: Dialect = {
  types,
  integer,
  computed: [
    { type: integer, default: '(n * 3)' },
    {
      type: type('datetime(6)', ["'2020-02-29'"]),
      default: 'CURRENT_TIMESTAMP(6)',
      isRandom: true,
    },
  ],
  omitsUnchanged: false,
  hasTransactionalDdl: false,
  quote: (name) => `\`${name.replaceAll('`', '``')}\``,
  cast: (literal) => literal,
  create(table, id, definitions) {
    const unique = table.keyKind === 'unique' ? [`UNIQUE (${idsOf(table.key)})`] : []
    return [
      `CREATE TABLE ${id} (${[...unique, ...definitions].join(', ')})${partitioningOf(table)}`,
    ]
  },
  // A partitioned table cannot have a spatial column.
  canPartition: ({ sql }) => !/^(point|polygon|geometry)$/.test(sql),
  changeType: (column) => `MODIFY ${definitionOf(column)}`,
  changeNullability: (column) => `MODIFY ${definitionOf(column)}`,
  conversions: ({ type: { kind, sql } }) => ({
    ...(/number|instant|time|text/.test(String(kind)) && {
      'convert column to text': { type: longText },
    }),
    ...(/text$/.test(sql) && {
      'convert column to number': { type: integer, fill: "CONCAT('0', n)" },
    }),
    ...(sql === 'decimal(10, 2)' && { 'round column': { type: type('decimal(10, 0)', ['-7']) } }),
    ...(/^datetime\([3-6]/.test(sql) && { 'round column': { type: dateTimeOf(1) } }),
  }),
  dropKey: () => 'DROP PRIMARY KEY',
  rename: (renames) => [`RENAME TABLE ${renames.map((names) => names.join(' TO ')).join(', ')}`],
  orderBy: (rows) => ` ORDER BY FIELD(n, ${rows})`,
  migrations: (table) => ({
    'rewrite table': () => [[table.alter('FORCE')]],
    'move column': () => [
      [table.alter(`MODIFY ${definitionOf(table.choices.pick(table.columns))} AFTER n`)],
    ],
    'add required column without default': () => [
      addColumn(table, {
        ...table.newName(),
        type: table.choices.pick([integer, longText]),
        isRequired: true,
      }),
    ],
    ...(table.isPartitioned && partitionMigrations(table)),
  }),
  noise: (choices) => [
    'CREATE TABLE noise (id int PRIMARY KEY, doc json, at timestamp)',
    `INSERT INTO noise VALUES (1, '{"a": "long enough"}', NULL)`,
    ...choices.oneOf(noise),
    'DROP TABLE noise',
  ],
}

const isBinary = (name: string) => /binary|blob/.test(name)

export async function mysqlStore({
  connection,
}: Awaited<ReturnType<typeof startMySql>>): Promise<SqlStore> {
  const database = await createMySqlDatabase(connection)
  database.setUp = `SET NAMES utf8mb4, time_zone = '+00:00',
    sql_mode = 'STRICT_ALL_TABLES,NO_BACKSLASH_ESCAPES'`
  await database.sql(`ALTER DATABASE ${database.name} CHARACTER SET utf8mb4`)
  return new SqlStore('mysql', database, {
    quote: dialect.quote,
    columnsOf: (table) =>
      `SELECT COLUMN_NAME AS name, DATA_TYPE AS type, COLUMN_KEY = 'PRI' AS isKey
       FROM information_schema.COLUMNS
       WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = ${quoted(table)}`,
    print(id, name) {
      if (isBinary(name) || /^(point|polygon|geometry)$/.test(name))
        return `CONCAT('\\x', HEX(${id}))`
      const value = { float: `CAST(${id} AS DOUBLE)`, bit: `${id} + 0` }[name] ?? id
      return `CAST(${value} AS CHAR)`
    },
    literal: (text, name) => (isBinary(name) ? `x'${text.slice(2)}'` : quoted(text)),
  })
}

export const mysqlSource: SqlSource = {
  dialect,
  config: { 'bigint.unsigned.handling.mode': 'precise' },
  limitLockWaits: (seconds) =>
    `SET lock_wait_timeout = ${seconds}, innodb_lock_wait_timeout = ${seconds}`,
  lockForWriting: (table) => `DELETE FROM ${table} WHERE 1 = 0`,
  snapshotConfig: () => ({ 'database.server.id': '999' }),
  render: (column) => `CAST(${column} AS CHAR)`,
  rewrite: (table, columns) =>
    `CREATE TEMPORARY TABLE saved SELECT ${columns} FROM ${table}; DELETE FROM ${table};
     INSERT INTO ${table} (${columns}) SELECT * FROM saved; DROP TEMPORARY TABLE saved`,
}
