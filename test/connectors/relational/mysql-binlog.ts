/** What the MySQL source does with everything in the binlog other than plain row changes. */
import type { ConnectRecord, Logger } from '@naru/connect-api'
import type { SourceDriver } from '@naru/connect-api/testing'
import type { StructSchema } from '@naru/data'
import { expect, it } from 'vitest'
import {
  type Config,
  insertIds,
  range,
  readSnapshot,
  type Struct,
  summarize,
  type TestDatabase,
} from './test-database.ts'

const table = 'CREATE TABLE t (id int PRIMARY KEY, n int)'
const onlyT = { 'table.include.list': '.*\\.t' }

function fieldOf(record: ConnectRecord | undefined, name: string) {
  const row = (record?.value.schema as StructSchema | undefined)?.fields[1]?.schema as StructSchema
  return row.fields.find((field) => field.name === name)?.schema
}

async function follow(db: TestDatabase, config: Config = {}, tolerance: 'none' | 'all' = 'none') {
  const source = db.source(config, { tolerance })
  await readSnapshot(source)
  return source
}

const insertLongRows = (count: number, length: number) =>
  `INSERT INTO t WITH RECURSIVE c (id) AS (SELECT 1 UNION SELECT id + 1 FROM c WHERE id < ${count})
   SELECT id, REPEAT('x', ${length}) FROM c`

/** Restarts the source after its first batch, and expects each id up to `count` once. */
async function expectToResume(source: SourceDriver, count: number): Promise<void> {
  const first = await source.read(1)
  await source.commit()
  expect(source.offset({ server: 'cdc' })).toMatchObject({ changes: first.length })
  await source.stop()
  const records = [...first, ...(await source.read(count - first.length))]
  expect(summarize(records)).toEqual(range(count).map((id) => `c${id}`))
}

