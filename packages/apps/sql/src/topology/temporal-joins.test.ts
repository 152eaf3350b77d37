import { serdes } from '@naru/client'
import { describe, expect, it } from 'vitest'
import { compilePushQuery } from '../engine/compile-query.ts'
import { skippedVersionWarnings } from '../engine/input-order.ts'
import { insertedRecords } from '../engine/insert-values.ts'
import type { StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { type Input, TestEngine } from '../testing/test-engine.ts'

const sources = `
  CREATE STREAM payments (
    currency STRING KEY, ts BIGINT, booked BIGINT, p AS PROCTIME(), WATERMARK FOR ts AS ts
  ) WITH (KAFKA_TOPIC = 'payments');
  CREATE TABLE rates (currency STRING PRIMARY KEY, rate INT) WITH (KAFKA_TOPIC = 'rates');
  CREATE TABLE fees (currency STRING PRIMARY KEY, fee INT) WITH (KAFKA_TOPIC = 'fees');`

const rate = (time: number, rate: number | null): Input => ['rates', 'EUR', rate && { rate }, time]
const payment = (ts: number): Input => ['payments', 'EUR', { ts }]
const converted = (join: string, stream = 'payments') => `CREATE STREAM converted AS
  SELECT s.currency, s.ts, r.rate FROM ${stream} s LEFT JOIN ${join} ON s.currency = r.currency`

async function ratesOf(statement: string, inputs: readonly Input[]) {
  const engine = await TestEngine.of(sources)
  const rows = await engine.run(statement, inputs)
  return { rates: rows.map((row) => /RATE:(\w+)/.exec(row)?.[1]).join(), log: engine.log }
}

describe('a stream joins', () => {
  const inputs = [rate(30, 3), rate(20, null), rate(10, 1), ...[35, 25, 15].map(payment)]
  const nested = '(SELECT currency, ts, ROWTIME AS t, PROCTIME() AS now FROM payments)'

  it.each([
    ['rates r', 'payments'],
    ['rates FOR SYSTEM_TIME AS OF s.ts AS r', 'payments'],
    ['rates r FOR SYSTEM_TIME AS OF s.ROWTIME', 'payments'],
    ['rates FOR SYSTEM_TIME AS OF s.t r', nested],
    ['(SELECT * FROM rates WHERE rate > 0) FOR SYSTEM_TIME AS OF s.ts r', nested],
  ])('the version of its event time with %s', async (join, stream) => {
    expect(await ratesOf(converted(join, stream), inputs)).toEqual({ rates: '3,null,1', log: [] })
  })

  it.each([
    ['PROCTIME()', 'payments'],
    ['s.p', 'payments'],
    ['s.now', nested],
  ])('the current row as of %s', async (time, stream) => {
    const statement = converted(`rates FOR SYSTEM_TIME AS OF ${time} AS r`, stream)
    expect(await ratesOf(statement, inputs)).toEqual({ rates: '1,1,1', log: [] })
  })

  it('a row that follows a tombstone without a time, in a table that is out of order', async () => {
    const engine = await TestEngine.of(`${sources}
      CREATE TABLE loaded (currency STRING PRIMARY KEY, rate INT, updated BIGINT)
        WITH (KAFKA_TOPIC = 'loaded', TIMESTAMP = 'updated');`)
    const rows = await engine.run(converted('loaded r'), [
      ['loaded', 'CHF', { rate: 9, updated: 30 }, 99],
      ['loaded', 'EUR', null, 99],
      ['loaded', 'EUR', { rate: 2, updated: 20 }, 99],
      payment(40),
    ])
    expect(rows).toEqual(['EUR {TS:40,RATE:2}'])
  })

  it('a group that is deleted, and then created again with an earlier time', async () => {
    const groups = `(SELECT CAST(rate AS STRING) AS currency, MAX(rate) AS rate FROM rates
      GROUP BY CAST(rate AS STRING)) FOR SYSTEM_TIME AS OF s.ts r`
    const inputs: Input[] = [rate(10, 1), rate(30, 2), ['rates', 'USD', { rate: 1 }, 20]]
    const { rates } = await ratesOf(converted(groups), [...inputs, ['payments', '1', { ts: 40 }]])
    expect(rates).toBe('1')
  })

  it.each([
    ['SELECT currency, MAX(rate) AS rate FROM rates GROUP BY currency', '1'],
    ['SELECT currency, rate FROM rates WHERE rate > 0', '3'],
  ])('the last update of another query if it is computed: %s', async (query, expected) => {
    const engine = await TestEngine.of(`${sources} CREATE TABLE derived AS ${query};`)
    const update = (time: number, rate: number): Input => ['DERIVED', 'EUR', { rate }, time]
    const inputs = [update(30, 3), update(10, 1), payment(40)]
    expect(await engine.run(converted('derived r'), inputs)).toEqual([
      `EUR {TS:40,RATE:${expected}}`,
    ])
  })

  describe('a row until the timestamp of its tombstone', () => {
    const timed = `${sources} CREATE TABLE timed (currency STRING PRIMARY KEY, rate INT, since BIGINT)
      WITH (KAFKA_TOPIC = 'timed', TIMESTAMP = 'since');`
    const versions: Input[] = [
      ['timed', 'EUR', { rate: 1, since: 10 }, 10],
      ['timed', 'EUR', null, 30],
    ]

    it('in a table with a time column', async () => {
      const engine = await TestEngine.of(timed)
      const rows = await engine.run(converted('timed r'), [...versions, payment(20), payment(40)])
      expect(rows).toEqual(['EUR {TS:20,RATE:1}', 'EUR {TS:40,RATE:null}'])
    })

    it('even if its last version has a fast clock', async () => {
      const engine = await TestEngine.of(timed)
      const inputs = versions.toSpliced(1, 0, ['timed', 'EUR', { rate: 2, since: 35 }, 20])
      const rows = await engine.run(converted('timed r'), [...inputs, payment(40)])
      expect(rows).toEqual(['EUR {TS:40,RATE:null}'])
    })

    it('in an ordered copy of that table', async () => {
      const copy = 'CREATE TABLE copy WITH (ORDERED = TRUE) AS SELECT * FROM timed'
      using driver = (await (await TestEngine.of(timed)).start(copy, versions)).driver
      expect(await driver.output('COPY').read()).toMatchObject([
        { timestamp: 10 },
        { timestamp: 30 },
      ])
    })

    it('but not a row that follows the tombstone in that copy', async () => {
      const engine = await TestEngine.of(`${timed} CREATE TABLE copy AS SELECT * FROM timed;`)
      const rows = await engine.run(converted('copy r'), [
        ['COPY', 'EUR', null, 30],
        ['COPY', 'EUR', { rate: 2, since: 20 }, 20],
        payment(40),
      ])
      expect(rows).toEqual(['EUR {TS:40,RATE:2}'])
    })
  })

  it('the version of its own time after an interval join', async () => {
    const pairs = `(SELECT a.currency, a.ts FROM payments a JOIN payments b
      ON a.currency = b.currency AND b.ts BETWEEN a.ts + 1 AND a.ts + 100)`
    const statement = converted('rates FOR SYSTEM_TIME AS OF s.ts r', pairs)
    const inputs = [rate(0, 1), rate(20, 2), payment(10), payment(30)]
    expect(await ratesOf(statement, inputs)).toEqual({ rates: '1', log: [] })
  })

  it('the versions of both tables of a subquery', async () => {
    const table = `(SELECT a.currency, rate + COALESCE(fee, 0) AS rate
      FROM rates a LEFT JOIN fees b ON a.currency = b.currency) FOR SYSTEM_TIME AS OF s.ts r`
    const inputs: Input[] = [['fees', 'EUR', { fee: 5 }, 20], rate(10, 1), payment(15), payment(25)]
    expect((await ratesOf(converted(table), inputs)).rates).toBe('1,6')
  })
})

describe('a table of rows that are out of order', () => {
  const quotes = `${sources} CREATE STREAM quotes (
    currency STRING KEY, rate INT, ts BIGINT, WATERMARK FOR ts AS ts - INTERVAL '5' SECOND
  ) WITH (KAFKA_TOPIC = 'quotes');`
  const first = (order: string, where = '') => `SELECT currency, rate FROM (
    SELECT *, ROW_NUMBER() OVER (PARTITION BY currency ORDER BY ${order}) AS n FROM quotes
  ) WHERE n = 1 ${where}`
  const count = 'SELECT currency, COUNT(*) AS rate FROM quotes GROUP BY currency'
  const rows = [9, 12, 10, 14].map((ts): Input => ['quotes', 'EUR', { rate: ts, ts }])
  const payments = [9, 11, 13, 15].map(payment)
  const joined = async (engine: TestEngine, table: string, inputs: readonly Input[]) => {
    const output = await engine.run(converted(`${table} FOR SYSTEM_TIME AS OF s.ts r`), [
      ...inputs,
      ...payments,
    ])
    const late = engine.log.filter(({ message }) => message.includes('no exact version'))
    return [output.map((row) => /RATE:(\w+)/.exec(row)?.[1]).join(), late.length]
  }

  it.each([
    [first('ts DESC'), '9,10,12,14', 0],
    [first('ts DESC', 'AND rate <> 12'), '9,10,null,14', 0],
    [first('rate DESC'), '9,12,14', 1],
    [count, '1,3,4', 1],
  ])('is joined exactly, or the row is late: %s', async (query, rates, late) => {
    expect(await joined(await TestEngine.of(quotes), `(${query})`, rows)).toEqual([rates, late])
  })

  it.each([
    [first('ts DESC'), '9,12,14'],
    [count, '1,3,4'],
  ])('makes a row late also from another query: %s', async (query, rates) => {
    const engine = await TestEngine.of(quotes)
    const statement = `CREATE TABLE derived WITH (ORDERED = TRUE) AS ${query}`
    using driver = (await engine.start(statement, rows)).driver
    const updates = await driver.output('DERIVED', { keySerde: serdes.json() }).read()
    const inputs = updates.map((it): Input => ['DERIVED', it.key, it.value, it.timestamp])
    expect(await joined(engine, 'derived', inputs)).toEqual([rates, 1])
  })
})

describe('the processing log has', () => {
  const entry = (stage: string, text: string, topic: string) => ({
    stage,
    message: expect.stringContaining(text),
    position: expect.objectContaining({ topic }),
  })

  it('a row that is older than the retained versions', async () => {
    const statement = converted('rates r HISTORY RETENTION 1 SECOND')
    const inputs = [rate(0, 1), rate(2000, 2), ...[2500, 1500, 1499].map(payment)]
    const log = [entry('late', 'HISTORY RETENTION', 'payments')]
    expect(await ratesOf(statement, inputs)).toEqual({ rates: '2,1', log })
  })

  it('a version that arrives after a row that it matches', async () => {
    const { log } = await ratesOf(converted('rates r'), [rate(0, 1), payment(9), rate(5, 2)])
    expect(log).toEqual([entry('late', 'already joined', 'rates')])
  })

  it('a hint if the table is newer than the stream', async () => {
    const statement = converted('rates FOR SYSTEM_TIME AS OF s.ts r')
    expect(await ratesOf(statement, [rate(99, 1), payment(1), payment(2)])).toEqual({
      rates: 'null,null',
      log: [entry('warning', 'AS OF PROCTIME()', 'payments')],
    })
  })

  it('a hint if a key arrives after a row that has found no match', async () => {
    expect(await ratesOf(converted('rates r'), [payment(1), rate(99, 1)])).toEqual({
      rates: 'null',
      log: [entry('warning', 'ROWTIME 1 has no match', 'rates')],
    })
  })
})

describe('in a plain JOIN that was created at 1000, a row that precedes its key', () => {
  const statement = converted('rates r')

  it('gets the first version, in whatever order the table is', async () => {
    const versions = [rate(70, 3), rate(50, 1), rate(80, null), rate(60, 2), rate(5000, 4)]
    const inputs = [...versions, ...[1, 49, 65, 90].map(payment)]
    expect(await ratesOf(statement, inputs)).toEqual({ rates: '1,1,2,null', log: [] })
  })

  it('has no match if the first version is a tombstone', async () => {
    expect((await ratesOf(statement, [rate(50, null), rate(60, 2), payment(1)])).rates).toBe('null')
  })

  it('has no match from 1000 on, even if the query lags behind the table', async () => {
    const inputs = [rate(2000, 1), payment(999), payment(1000)]
    expect((await ratesOf(statement, inputs)).rates).toBe('1,null')
  })

  it('is late if the first version has expired', async () => {
    const inputs = [rate(10, 1), rate(20, 2), payment(900), payment(5)]
    expect(await ratesOf(converted('rates r HISTORY RETENTION 100 MILLISECONDS'), inputs)).toEqual({
      rates: '2',
      log: [expect.objectContaining({ stage: 'late' })],
    })
  })

  it.each(['ksqldb', 'stored'])('has no match in a %s query', async (kind) => {
    const engine = await TestEngine.of(sources)
    if (kind === 'ksqldb') engine.setSemantics('ksqldb')
    else engine.storedAs = { stateVersion: 5, createdAt: undefined }
    expect(await engine.run(statement, [rate(50, 1), payment(1)])).toEqual(['EUR {TS:1,RATE:null}'])
  })

  it('keeps that time after the query has been replaced', async () => {
    const engine = await TestEngine.of(`${sources} ${statement};`)
    engine.runtime.now = () => 9000
    const replacement = statement.replace('CREATE', 'CREATE OR REPLACE')
    const rows = await engine.run(replacement, [rate(2000, 1), payment(1500)])
    expect(rows).toEqual(['EUR {TS:1500,RATE:null}'])
  })
})

it('a query that joins a backlog warns of a table whose writer has skipped versions', async () => {
  const engine = await TestEngine.of(`${sources} CREATE TABLE cached AS SELECT * FROM rates;`)
  Object.assign(engine.runtime.properties, { 'ksql.streams.auto.offset.reset': 'earliest' })
  const plan = await engine.execute(converted('cached r'))
  expect(plan?.warnings).toEqual([expect.stringContaining('CACHED may lack')])
})

it('a push query warns of a table whose writer skips versions', async () => {
  const { catalog, runtime } = await TestEngine.of(`${sources}
    CREATE TABLE cached AS SELECT * FROM rates;
    CREATE TABLE complete WITH (ORDERED = TRUE) AS SELECT * FROM rates;`)
  const counts = ['cached', 'complete', 'cached FOR SYSTEM_TIME AS OF s.p'].map((table) => {
    const text = `SELECT * FROM payments s JOIN ${table} r ON s.currency = r.currency EMIT CHANGES`
    const { query } = parseStatement(text) as StatementOf<'select'>
    const { root } = compilePushQuery(query, catalog, runtime, () => {})
    return skippedVersionWarnings(root, catalog).length
  })
  expect(counts).toEqual([1, 0, 0])
})

it('a PROCTIME() column is read from the clock, and is not written', async () => {
  const engine = await TestEngine.of(`${sources}
    CREATE STREAM more (currency STRING KEY, ts BIGINT) WITH (KAFKA_TOPIC = 'more');
    INSERT INTO payments SELECT currency, ts, ts AS booked FROM more;`)
  const rows = await engine.run('CREATE STREAM copy AS SELECT * FROM payments', [payment(1)])
  expect(rows).toEqual(['EUR {TS:1,BOOKED:null,P:1000}'])
  const insert = (text: string) =>
    insertedRecords(parseStatement(`INSERT INTO ${text}`) as never, engine.catalog, engine.runtime)
  expect(`${(await insert("payments VALUES ('EUR', 1, 2)"))[0]?.value}`).toBe('{"TS":1,"BOOKED":2}')
  await expect(insert("payments (p) VALUES ('2024')")).rejects.toThrow('the proctime column P')
})

it.each([
  [converted('rates FOR SYSTEM_TIME AS OF s.booked r'), 'requires the event time of the stream'],
  [converted('rates FOR SYSTEM_TIME AS OF r.ROWTIME r'), 'requires the event time of the stream'],
  [converted('rates FOR SYSTEM_TIME AS OF s.p r HISTORY RETENTION 1 DAY'), 'does not apply'],
  [converted('payments FOR SYSTEM_TIME AS OF s.ts r'), 'a join of a stream with a table'],
  [converted('rates r', 'payments FOR SYSTEM_TIME AS OF PROCTIME()'), 'a table after JOIN'],
  ["CREATE STREAM s (a INT, b AS a + 1) WITH (KAFKA_TOPIC = 's')", 'must be PROCTIME()'],
  [
    "CREATE STREAM s (a INT, p AS PROCTIME()) WITH (KAFKA_TOPIC = 's', TIMESTAMP = 'p')",
    'must be in the record',
  ],
])('rejects %s', async (statement, message) => {
  const engine = await TestEngine.of(sources)
  await expect(engine.execute(statement)).rejects.toThrow(message)
})
