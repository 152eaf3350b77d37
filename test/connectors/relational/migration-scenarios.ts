/** Whatever DDL does, a copy that obeys the table versions equals the source. */
import type { ConnectRecord } from '@naru/connect-api'
import type { SourceDriver } from '@naru/connect-api/testing'
import { type StructSchema, stringifyJson } from '@naru/data'
import { initialValueOf, type TableVersion, tableVersionOf } from '@naru/relational'
import { expect, it } from 'vitest'
import {
  type Config,
  eventOf,
  readSnapshot,
  type Struct,
  type TestDatabase,
} from './test-database.ts'

/** What a migration of the table `$t` must cost: nothing, a version, a clear, or a reload. */
type Cost = 'none' | 'version' | 'clear' | 'reload' | 'reload and sweep'
type Migration = readonly [cost: Cost, statements: string, setUp?: string]

const plain = `CREATE TABLE $t (id int PRIMARY KEY, n int, s varchar(9));
  INSERT INTO $t VALUES (1, 10, 'a'), (2, 20, 'b'), (3, 30, 'c')`
const other = `CREATE TABLE new_$t (id int PRIMARY KEY, n int, s varchar(9));
  INSERT INTO new_$t VALUES (3, 0, 'x'), (4, 0, 'y')`

const common: readonly Migration[] = [
  ['none', 'CREATE INDEX i_$t ON $t (n); ALTER TABLE $t ALTER n SET DEFAULT 1'],
  ['version', 'ALTER TABLE $t ADD c int DEFAULT 7; ALTER TABLE $t ALTER c SET DEFAULT 8'],
  ['version', 'ALTER TABLE $t DROP n'],
  ['clear', 'TRUNCATE $t'],
  ['clear', 'TRUNCATE $t; INSERT INTO $t (id) VALUES (9)'],
  ['reload', 'ALTER TABLE $t DROP n; ALTER TABLE $t ADD n int'],
  ['reload', 'ALTER TABLE $t RENAME COLUMN n TO m'],
  [
    'reload',
    `ALTER TABLE $t ADD m int; UPDATE $t SET m = n + 1; ALTER TABLE $t DROP n;
     ALTER TABLE $t RENAME COLUMN m TO n`,
  ],
  [
    'reload and sweep',
    `${other}; ALTER TABLE $t RENAME TO old_$t; ALTER TABLE new_$t RENAME TO $t`,
  ],
  [
    'reload and sweep',
    `ALTER TABLE $t RENAME TO old_$t; DELETE FROM old_$t WHERE id = 1;
     ALTER TABLE old_$t RENAME TO $t`,
  ],
]

const partitioned = `CREATE TABLE $t (id int PRIMARY KEY, n int) PARTITION BY LIST (id);
  CREATE TABLE a_$t PARTITION OF $t FOR VALUES IN (1); CREATE TABLE b_$t PARTITION OF $t FOR VALUES IN (2);
  INSERT INTO $t VALUES (1, 1), (2, 2)`
const attach = 'ALTER TABLE $t ATTACH PARTITION c_$t FOR VALUES IN (3)'
const toasted = `CREATE TABLE $t (id int, k text, s text, PRIMARY KEY (id, k));
  ALTER TABLE $t ALTER s SET STORAGE external, ALTER k SET STORAGE external;
  INSERT INTO $t SELECT n, repeat('k', 2100 * (n % 2)), repeat(n::text, 3000) FROM generate_series(1, 99) n`
const deferrable = `CREATE TABLE $t (id int PRIMARY KEY DEFERRABLE INITIALLY DEFERRED, n int);
  ALTER TABLE $t REPLICA IDENTITY FULL; INSERT INTO $t VALUES (1, 0), (2, 0), (3, 3)`

