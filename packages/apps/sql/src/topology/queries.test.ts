import { TopologyTestDriver } from '@naru/streams'
import { beforeEach, describe, expect, it } from 'vitest'
import { compilePushQuery } from '../engine/compile-query.ts'
import type { Key } from '../formats/row-serde.ts'
import type { StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { feed, type Input, TestEngine } from '../testing/test-engine.ts'
import type { Row } from '../types/value.ts'

let engine: TestEngine

beforeEach(async () => {
  engine = await TestEngine.of(`
    CREATE STREAM orders (id INT KEY, customer STRING, amount INT, tags ARRAY<STRING>) WITH (KAFKA_TOPIC = 'orders');
    CREATE STREAM payments (id INT KEY, paid INT) WITH (KAFKA_TOPIC = 'payments');
    CREATE TABLE customers (name STRING PRIMARY KEY, city STRING) WITH (KAFKA_TOPIC = 'customers');
    CREATE TABLE cities (id STRING PRIMARY KEY, country STRING) WITH (KAFKA_TOPIC = 'cities');`)
})

const order = (id: number, customer: string | null, amount: number, time = 0): Input => [
  'orders',
  id,
  { customer, amount },
  time,
]
const payment = (id: number, paid: number, time: number): Input => ['payments', id, { paid }, time]
const customer = (name: string, city: string | null): Input => ['customers', name, city && { city }]
const stream = (select: string, ...inputs: Input[]) =>
  engine.run(`CREATE STREAM out AS ${select}`, inputs)
const table = (select: string, ...inputs: Input[]) =>
  engine.run(`CREATE TABLE out AS ${select}`, inputs)

describe('a stream query', () => {
  it('filters, projects and changes the key', async () => {
    const select =
      'SELECT customer, id, amount * 2, ROWOFFSET AS o FROM orders WHERE amount > 1 PARTITION BY customer'
    expect(await stream(select, order(1, 'ada', 1), order(2, 'bob', 5), order(3, null, 2))).toEqual(
      ['bob {ID:2,KSQL_COL_0:10,O:1}', 'null {ID:3,KSQL_COL_0:4,O:2}'],
    )
  })

  it('zips table functions', async () => {
    const select = 'SELECT id, UCASE(EXPLODE(tags)) AS tag, EXPLODE(ARRAY[7]) AS n FROM orders'
    expect(await stream(select, ['orders', 1, { tags: ['a', 'b'] }])).toEqual([
      '1 {TAG:A,N:7}',
      '1 {TAG:B,N:null}',
    ])
  })

  it('logs bad records and failing expressions with their offsets, and continues', async () => {
    engine.setFailurePolicy('skip')
    const inputs: Input[] = [
      ['orders', 1, { amount: 'many' }],
      order(2, 'ada', 0),
      order(3, 'ada', 5),
    ]
    expect(await stream('SELECT id, 10 / amount AS n FROM orders', ...inputs)).toEqual([
      '2 {N:null}',
      '3 {N:2}',
    ])
    expect(engine.log).toMatchObject([
      { stage: 'deserialize', position: { topic: 'orders', partition: 0, offset: 0n } },
      {
        stage: 'evaluate',
        position: { topic: 'orders', offset: 1n },
        message: 'Failed to compute (10 / AMOUNT): Division by zero',
      },
    ])
  })

  it('takes the event time from a column', async () => {
    engine.setFailurePolicy('skip')
    await engine.execute(`CREATE STREAM dated (day STRING)
      WITH (KAFKA_TOPIC = 'dated', TIMESTAMP = 'day', TIMESTAMP_FORMAT = 'yyyy-MM-dd X')`)
    const inputs: Input[] = [
      ['dated', null, { day: '1970-01-02 Z' }],
      ['dated', null, {}],
    ]
    expect(await stream('SELECT ROWTIME AS t FROM dated', ...inputs)).toEqual(['null {T:86400000}'])
    expect(engine.log).toHaveLength(1)
  })
})

describe('an aggregation', () => {
  it('groups NULL keys, and retracts a group that no longer satisfies HAVING', async () => {
    const select =
      'SELECT customer, SUM(amount) AS total FROM orders GROUP BY customer HAVING COUNT(*) < 3'
    const inputs = [
      order(1, 'ada', 1),
      order(2, null, 9),
      order(3, 'ada', 2),
      order(4, 'ada', 4),
      order(5, 'ada', 8),
    ]
    expect(await table(select, ...inputs)).toEqual([
      'ada {TOTAL:1}',
      'null {TOTAL:9}',
      'ada {TOTAL:3}',
      'ada null',
    ])
  })

  it('moves the row of a table between groups', async () => {
    const select = 'SELECT city, COUNT(*) AS n FROM customers GROUP BY city'
    const inputs = [customer('ada', 'Oslo'), customer('ada', 'Rome'), customer('ada', null)]
    expect(await table(select, ...inputs)).toEqual([
      'Oslo {N:1}',
      'Oslo null',
      'Rome {N:1}',
      'Rome null',
    ])
  })

  const inputs = [order(1, 'ada', 1, 2), order(2, 'ada', 2, 12), order(3, 'ada', 4, 7)]
  it.each([
    ['TUMBLING (SIZE 10 MILLISECONDS)', '', ['@0 1', '@10 2', '@0 5']],
    ['TUMBLING (SIZE 10 MILLISECONDS, GRACE PERIOD 0 SECONDS)', '', ['@0 1', '@10 2']],
    ['TUMBLING (SIZE 10 MILLISECONDS, GRACE PERIOD 0 SECONDS)', 'EMIT FINAL', ['@0 1']],
    [
      'HOPPING (SIZE 10 MILLISECONDS, ADVANCE BY 5 MILLISECONDS)',
      '',
      ['@0 1', '@5 2', '@10 2', '@0 5', '@5 6'],
    ],
    ['SESSION (5 MILLISECONDS)', '', ['@2 1', '@12 2', '@2 null', '@12 null', '@2 7']],
  ])('uses the window %s %s', async (window, emit, expected) => {
    const select = `SELECT customer, SUM(amount) AS s FROM orders WINDOW ${window} GROUP BY customer ${emit}`
    expect(
      (await table(select, ...inputs)).map((line) => line.replace(/ada|\{S:|\}/g, '')),
    ).toEqual(expected)
  })

  it('is read from its own store, through HAVING and the projection', async () => {
    const statement =
      'CREATE TABLE out AS SELECT id, SUM(amount) * 10 AS n FROM orders GROUP BY id HAVING SUM(amount) > 1'
    const { driver, materialization } = await engine.start(statement, [
      order(1, 'a', 1),
      order(2, 'a', 2),
    ])
    const rowOf = async (key: Key) =>
      materialization!.rowOf(
        key,
        (await driver.store<Key, Row>(materialization!.store).get(key))!,
        5,
      )
    expect(await rowOf([1])).toBeNull()
    expect(await rowOf([2])).toEqual([5n, null, null, null, null, 2, 20n])
  })
})

describe('a join', () => {
  const inputs = [
    order(1, 'ada', 1, 0),
    payment(1, 5, 3),
    order(2, 'bob', 2, 4),
    payment(3, 6, 5),
    payment(4, 7, 100),
  ]
  it.each([
    ['JOIN', '', ['1 {AMOUNT:1,PAID:5}']],
    ['LEFT JOIN', '', ['1 {AMOUNT:1,PAID:null}', '1 {AMOUNT:1,PAID:5}', '2 {AMOUNT:2,PAID:null}']],
    ['LEFT JOIN', 'GRACE PERIOD 0 SECONDS', ['1 {AMOUNT:1,PAID:5}', '2 {AMOUNT:2,PAID:null}']],
    ['RIGHT JOIN', 'GRACE PERIOD 0 SECONDS', ['1 {AMOUNT:1,PAID:5}', '3 {AMOUNT:null,PAID:6}']],
  ])("of streams, with ksqlDB's semantics: %s %s", async (join, grace, expected) => {
    engine.setSemantics('ksqldb')
    const select = `SELECT o.id, amount, paid FROM orders o ${join} payments p
      WITHIN (0 SECONDS, 10 MILLISECONDS) ${grace} ON p.id = o.id`
    expect(await stream(select, ...inputs)).toEqual(expected)
  })

  it('of a stream with tables repartitions for each', async () => {
    const select = `SELECT city, amount, country FROM orders JOIN customers ON customer = name
      LEFT JOIN cities ON city = cities.id`
    const rows: Input[] = [
      customer('ada', 'Oslo'),
      customer('bob', 'Rome'),
      ['cities', 'Oslo', { country: 'NO' }],
    ]
    expect(
      await stream(select, ...rows, order(1, 'ada', 1), order(2, 'bob', 2), order(3, 'eve', 3)),
    ).toEqual(['Oslo {AMOUNT:1,COUNTRY:NO}', 'Rome {AMOUNT:2,COUNTRY:null}'])
  })

  it('on a foreign key follows changes of both tables', async () => {
    const select = 'SELECT name, country FROM customers JOIN cities ON city = id'
    const rows: Input[] = [
      ['cities', 'Oslo', { country: 'NO' }],
      customer('ada', 'Oslo'),
      ['cities', 'Oslo', null],
    ]
    expect(await table(select, ...rows)).toEqual(['ada {COUNTRY:NO}', 'ada null'])
  })

  it('that is full has the key ROWKEY, and a flag', async () => {
    const select = 'SELECT ROWKEY, name, country FROM customers FULL JOIN cities ON name = id'
    expect(await table(select, ['cities', 'Oslo', { country: 'NO' }])).toEqual([
      '{ROWKEY:Oslo,ROWKEY_1:0} {NAME:null,COUNTRY:NO}',
    ])
  })

  it('with a filter on one side gives the same rows as filtering afterwards', async () => {
    const select = `SELECT customer, amount FROM orders LEFT JOIN customers ON customer = name
      WHERE amount > 1 AND city IS NULL`
    const rows = [
      customer('ada', 'Oslo'),
      order(1, 'ada', 2),
      order(2, 'bob', 1),
      order(3, 'bob', 3),
    ]
    expect(await stream(select, ...rows)).toEqual(['bob {AMOUNT:3}'])
  })
})

describe('a push query', () => {
  it('delivers rows, and the keys of tombstones', async () => {
    const { query } = parseStatement(
      "SELECT city, name FROM customers WHERE city = 'Oslo' EMIT CHANGES",
    ) as StatementOf<'select'>
    const rows: unknown[] = []
    const { topology } = compilePushQuery(query, engine.catalog, engine.runtime, (...row) =>
      rows.push(row),
    )
    using driver = new TopologyTestDriver(topology)
    await feed(driver, [customer('bob', 'Rome'), customer('ada', 'Oslo'), customer('ada', 'Rome')])
    expect(rows).toEqual([
      [['Oslo', 'ada'], false],
      [[null, 'ada'], true],
    ])
  })
})
