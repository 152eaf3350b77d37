/** PostgreSQL's statements. */
import pg from 'pg'
import { guardStatements } from '../../../packages/connectors/postgres/src/source/replica-identity.ts'
import { createManagedDatabase } from '../relational/test-database.ts'
import type { startPostgres } from '../servers/postgres.ts'
import { quoted } from './literals.ts'
import * as pgTypes from './postgres-types.ts'
import type { RoundSettings } from './settings.ts'
import { addColumn } from './sql-migrations.ts'
import { scratchName } from './sql-scratch.ts'
import { SqlStore, type StoreDialect } from './sql-store.ts'
import type { SqlSource } from './sql-subject.ts'
import { type Dialect, idsOf, type SqlTable, type Step } from './sql-table.ts'

const { integer, text, timestamp, timestamptz, type } = pgTypes

const partitionOf = ({ choices, generation }: SqlTable, index: number) =>
  `part${index}_${choices.id}${generation}`
const boundsOf = (index: number) => `FOR VALUES WITH (MODULUS 2, REMAINDER ${index})`
const identityOf = (table: SqlTable, id: string) =>
  table.hasFullIdentity ? [`ALTER TABLE ${id} REPLICA IDENTITY FULL`] : []

const createPartition = (table: SqlTable, parent: string, index: number) => [
  `CREATE TABLE ${partitionOf(table, index)} PARTITION OF ${parent} ${boundsOf(index)}`,
  ...identityOf(table, partitionOf(table, index)),
]

function partitionMigrations(table: SqlTable): Record<string, () => Step[]> {
  const index = table.choices.below(2)
  const partition = partitionOf(table, index)
  return {
    'truncate partition': () => [[`TRUNCATE ${partition}`]],
    'drop partition': () => [[`DROP TABLE ${partition}`], createPartition(table, table.id, index)],
    'detach and attach partition': () => [
      [table.alter(`DETACH PARTITION ${partition}`)],
      [`DELETE FROM ${partition} WHERE n % 2 = 0`],
      [table.alter(`ATTACH PARTITION ${partition} ${boundsOf(index)}`)],
    ],
  }
}

function renameLabel(table: SqlTable): Step[] {
  const column = table.newName()
  const name = `enum_${table.choices.id}${table.nextSerial()}`
  const values = ['first', 'last'].map((end) => `enum_${end}(NULL::${name})`)
  return [
    [`CREATE TYPE ${name} AS ENUM ('a', 'b')`],
    addColumn(table, { ...column, type: type(name, values), isRequired: false }),
    [`UPDATE ${table.id} SET ${column.id} = 'a' WHERE n % 2 = 0`],
    [`ALTER TYPE ${name} RENAME VALUE 'a' TO 'z'`],
  ]
}