const postgres: readonly Migration[] = [
  ...common,
  ['none', 'ALTER TABLE $t ALTER s TYPE text, ALTER n SET NOT NULL'],
  ['none', 'CLUSTER $t USING $t_pkey', `${plain}; ALTER TABLE $t ADD c int DEFAULT 1`],
  ['reload', 'ALTER TABLE $t ALTER n TYPE int USING n * 2'],
  ['reload', 'ALTER TABLE $t ADD c serial'],
  [
    'reload',
    "ALTER TYPE e_$t RENAME VALUE 'a' TO 'b'",
    "CREATE TYPE e_$t AS ENUM ('a'); CREATE TABLE $t (id int PRIMARY KEY, e e_$t); INSERT INTO $t VALUES (1, 'a')",
  ],
  ['reload and sweep', 'ALTER TABLE $t ALTER id TYPE int USING id + 1'],
  ['reload and sweep', 'ALTER TABLE $t DROP CONSTRAINT $t_pkey, ADD PRIMARY KEY (n)'],
  ['reload and sweep', 'DROP TABLE $t; CREATE TABLE $t (id int PRIMARY KEY)'],
  ['none', 'CREATE TABLE c_$t PARTITION OF $t DEFAULT; INSERT INTO $t VALUES (3, 3)', partitioned],
  ['none', `CREATE TABLE c_$t (LIKE $t); ${attach}`, partitioned],
  ['reload', attach, `${partitioned}; CREATE TABLE c_$t (LIKE $t); INSERT INTO c_$t VALUES (3, 3)`],
  ['clear', 'TRUNCATE $t', partitioned],
  ['reload and sweep', 'TRUNCATE a_$t', partitioned],
  ['reload and sweep', 'ALTER TABLE $t DETACH PARTITION a_$t', partitioned],
  ['none', 'UPDATE $t SET id = id + 100; UPDATE $t SET id = id + 100 WHERE id < 110', toasted],
  ['reload', 'UPDATE $t SET id = id + 100; ALTER TABLE $t RENAME s TO z', toasted],
  ['none', 'UPDATE $t SET id = id + 1', deferrable],
  ['none', 'UPDATE $t SET id = 4 - id', deferrable],
  ['none', 'BEGIN; INSERT INTO $t VALUES (1, 9); DELETE FROM $t WHERE n = 9; COMMIT', deferrable],
]

const listed = `CREATE TABLE $t (id int PRIMARY KEY, n int, s varchar(9)) PARTITION BY LIST (id)
  (PARTITION a VALUES IN (1), PARTITION b VALUES IN (3, 4)); INSERT INTO $t (id) VALUES (1), (3)`

const mysql: readonly Migration[] = [
  ...common,
  ['none', 'ALTER TABLE $t MODIFY s text, ADD INDEX ((n + 1)); INSERT INTO $t (id) VALUES (4)'],
  ['none', 'CREATE TABLE IF NOT EXISTS $t (id int)'],
  ['version', 'ALTER TABLE $t MODIFY n bigint'],
  ['reload', "SET sql_mode = ''; ALTER TABLE $t MODIFY s varchar(0); SET sql_mode = DEFAULT"],
  ['reload', 'ALTER TABLE $t ADD c int AS (n * 2)'],
  ['reload', 'ALTER TABLE $t CHANGE n s varchar(9), CHANGE s n varchar(9)'],
  ['clear', 'DROP TABLE $t; CREATE TABLE $t (n int PRIMARY KEY); INSERT INTO $t VALUES (5)'],
  ['reload and sweep', 'ALTER TABLE $t DROP PRIMARY KEY, ADD PRIMARY KEY (n)'],
  ['reload and sweep', `${other}; RENAME TABLE $t TO old_$t, new_$t TO $t`],
  ['reload and sweep', 'ALTER TABLE $t TRUNCATE PARTITION a', listed],
  ['reload and sweep', `${other}; ALTER TABLE $t EXCHANGE PARTITION b WITH TABLE new_$t`, listed],
]

interface Migrations {
  readonly migrations: readonly Migration[]
  readonly configs: readonly Config[]
}

export const mysqlMigrations: Migrations = { migrations: mysql, configs: [{}] }
export const postgresMigrations: Migrations = {
  migrations: postgres,
  configs: [
    {},
    { 'publication.autocreate.mode': 'filtered', 'publish.via.partition.root': 'true' },
  ],
}

/** What TABLE-VERSIONS.md asks of a sink, for one partition. */
class Copy {
  readonly rows = new Map<string, Struct>()
  first: TableVersion | undefined
  last: TableVersion | undefined
  #columns: string[] = []
  #unseen = new Set<string>()

  get cost(): Cost | 'clear and reload' {
    const { version, cleared, reloaded, replaced } = this.last as TableVersion
    if (cleared > 0) return reloaded > 0 ? 'clear and reload' : 'clear'
    if (replaced > 0) return 'reload and sweep'
    return reloaded > 0 ? 'reload' : version === this.first?.version ? 'none' : 'version'
  }

