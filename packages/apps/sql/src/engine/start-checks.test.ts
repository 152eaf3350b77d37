import { describe, expect, it } from 'vitest'
import { startChecksKey } from '../start-position.ts'
import { TestEngine } from '../testing/test-engine.ts'
import { checkWholeTables } from './start-checks.ts'

const totals = 'CREATE OR REPLACE TABLE totals AS SELECT k, SUM(v) AS n FROM orders GROUP BY k;'
const copy = 'CREATE OR REPLACE STREAM copy AS SELECT * FROM orders;'
const names = 'CREATE OR REPLACE TABLE names AS SELECT * FROM users;'
const insert = 'INSERT INTO merged SELECT * FROM orders;'
const stream = (name: string) =>
  `CREATE OR REPLACE STREAM ${name} (k STRING KEY, v INT) WITH (KAFKA_TOPIC='${name}');`
const lookup = 'SELECT o.k AS k, o.v AS v FROM orders o JOIN users u ON o.k = u.k;'
const columns = '(k STRING PRIMARY KEY, v INT)'
const sourceTable = (name: string) =>
  `CREATE SOURCE TABLE IF NOT EXISTS ${name} ${columns} WITH (KAFKA_TOPIC='users');`

/** The queries are created first, and `probe` then holds for all topics. */
async function engineWith(probe: 'hasRecords' | 'hasDeletedRecords') {
  const engine = await TestEngine.of(`
    ${stream('orders')} ${stream('returns')} ${stream('merged')} ${sourceTable('people')}
    CREATE TABLE users ${columns} WITH (KAFKA_TOPIC='users');
    CREATE SINK TABLE sums ${columns} WITH (KAFKA_TOPIC='sums');
    CREATE TABLE hours ${columns} WITH (KAFKA_TOPIC='hours', WINDOW_TYPE='TUMBLING', WINDOW_SIZE='1 HOUR');
    ${totals} ${copy} ${names}
    INSERT INTO merged WITH (QUERY_ID='first') SELECT * FROM orders;`)
  Object.assign(engine.runtime, { [probe]: async () => true })
  return engine
}

const acceptances = [
  (engine: TestEngine) => Object.assign(engine.runtime.properties, { [startChecksKey]: false }),
  (engine: TestEngine) => {
    engine.setSemantics('ksqldb')
    Object.assign(engine.runtime.properties, { 'ksql.streams.auto.offset.reset': 'earliest' })
  },
]

describe('a table whose topic has lost records', () => {
  it.each([
    `CREATE STREAM known AS ${lookup}`,
    `CREATE STREAM known WITH (START_FROM='2026-01-01') AS ${lookup}`,
    `INSERT INTO merged ${lookup}`,
    'CREATE TABLE counts AS SELECT v, COUNT(*) AS n FROM users GROUP BY v;',
    'CREATE VIEW adults AS SELECT * FROM users WHERE v > 17; CREATE TABLE t AS SELECT * FROM adults;',
    sourceTable('persons'),
  ])('is read only if that is accepted: %s', async (script) => {
    const error = await (await engineWith('hasDeletedRecords')).rejection(script)
    expect(error).toMatchObject({
      code: 'INCOMPLETE_TABLE',
      message: expect.stringContaining('topic users'),
      hint: expect.stringContaining(startChecksKey),
    })
    for (const accept of acceptances) {
      const engine = await engineWith('hasDeletedRecords')
      accept(engine)
      expect((await engine.execute(script))?.queryId).toBeDefined()
    }
  })

  it.each([
    names,
    sourceTable('people'),
    `CREATE TABLE declared ${columns} WITH (KAFKA_TOPIC='users');`,
    'CREATE STREAM large AS SELECT * FROM orders WHERE v > 1;',
  ])('does not prevent %s', async (script) => {
    const plan = await (await engineWith('hasDeletedRecords')).execute(script)
    expect(plan?.message).toMatch(/created|already exists/i)
  })

  it('may have windows, which expire by design', async () => {
    const { catalog, runtime } = await engineWith('hasDeletedRecords')
    await expect(
      checkWholeTables([catalog.sources.get('HOURS')!], runtime),
    ).resolves.toBeUndefined()
  })
})

describe('an INSERT INTO that is run again', () => {
  const large = "INSERT INTO merged SELECT * FROM returns WHERE k = 'a';"

  it.each([large, "insert into MERGED\n  select * from Returns where K='a' /* again */;"])(
    'leaves the running query alone: %s',
    async (script) => {
      const engine = await engineWith('hasRecords')
      const { queryId } = (await engine.execute(large))!
      const plan = await engine.execute(script)
      expect(plan).toMatchObject({ command: undefined, message: expect.stringContaining(queryId!) })
    },
  )

  it('starts another query if it differs, or if that is accepted', async () => {
    for (const accept of acceptances) {
      const engine = await engineWith('hasRecords')
      expect((await engine.execute(large + large.replace("'a'", "'A'")))?.command).toBeDefined()
      accept(engine)
      expect((await engine.execute(large))?.command).toBeDefined()
    }
  })
})

describe('a sink that has rows', () => {
  it.each([
    [`DROP TABLE totals; ${totals}`, 'naru topic delete TOTALS'],
    [`DROP STREAM copy; ${copy}`, 'naru topic delete COPY'],
    [`TERMINATE ALL; ${copy}`, 'DROP STREAM COPY DELETE TOPIC'],
    [`TERMINATE first; ${insert}`, 'set START_FROM'],
    [`TERMINATE first; ${stream('merged')} ${insert}`, 'DROP STREAM MERGED DELETE TOPIC'],
    ['INSERT INTO sums SELECT k, MAX(v) AS v FROM orders GROUP BY k;', 'DROP TABLE SUMS'],
  ])('is written only if that is accepted: %s', async (script, remedy) => {
    const { code, hint } = await (await engineWith('hasRecords')).rejection(script)
    expect(code).toBe('TOPIC_NOT_EMPTY')
    expect(hint).toContain(remedy)
    expect(hint).toContain(startChecksKey)
    for (const accept of acceptances) {
      const engine = await engineWith('hasRecords')
      accept(engine)
      expect((await engine.execute(script))?.warnings?.join()).toContain('already has rows')
    }
  })

  it.each([
    totals,
    copy,
    'CREATE STREAM IF NOT EXISTS copy AS SELECT * FROM orders;',
    `CREATE OR REPLACE STREAM copy AS ${lookup} INSERT INTO copy SELECT * FROM orders WHERE v < 0;`,
    'INSERT INTO returns SELECT * FROM orders;',
    'TERMINATE first; INSERT INTO merged SELECT * FROM returns;',
    "CREATE STREAM more WITH (KAFKA_TOPIC='COPY') AS SELECT * FROM returns;",
    "DROP STREAM copy; CREATE STREAM copy WITH (START_FROM='2026-01-01') AS SELECT * FROM orders;",
    "PAUSE first; INSERT INTO merged WITH (START_FROM='first') SELECT * FROM orders;",
  ])('does not prevent %s', async (script) => {
    const plan = await (await engineWith('hasRecords')).execute(script)
    expect(plan?.message).toMatch(/created|already exists/i)
    expect(plan?.warnings?.join() ?? '').not.toContain('already has rows')
  })
})
