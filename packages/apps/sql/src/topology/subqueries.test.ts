// What test/sql/standard-sql.test.ts cannot see in a final result: updates, state and rejections.
import { TopologyTestDriver } from '@naru/streams'
import { beforeEach, describe, expect, it } from 'vitest'
import { compilePushQuery } from '../engine/compile-query.ts'
import { compileRowQuery } from '../engine/row-query.ts'
import type { StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { sourceRelationsOf } from '../parser/queries.ts'
import { feed, type Input, TestEngine } from '../testing/test-engine.ts'
import type { Row } from '../types/value.ts'

let engine: TestEngine

beforeEach(async () => {
  engine = await TestEngine.of(`
    CREATE STREAM bids (id INT KEY, item STRING, price INT) WITH (KAFKA_TOPIC = 'bids');
    CREATE TABLE offers (id INT PRIMARY KEY, item STRING, price INT) WITH (KAFKA_TOPIC = 'offers');
    CREATE TABLE rates (id DOUBLE PRIMARY KEY, big BIGINT) WITH (KAFKA_TOPIC = 'rates');
    CREATE TABLE ids (id BIGINT PRIMARY KEY, v INT) WITH (KAFKA_TOPIC = 'ids');`)
})

const bid = (id: number, item: string | null, price: number): Input => ['bids', id, { item, price }]
const offer = (id: number, price?: number): Input => [
  'offers',
  id,
  price === undefined ? null : { item: 'a', price },
]
const queryOf = (text: string) => (parseStatement(text) as StatementOf<'select'>).query
const top = (source: string, over: string, limit: string) =>
  `SELECT * FROM (SELECT item, id, ROW_NUMBER() OVER (${over}) n FROM ${source}) WHERE n ${limit}`
const dearest = 'PARTITION BY item ORDER BY price DESC'

describe('ROW_NUMBER', () => {
  it('emits only the numbers whose row changes', async () => {
    const inputs = [offer(1, 5), offer(2, 7), offer(3, 1), offer(1, 6), offer(2), offer(1)]
    expect(
      await engine.run(`CREATE TABLE out AS ${top('offers', dearest, '<= 2')}`, inputs),
    ).toEqual(
      [[1, 1], [1, 2], [2, 1], [1, 1], [2, 3], [1, 3], [2]].map(
        ([n, id]) => `{ITEM:a,N:${n}} ${id ? `{ID:${id}}` : null}`,
      ),
    )
  })

  it('stores only the first rows of a stream, one per entry', async () => {
    const inputs = Array.from({ length: 50 }, (_, id) => bid(id, 'a', (id * 7) % 50))
    const query = `CREATE TABLE out AS ${top('bids', dearest, '<= 3')}`
    using driver = (await engine.start(query, inputs)).driver
    expect(await Array.fromAsync(driver.store('top-1-rows').range())).toHaveLength(3)
  })

  it.each([
    ['DESC', 'a {ID:9,N:1}'],
    ['ASC', 'a {ID:0,N:1}'],
  ])('orders records with equal timestamps by offset: %s', async (direction, last) => {
    const query = top('bids', `PARTITION BY item ORDER BY ROWTIME ${direction}`, '= 1')
    const inputs = Array.from({ length: 10 }, (_, id) => bid(id, 'a', 1))
    expect((await engine.run(`CREATE TABLE out AS ${query}`, inputs)).at(-1)).toBe(last)
  })

  it('keeps the row of a NULL partition', async () => {
    const query = `CREATE TABLE out AS ${top('bids', dearest, '= 1')}`
    expect(await engine.run(query, [bid(1, null, 1)])).toEqual(['null {ID:1,N:1}'])
  })

  it('has lookups ask every partition, since a row stays with its partition', async () => {
    const { driver, materialization } = await engine.start(
      `CREATE TABLE out AS ${top('bids', dearest, '<= 2')}`,
      [bid(1, 'a', 1)],
    )
    using _ = driver
    expect(materialization).toMatchObject({ store: 'result', isRoutable: false })
    expect(await driver.store('result').get(['a', 1n] as never)).toMatchObject([1])
  })
})

describe('STATE_TTL', () => {
  const create = "CREATE TABLE out WITH (STATE_TTL = '10 MILLISECONDS') AS"
  const at = (time: number, item: string, id = 1): Input => ['bids', id, { item, price: id }, time]

  it('deletes an idle group, and starts it again', async () => {
    const query = `${create} SELECT item, COUNT(*) n FROM bids GROUP BY item`
    const inputs = [
      at(0, 'a'),
      at(9, 'a'),
      at(2018, 'b'),
      at(2019, 'b'),
      at(2020, 'a'),
      at(11, 'a'),
    ]
    const updates = 'a {N:1}, a {N:2}, b {N:1}, a null, b {N:2}, a {N:1}, a {N:2}'
    expect((await engine.run(query, inputs)).join(', ')).toBe(updates)
  })

  it('keeps a group for a row that is within the lag of its source', async () => {
    const query = `${create} SELECT item, COUNT(*) n FROM bids GROUP BY item`
    const output = await engine.run(query, [at(0, 'a'), at(2009, 'b'), at(9, 'a')])
    expect(output).toEqual(['a {N:1}', 'b {N:1}', 'a {N:2}'])
  })

  it('deletes all rows of an idle partition', async () => {
    const inputs = [at(0, 'a', 2), at(1, 'a', 1), at(11, 'a', 0)]
    const output = await engine.run(`${create} ${top('bids', dearest, '<= 2')}`, inputs)
    expect(output.slice(2)).toEqual([
      '{ITEM:a,N:1} null',
      '{ITEM:a,N:2} null',
      '{ITEM:a,N:1} {ID:0}',
    ])
  })

  it.each([
    'SELECT item, COUNT(*) n FROM bids GROUP BY item',
    top('bids', dearest, '= 1'),
    `SELECT item, MAX(n) n FROM
       (SELECT item, COUNT(*) n FROM bids WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY item) GROUP BY item`,
  ])('leaves no state of expired keys, even if the input pauses: %s', async (query) => {
    const inputs = Array.from({ length: 50 }, (_, index) => at(0, `item${index}`))
    const { driver, topology } = await engine.start(`${create} ${query}`, [
      ...inputs,
      at(2010, 'z'),
    ])
    using _ = driver
    await driver.advanceWallClockTime(5000)
    const stores = topology.plan('q').subtopologies.flatMap((each) => each.stores)
    for (const { name } of stores.filter(({ kind }) => kind === 'keyValue')) {
      const entries = await Array.fromAsync(driver.store(name).range())
      expect(entries.length, name).toBeLessThanOrEqual(name.endsWith('-times') ? 2 : 1)
    }
  })

  it.each([
    'SELECT item, MAX(price) n FROM offers GROUP BY item',
    'SELECT item, COUNT(*) n FROM bids WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY item',
  ])('is rejected if nothing would expire: %s', async (query) => {
    expect((await engine.rejection(`${create} ${query}`)).message).toContain('STATE_TTL requires')
  })
})

it('MAX over a table deletes an emptied group, and leaves no state', async () => {
  const query = 'CREATE TABLE out AS SELECT item, MAX(price) m FROM offers GROUP BY item'
  const { driver } = await engine.start(query, [offer(1, 5), offer(2, 7), offer(2), offer(1)])
  using _ = driver
  const output = await driver.output('OUT').read()
  expect(output.map(({ value }) => value)).toEqual([{ M: 5 }, { M: 7 }, { M: 5 }, null])
  for (const part of ['membership', 'rows', 'groups', 'sorted1'])
    expect(await Array.fromAsync(driver.store(`aggregate-${part}`).range())).toEqual([])
})

it('a push query yields the tombstones of a top-N', async () => {
  const rows: [Row, boolean][] = []
  const query = queryOf(`${top('offers', dearest, '<= 2')} EMIT CHANGES`)
  const { topology } = compilePushQuery(query, engine.catalog, engine.runtime, (...row) => {
    rows.push(row)
  })
  using driver = new TopologyTestDriver(topology)
  await feed(driver, [offer(1, 5), offer(1)])
  expect(rows).toEqual([
    [['a', 1, 1n], false],
    [['a', null, 1n], true],
  ])
})

it('a pull query reads through subqueries, and looks up only by the innermost condition', () => {
  const compile = (text: string) => compileRowQuery(queryOf(text), engine.catalog, engine.runtime)
  const query = compile('WITH p AS (SELECT price id FROM offers) SELECT id + 1 FROM p WHERE id = 5')
  expect(query.where).toBeUndefined()
  expect(query.apply([0n, null, null, null, null, 1, 'a', 5])).toEqual([[6]])
  expect(() => compile('SELECT id FROM bids UNION ALL SELECT id FROM bids')).toThrow('UNION ALL')
})

it('the sources of a statement include those of its subqueries, but no WITH names', () => {
  const query = queryOf(
    'WITH a AS (SELECT * FROM a) SELECT * FROM a JOIN (SELECT * FROM b) ON x = y',
  )
  expect(sourceRelationsOf(query).map(({ name }) => name)).toEqual(['A', 'B'])
})

it('the new keywords remain usable as names', async () => {
  const names = 'asc desc first last nulls order over row_number union interval extract date'
  for (const name of `${names} current_date`.split(' ')) {
    await engine.execute(`CREATE STREAM ${name} (${name} INT) WITH (KAFKA_TOPIC = '${name}')`)
    const select = `SELECT ${name}, ABS(${name}.${name} - 1) ${name}2 FROM ${name} ${name}`
    const inputs: Input[] = [[name, null, { [name]: 3 }]]
    const [output] = await engine.run(`CREATE STREAM out_${name} AS ${select}`, inputs)
    expect(output).toBe(`null {${name}:3,${name}2:2}`.toUpperCase().replace('NULL ', 'null '))
  }
})

it("a statement of ksqlDB's language keeps the names of its stores and topics", async () => {
  const { topology, driver } = await engine.start(
    `CREATE TABLE out AS SELECT o.item, COUNT(*) FROM bids b JOIN offers o ON b.price = o.id
       GROUP BY o.item`,
    [],
  )
  driver.close()
  const { subtopologies, repartitionTopics } = topology.plan('q')
  expect([...repartitionTopics.keys()]).toEqual([
    'q-join-1-left-repartition',
    'q-table-OFFERS-repartition',
    'q-aggregate-repartition',
  ])
  const stores = subtopologies.flatMap((each) => each.stores.map(({ name }) => name))
  expect(stores).toEqual(['table-OFFERS-latest', 'table-OFFERS', 'join-1-history', 'aggregate'])
})

it('a replacement cannot change a subquery', async () => {
  const create = (price: number) =>
    `CREATE OR REPLACE TABLE out AS SELECT item, COUNT(*) n
       FROM (SELECT * FROM bids WHERE price > ${price}) GROUP BY item`
  await engine.execute(create(1))
  await engine.execute(create(1))
  expect((await engine.rejection(create(2))).code).toBe('INCOMPATIBLE_UPGRADE')
})

const chain = (length: number, next: (previous: string) => string, first = 'SELECT * FROM bids') =>
  `WITH q0 AS (${first}), ${Array.from({ length }, (_, i) => `q${i + 1} AS (${next(`q${i}`)})`)}
   SELECT * FROM q${length}`
const doubled = (name: string) => `SELECT * FROM ${name} UNION ALL SELECT * FROM ${name}`

it.each([
  ['100 sources', chain(60, doubled)],
  ['100 sources', chain(20_000, (name) => `SELECT * FROM ${name}`)],
  ['100000 nodes', chain(4, doubled, `SELECT * FROM bids WHERE id IN (${Array(9000).fill(1)})`)],
  ['100 deep', `${'SELECT * FROM ('.repeat(5000)}SELECT * FROM bids${')'.repeat(5000)}`],
])('a statement expands to at most %s', (limit, query) => {
  expect(() => parseStatement(query)).toThrow(limit)
})

const counts = '(SELECT id, COUNT(*) n FROM bids GROUP BY id)'
const hourly =
  "(SELECT id, COUNT(*) n FROM bids WINDOW TUMBLING (SIZE INTERVAL '1' HOUR) GROUP BY id)"

it.each([
  ['UNION requires ALL', 'SELECT * FROM bids UNION SELECT * FROM bids'],
  ['a stream with a table', 'SELECT * FROM bids UNION ALL SELECT * FROM offers'],
  ['must have 3 columns', 'SELECT * FROM bids UNION ALL SELECT id FROM bids'],
  ['is INTEGER, got ITEM', 'SELECT price FROM bids UNION ALL SELECT item FROM bids'],
  ['Cannot infer the type', 'SELECT * FROM (SELECT id, NULL x FROM bids)'],
  ['ROWTIME is reserved', 'SELECT * FROM (SELECT id, ROWTIME FROM bids)'],
  ['A subquery cannot have LIMIT', 'SELECT * FROM (SELECT * FROM bids LIMIT 1)'],
  [
    'Duplicate WITH query',
    'WITH a AS (SELECT * FROM bids), a AS (SELECT * FROM a) SELECT * FROM a',
  ],
  ['have no order', 'SELECT * FROM bids ORDER BY price'],
  ['OVER requires ORDER BY', 'SELECT id, SUM(price) OVER (PARTITION BY id) FROM bids'],
  ['must be in a subquery', 'SELECT id, ROW_NUMBER() OVER (ORDER BY price) n FROM bids'],
  ['must be in a subquery', top('bids', dearest, '<= 2 OR id = 1')],
  ['between 1 and 1000', top('bids', dearest, '<= 1001')],
  ['requires a column', top('bids', 'ORDER BY 1', '= 1')],
  ['more than once', 'SELECT * FROM offers JOIN offers ON id = id'],
  ['requires an equality', 'SELECT * FROM bids b JOIN offers o ON b.id = o.id OR b.id = 1'],
  ['whole primary key', 'SELECT * FROM bids b JOIN ids i ON b.id = i.v'],
  ['computed from it', `SELECT * FROM bids b JOIN ${counts} c ON b.id = c.id`],
  ['windowed subquery', `SELECT * FROM ${hourly} a JOIN ${hourly} b ON a.id = b.id`],
  [
    'only compare keys',
    'SELECT * FROM bids a FULL JOIN bids b WITHIN 1 HOUR GRACE PERIOD 1 HOUR ON a.id = b.id AND a.price > 1',
  ],
  ['can only be added', "SELECT id, INTERVAL '1' DAY FROM bids"],
  ['integers with units', "SELECT id, ROWTIME + INTERVAL '1' FROM bids"],
  ['applies to a TIMESTAMP', "SELECT id, price + INTERVAL '1' DAY FROM bids"],
  ['a literal among', "SELECT id, DATE_TRUNC('constructor', ROWTIME) FROM bids"],
  ['is not a', "SELECT id, DATE '2024-13-01' FROM bids"],
])('is rejected with "%s": %s', async (reason, query) => {
  expect((await engine.rejection(`CREATE STREAM out AS ${query}`)).message).toContain(reason)
})

it('INSERT INTO does not round a number', async () => {
  const query = 'INSERT INTO bids SELECT id, item, ROWTIME * 0.5 price FROM bids WHERE id < 0'
  expect((await engine.rejection(query)).code).toBe('SCHEMA_MISMATCH')
})