const dialect: Dialect = {
  types: pgTypes.types,
  integer,
  computed: [
    { type: pgTypes.double, default: 'random()', isRandom: true },
    { type: pgTypes.uuid, default: 'gen_random_uuid()', isRandom: true },
    { type: timestamptz, default: 'clock_timestamp()', isRandom: true },
    { type: timestamptz, default: 'now()', isRandom: true },
  ],
  omitsUnchanged: true,
  hasTransactionalDdl: true,
  quote: pg.escapeIdentifier,
  cast: (literal, { sql }) => `(${literal})::${sql}`,
  create(table, id, definitions) {
    const { key, keyName, isPartitioned } = table
    const partitioning = isPartitioned ? ` PARTITION BY HASH (${idsOf(key)})` : ''
    const unique = [
      `CREATE UNIQUE INDEX ${keyName} ON ${id} (${idsOf(key)})`,
      `ALTER TABLE ${id} REPLICA IDENTITY USING INDEX ${keyName}`,
    ]
    return [
      `CREATE TABLE ${id} (${definitions.join(', ')})${partitioning}`,
      ...identityOf(table, id),
      ...(isPartitioned ? [0, 1] : []).flatMap((index) => createPartition(table, id, index)),
      ...(table.keyKind === 'unique' ? unique : []),
    ]
  },
  changeType: ({ id, type: { sql } }, using) =>
    using === undefined
      ? `ALTER ${id} TYPE ${sql}`
      : `ALTER ${id} DROP DEFAULT, ALTER ${id} TYPE ${sql} USING ${using}`,
  changeNullability: ({ id, isRequired }) => `ALTER ${id} ${isRequired ? 'SET' : 'DROP'} NOT NULL`,
  conversions: ({ id, type: from }) => ({
    'convert column to text': { type: text, using: `${id}::text` },
    'convert column with USING': { type: integer, using: `length(${id}::text) + n` },
    ...(from === text && { 'rewrite column with USING': { type: text, using: `${id} || n` } }),
    ...(from === integer && { 'rewrite column with USING': { type: from, using: `${id} / 2` } }),
    ...(from === pgTypes.fixed && {
      'round column': { type: type('numeric(10, 0)', ['-7']), using: id },
    }),
    ...(from === timestamp && {
      'round column': { type: pgTypes.date, using: id },
      'give column a time zone': { type: timestamptz, using: `${id} AT TIME ZONE 'Etc/GMT+2'` },
    }),
  }),
  dropKey: ({ keyName }) => `DROP CONSTRAINT ${keyName}`,
  rename: (renames) => [
    'BEGIN',
    ...renames.map(([from, to]) => `ALTER TABLE ${from} RENAME TO ${to}`),
    'COMMIT',
  ],
  migrations: (table) => ({
    'rename enum label': () => renameLabel(table),
    'rewrite table': () => [[`VACUUM FULL ${table.id}`]],
    // What the catalog shows of pg_repack: a log, a copy without a key, and then a new file.
    'repack table'() {
      const [log, copy] = [scratchName(table), scratchName(table)]
      return [
        [`CREATE TABLE ${log} (id bigserial PRIMARY KEY, "row" ${table.id})`],
        [`CREATE TABLE ${copy} AS SELECT n FROM ${table.id}`, `INSERT INTO ${log} DEFAULT VALUES`],
        [`DELETE FROM ${log}`, `VACUUM FULL ${table.id}`],
        [`DROP TABLE ${log}, ${copy}`],
      ]
    },
    'roll back DDL': () => [
      ['BEGIN', table.alter('ADD COLUMN undone integer'), `TRUNCATE ${table.id}`, 'ROLLBACK'],
    ],
    ...(table.isPartitioned && partitionMigrations(table)),
  }),
  noise: (choices) => [
    'CREATE TYPE noise_pair AS (a integer, b text)',
    `CREATE TABLE noise (a numeric, b integer[], c noise_pair, d interval, e polygon)`,
    `INSERT INTO noise VALUES ('NaN', '{{1},{2}}', (1, 'a'), 'infinity', '((0,0),(1,1))')`,
    choices.pick([
      'TRUNCATE noise',
      "SELECT pg_logical_emit_message(true, 'noise', '\\xff'::bytea)",
    ]),
    'DROP TABLE noise',
    'DROP TYPE noise_pair',
  ],
}

export const storeDialect: StoreDialect = {
  quote: dialect.quote,
  columnsOf: (table) =>
    `SELECT attname AS name, '' AS type, attnum = ANY (
         SELECT unnest(conkey) FROM pg_constraint WHERE conrelid = attrelid AND contype = 'p'
       ) AS "isKey" FROM pg_attribute
       WHERE attrelid = to_regclass(${quoted(dialect.quote(table))})
       AND attnum > 0 AND NOT attisdropped`,
  // Unlike a cast, concat() prints a value as its type does.
  print: (id) => `CASE WHEN ${id} IS NOT NULL THEN concat(${id}) END`,
  literal: quoted,
}

export type PostgresServer = Pick<Awaited<ReturnType<typeof startPostgres>>, 'connection'>
export type Publication = Pick<RoundSettings, 'isGuarded' | 'publishesAllTables'>

/**
 * The application and the connectors own the database, and are no superusers.
 * @param asSource What a superuser prepares, once, for a source.
 */
export async function postgresStore(
  { connection }: PostgresServer,
  asSource?: Publication,
): Promise<SqlStore> {
  const database = await createManagedDatabase(connection)
  const admin = new pg.Client({ ...connection, database: database.name })
  await admin.connect()
  if (asSource?.isGuarded) await admin.query(guardStatements('dbz_publication'))
  if (asSource?.publishesAllTables) {
    await admin.query(`CREATE PUBLICATION dbz_publication FOR ALL TABLES
      WITH (publish_generated_columns = stored)`)
  }
  await admin.end()
  database.setUp = "SET TimeZone = 'UTC'"
  await database.sql(pgTypes.definitions)
  return new SqlStore('postgres', database, storeDialect)
}

export const postgresSource: SqlSource = {
  dialect,
  config: {
    // The tables of half of the seeds.
    'replica.identity.autoset.values': '.*case\\d*[02468]x.*:FULL',
  },
  limitLockWaits: (seconds) => `SET lock_timeout = '${seconds}s'`,
  lockForWriting: (table) => `LOCK ${table} IN ROW EXCLUSIVE MODE`,
  snapshotConfig: (database) => ({ 'slot.name': `${database}_snapshot` }),
  render: (column) => `${column}::text`,
  rewrite: (table, columns) =>
    `BEGIN; CREATE TEMPORARY TABLE saved ON COMMIT DROP AS SELECT ${columns} FROM ${table};
     TRUNCATE ${table}; INSERT INTO ${table} (${columns}) SELECT * FROM saved; COMMIT`,
}