export function binlogScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('is not stopped by writes to other tables', async () => {
    await using db = await createDatabase()
    await using other = await createDatabase()
    const columns = '(id int PRIMARY KEY, doc json, at timestamp DEFAULT NOW())'
    await db.sql(`${table}; CREATE TABLE u ${columns}`)
    await other.sql(`CREATE TABLE u ${columns}`)
    const source = await follow(db, onlyT)
    for (const sql of [await db.session(), await other.session()]) {
      await sql(`INSERT INTO u (id, doc) VALUES (1, JSON_OBJECT('at', NOW(), 's', REPEAT('x', 99)));
        SET binlog_row_image = MINIMAL, binlog_row_value_options = PARTIAL_JSON;
        UPDATE u SET doc = JSON_SET(doc, '$.at', 1); UPDATE u SET id = 2; DELETE FROM u;
        CREATE TABLE v (n int); INSERT INTO v VALUES (); TRUNCATE v;
        SET binlog_transaction_compression = ON; INSERT INTO u (id) VALUES (3);
        XA START 'x'; INSERT INTO u (id) VALUES (4); XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x';
        SET binlog_format = STATEMENT;
        INSERT INTO v SELECT id FROM ${db.name}.t; UPDATE u JOIN v ON n = id SET n = 1;
        /* INSERT INTO t */ DELETE FROM u WHERE doc = 't'`)
    }
    await db.sql(insertIds('t', [1]))
    expect(summarize(await source.read(1))).toEqual(['c1'])
  })

  it('reports each statement that may have written a captured table', async () => {
    await using db = await createDatabase()
    await using other = await createDatabase()
    const t = `${db.name}.t`
    await db.sql(`${table}; CREATE VIEW v AS SELECT * FROM t`)
    await other.sql(`CREATE TABLE u (id int); CREATE TABLE audited (id int);
      CREATE TRIGGER copy AFTER INSERT ON audited FOR EACH ROW INSERT INTO ${t} VALUES (NEW.id, 0);
      CREATE FUNCTION f() RETURNS int DETERMINISTIC BEGIN DELETE FROM ${t}; RETURN 1; END`)
    const source = await follow(db, onlyT, 'all')
    const writes = [
      `/* first */ INSERT INTO \`${db.name}\` . \`t\` VALUES (1, 1)`,
      `UPDATE u RIGHT JOIN ${t} AS a USING (id) SET a.n = 2`,
      `WITH c AS (SELECT 1 AS id) DELETE a FROM c, ${t} a WHERE a.id = c.id`,
      `REPLACE ${db.name}.v VALUES (2, 2)`,
      'INSERT INTO audited VALUES (3)',
      'DO f()',
    ]
    await other.sql(`SET binlog_format = STATEMENT; ${writes.join(';')}`)
    await db.sql(insertIds('t', [9]))
    expect(summarize(await source.read(1))).toEqual(['c9'])
    expect(source.errors.map(({ message }) => message)).toEqual(
      writes.map(() => expect.stringContaining('was logged as a statement')),
    )
  })

  it('reads compressed transactions, and resumes inside a large one', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int PRIMARY KEY, s text)')
    const source = await follow(db)
    await db.sql(`SET binlog_transaction_compression = ON;
      ${insertLongRows(900, 4000)}; INSERT INTO t VALUES (901, REPEAT('x', 4000))`)
    await expectToResume(source, 901)
  })

  it('delivers an XA transaction when it commits, and never if it rolls back', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const prepare = (xid: string, id: number) =>
      db.sql(`XA START '${xid}'; ${insertIds('t', [id])}; XA END '${xid}'; XA PREPARE '${xid}'`)
    await prepare('early', 1)
    const source = await follow(db)
    await prepare('a', 2)
    await prepare('b', 3)
    await db.sql(`XA ROLLBACK 'a'; ${insertIds('t', [4])}; XA COMMIT 'b'; XA COMMIT 'early';
      XA START 'c'; ${insertIds('t', [5])}; XA END 'c'; XA COMMIT 'c' ONE PHASE`)
    await prepare('a', 6)
    await db.sql(insertIds('t', [7]))
    expect(summarize(await source.read(5))).toEqual(['c4', 'c3', 'c1', 'c5', 'c7'])
    await source.commit()
    await source.stop()
    await db.sql(`FLUSH BINARY LOGS; XA COMMIT 'a'; ${insertIds('t', [8])}`)
    expect(summarize(await source.read(2))).toEqual(['c6', 'c8'])
  })

  it('reads a large XA transaction again at its commit, and resumes inside it', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int PRIMARY KEY, s text)')
    const source = await follow(db)
    await db.sql(`XA START 'large'; ${insertLongRows(900, 10_000)};
      SAVEPOINT a; ${insertIds('t', [0])}; ROLLBACK TO a; XA END 'large'; XA PREPARE 'large';
      XA COMMIT 'large'; ${insertIds('t', [901])}`)
    await expectToResume(source, 901)
  })

  it('resumes after transactions with tagged GTIDs', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const source = await follow(db)
    for (const id of [1, 2]) {
      await db.sql(`SET gtid_next = 'AUTOMATIC:tag_${id}'; ${insertIds('t', [id])}`)
      expect(summarize(await source.read(1))).toEqual([`c${id}`])
      await source.commit()
      await source.stop()
    }
  })

  it('gives past changes only the constraints and defaults of their time', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int PRIMARY KEY, n int, kept int DEFAULT 7)')
    const source = await follow(db)
    await source.stop()
    await db.sql(`INSERT INTO t (id, n) VALUES (1, 1); ALTER TABLE t MODIFY n int NOT NULL DEFAULT 5;
      ALTER TABLE t ADD a int DEFAULT 1 AFTER kept, ADD z int NOT NULL; INSERT INTO t (id, z) VALUES (2, 2);
      ALTER TABLE t ALTER a SET DEFAULT 2, RENAME COLUMN z TO y; INSERT INTO t (id, y) VALUES (3, 3)`)
    const [first, second, third] = await source.read(3)
    const initially = (value: string) => ({ parameters: { 'naru.initial.value': value } })
    expect(fieldOf(first, 'n')).toMatchObject({ optional: true, default: undefined })
    expect(fieldOf(first, 'kept')).toMatchObject({ default: 7 })
    expect(fieldOf(second, 'n')).toMatchObject({ optional: false, default: 5 })
    expect(fieldOf(second, 'a')).toMatchObject({ default: undefined, ...initially('1') })
    expect(fieldOf(second, 'z')).toMatchObject(initially('0'))
    expect(fieldOf(third, 'a')).toMatchObject({ default: 2, ...initially('1') })
    expect(fieldOf(third, 'y')).toMatchObject(initially('unknown'))
  })

  it('remembers the initial value of an added column until a change has it', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; CREATE TABLE u (id int PRIMARY KEY)`)
    const source = await follow(db)
    await db.sql(`ALTER TABLE t ADD a time DEFAULT '00:00:01'; ALTER TABLE t ALTER a DROP DEFAULT;
      ${insertIds('u', [1, 2])}`)
    await source.read(2)
    await source.commit()
    await source.stop()
    await db.sql('INSERT INTO t VALUES (1, 1, NULL)')
    const [record] = await source.read(1)
    expect(fieldOf(record, 'a')?.parameters).toEqual({ 'naru.initial.value': '1000000' })
    while (source.offset({ server: 'cdc' })?.['added'])
      await source.next().then(() => source.commit())
  })

  it('publishes the DDL of captured tables with include.schema.changes', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const source = db.source({ 'table.exclude.list': '.*\\.u', 'include.schema.changes': 'true' })
    const records = await readSnapshot(source)
    await db.sql(`CREATE TABLE u (n int); ALTER TABLE t ADD s varchar(9); ALTER TABLE t DROP n;
      CREATE TABLE copy SELECT 1 AS id; DROP TABLE u, copy`)
    records.push(...(await source.read(5)))
    const summary = ({ topic, value }: ConnectRecord) => {
      if (topic !== 'cdc') return topic
      const { ddl, tableChanges } = value.value as { ddl: string; tableChanges: Struct[] }
      const [{ type, id, table: structure } = {}] = tableChanges
      const columns = (structure as { columns: Struct[] } | null)?.columns.map(({ name }) => name)
      return [ddl.split(' ')[0], type, id, columns]
    }
    const idOf = (name: string) => `"${db.name}"."${name}"`
    expect(records.map(summary)).toEqual([
      ['CREATE', 'CREATE', idOf('t'), ['id', 'n']],
      ['ALTER', 'ALTER', idOf('t'), undefined],
      ['ALTER', 'ALTER', idOf('t'), ['id', 's']],
      ['CREATE', 'CREATE', idOf('copy'), undefined],
      db.topic('copy'),
      ['DROP', 'DROP', idOf('copy'), undefined],
    ])
    expect(records[1]?.key.value).toEqual({ databaseName: db.name })
  })

  it('logs the filters that match nothing', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const warnings: unknown[] = []
    const warn = (_: string, fields: unknown) => warnings.push(fields)
    const logger = { warn, info() {} } as unknown as Logger
    const filters = { 'table.include.list': '.*\\.t,t', 'column.exclude.list': '.*\\.n,(.*\\.m)' }
    await readSnapshot(db.source(filters, { logger }))
    expect(warnings).toMatchObject([{ pattern: 't' }, { pattern: '(.*\\.m)' }])
  })
}