  apply(record: ConnectRecord, version: TableVersion): void {
    expect(version.version).toBeGreaterThanOrEqual(this.last?.version ?? 1)
    if (version.cleared > (this.last?.cleared ?? 0)) this.rows.clear()
    if (version.replaced > (this.last?.replaced ?? 0)) this.#unseen = new Set(this.rows.keys())
    if (version.loaded === version.reloaded) for (const id of this.#unseen) this.rows.delete(id)
    this.first ??= version
    this.last = version
    const event = eventOf(record)
    const key = stringifyJson(record.key.value)
    this.#unseen.delete(key)
    if (!event?.after) return void this.rows.delete(key)
    const after = (record.value.schema as StructSchema).fields[1]?.schema
    const { fields } = after as StructSchema
    for (const [id, row] of this.rows) {
      const cells = fields.map(({ name, schema }) => [
        name,
        this.#columns.includes(name) ? row[name] : initialValueOf(schema),
      ])
      this.rows.set(id, Object.fromEntries(cells))
    }
    this.#columns = fields.map(({ name }) => name)
    if (record.headers?.some((header) => header.key === '__naru.unavailable')) return
    this.rows.set(key, event.after)
  }
}

const textOf = (rows: Iterable<Struct>) =>
  [...rows]
    .map((row) =>
      Object.entries(row)
        .map(([name, value]) => `${name}=${String(value)}`)
        .sort()
        .join(),
    )
    .sort()

export function migrationScenarios(
  createDatabase: () => Promise<TestDatabase>,
  { migrations, configs }: Migrations,
): void {
  const variants = configs.flatMap((config) =>
    ['running', 'stopped'].map((mode) => ({ mode, config })),
  )
  it.each(variants)('follows migrations, whether it runs or not: %j', async ({ mode, config }) => {
    await using db = await createDatabase()
    const run = async (statements: string, at: number) => {
      for (const statement of statements.split(';'))
        await db.sql(statement.replaceAll('$t', `t${at}`))
    }
    for (const [at, [, , setUp = plain]] of migrations.entries()) await run(setUp, at)
    const source = db.source({ ...config, 'table.include.list': '.*\\.t\\d+' })
    const copies = migrations.map(() => new Copy())
    const storedOf = (table: string) => source.offset({ server: 'cdc', table })
    const apply = (records: readonly ConnectRecord[]) => {
      for (const record of records) {
        const version = tableVersionOf(record.headers) as TableVersion
        expect(version.version).toBeLessThanOrEqual(Number(storedOf(version.table)?.['version']))
        copies[Number(/\d+$/.exec(version.table))]?.apply(record, version)
      }
    }
    apply(await readSnapshot(source))
    if (mode === 'stopped') await source.stop()
    const migrating = (async () => {
      for (const [at, [, statements]] of migrations.entries()) await run(statements, at)
      return Array.fromAsync(migrations.keys(), (at) => db.sql(`SELECT * FROM t${at}`))
    })()
    let tables: Struct[][] | undefined
    const done = migrating.then((rows) => (tables = rows))
    if (mode === 'stopped') await done
    const differences = () =>
      migrations.flatMap(([cost, statements], at) => {
        const copy = copies[at] as Copy
        const isEqual = `${textOf(copy.rows.values())}` === `${textOf(tables?.[at] ?? [])}`
        // A reading of the catalog between two statements can make a migration cheaper or dearer.
        const isExact = mode === 'running' && statements.includes(';') ? true : copy.cost === cost
        return isEqual && isExact ? [] : `${statements}: ${copy.cost}, equal: ${isEqual}`
      })
    await Promise.all([done, readUntil(source, apply, differences)])
  })
}

/** Restarts the source once during a reload. */
async function readUntil(
  source: SourceDriver,
  apply: (records: readonly ConnectRecord[]) => void,
  differences: () => string[],
): Promise<void> {
  let hasRestarted = false
  for (let idle = 0; differences().length > 0 && idle < 60;) {
    const records = (await source.next())?.records ?? []
    apply(records)
    idle = records.length === 0 ? idle + 1 : 0
    if (hasRestarted || !records.some((record) => eventOf(record)?.op === 'r')) continue
    hasRestarted = true
    await source.commit()
    await source.stop()
  }
  expect(differences()).toEqual([])
}
