import { SchemaRegistryError } from '@naru/serdes'
import * as fc from 'fast-check'
import { beforeEach, describe, expect, it } from 'vitest'
import { type Input, TestEngine } from '../testing/test-engine.ts'
import {
  deadLetterTopicKey,
  type FailurePolicy,
  failurePolicyKey,
  isOutage,
} from './failure-policy.ts'

const schema = `
  CREATE STREAM sales (shop STRING KEY, n INT, price DECIMAL(4, 2)) WITH (KAFKA_TOPIC = 'sales');
  CREATE TABLE items (id INT PRIMARY KEY, shop STRING, n INT) WITH (KAFKA_TOPIC = 'items');`

let engine: TestEngine

beforeEach(async () => {
  engine = await TestEngine.of(schema)
})

const sale = (value: object): Input => ['sales', 'a', value]

it('a record of a table without a key fails', async () => {
  engine.setFailurePolicy('skip')
  const statement = 'CREATE TABLE out AS SELECT * FROM items'
  const keyless: Input = ['items', null, { n: 1 }]
  expect(await engine.run(statement, [keyless])).toEqual([])
  expect(engine.log).toMatchObject([
    { stage: 'process', message: expect.stringContaining('no key'), position: { offset: 0n } },
  ])
})

it('NULL join keys are no failure, and cause one hint', async () => {
  const statement = `CREATE STREAM out AS
    SELECT i.id, s.price FROM sales s JOIN items i ON s.n = i.id`
  expect(await engine.run(statement, [sale({}), sale({})])).toEqual([])
  expect(engine.log).toMatchObject([{ stage: 'hint', position: { topic: 'sales', offset: 0n } }])
})

describe('an overflow under the policy skip', () => {
  beforeEach(() => engine.setFailurePolicy('skip'))

  it.each([
    'n + 1',
    '-n - 2',
    'n * n',
    '(-n - 1) / -1',
    '-(-n - 1)',
    'ABS(-n - 1)',
    '9223372036854775807 + n',
    '9223372036854775807 * n',
    'ABS(-9223372036854775807 - n / n)',
    'CAST(n + 4294967296 AS INT)',
    'CAST(n * 10.0 AS INT)',
    'CAST(n * 1e10 AS BIGINT)',
    'CAST(SQRT(-n) AS INT)',
    'ROUND(n * 1e10)',
  ])('of %s is NULL, and logged with its offset', async (expression) => {
    const statement = `CREATE STREAM out AS SELECT shop, ${expression} AS x FROM sales`
    expect(await engine.run(statement, [sale({ n: 2 ** 31 - 1 })])).toEqual(['a {X:null}'])
    expect(engine.log).toMatchObject([{ position: { topic: 'sales', offset: 0n } }])
  })

  it('of a sum fails only its result, until it is in range again', async () => {
    engine.setSemantics('ksqldb')
    const statement = `CREATE TABLE out AS
      SELECT shop, COUNT(*) AS n, SUM(price) AS total FROM sales GROUP BY shop`
    const inputs = [60, 60, -30].map((price) => sale({ price }))
    expect(await engine.run(statement, inputs)).toEqual([
      'a {N:1,TOTAL:60.00}',
      'a {N:2,TOTAL:null}',
      'a {N:3,TOTAL:90.00}',
    ])
    expect(engine.log).toMatchObject([
      { message: expect.stringContaining('120 is out of range'), position: { offset: 1n } },
    ])
  })

  it('never corrupts the aggregate of a table', async () => {
    const update = fc.tuple(fc.nat(3), fc.constantFrom(null, 1, 2 ** 31 - 1, -(2 ** 31)))
    const property = fc.property(fc.array(update), async (updates) => {
      const all = [[9, 0] as const, ...updates]
      const fresh = await TestEngine.of(schema)
      fresh.setFailurePolicy('skip')
      const output = await fresh.run(
        'CREATE TABLE out AS SELECT shop, COUNT(*) AS n, CAST(SUM(n) AS INT) AS total FROM items GROUP BY shop',
        all.map(([id, n]) => ['items', id, n === null ? null : { shop: 'a', n }]),
      )
      const rows = [...new Map(all).values()].filter((n) => n !== null)
      const sum = rows.reduce((a, b) => a + b, 0)
      expect(output.at(-1)).toBe(`a {N:${rows.length},TOTAL:${(sum | 0) === sum ? sum : null}}`)
    })
    await fc.assert(property, { numRuns: 25 })
  })
})

describe('the failure policy', () => {
  const statement = 'CREATE STREAM out AS SELECT shop, ABS(10 / n) AS x FROM sales'
  const setPolicy = (policy: string) =>
    Object.assign(engine.runtime.properties, {
      [failurePolicyKey]: policy,
      [deadLetterTopicKey]: 'dead',
    })

  it.each([
    ['deserialize', { n: 'many' }],
    ['process', { n: 0 }],
  ])('ends the query by default if it cannot %s a record', async (stage, value) => {
    await expect(engine.run(statement, [sale({ n: 1 }), sale(value)])).rejects.toThrow(
      `Failed to ${stage} sales-0 at offset 1`,
    )
  })

  it('is skip by default with the semantics of ksqlDB', async () => {
    engine.setSemantics('ksqldb')
    expect(await engine.run(statement, [sale({ n: 'many' }), sale({ n: 0 })])).toEqual([
      'a {X:null}',
    ])
  })

  it('stays as it is in a replacement that names none', async () => {
    const replace = async (policy: FailurePolicy | '') => {
      engine.setFailurePolicy(policy)
      await engine.execute(statement.replace('CREATE', 'CREATE OR REPLACE'))
      return engine.catalog.queries.get('CSAS_OUT_0')?.properties[failurePolicyKey]
    }
    const policies = await Array.fromAsync(['', 'skip', '', 'stop'] as const, replace)
    expect(policies).toEqual(['stop', 'skip', 'skip', 'stop'])
  })

  it('dead-letter requires its topic, and the permission to write it', async () => {
    setPolicy('dead-letter')
    engine.topics.set('dead', undefined)
    expect((await engine.rejection(statement)).code).toBe('UNKNOWN_TOPIC')
    engine.topics.clear()
    expect((await engine.execute(statement))?.writes).toEqual(['OUT', 'dead'])
  })

  it('dead-letter omits a record whose expression fails', async () => {
    setPolicy('dead-letter')
    expect(await engine.run(statement, [sale({ n: 0 }), sale({ n: 5 })])).toEqual(['a {X:2}'])
    expect(engine.log).toMatchObject([
      {
        stage: 'process',
        message: expect.stringMatching(/0: Failed to compute \(10 \/ N\): Division by zero$/),
      },
    ])
  })
})

it.each([
  [40403, false],
  [404, true],
  [40401, true],
])('the error %i of the registry is an outage: %s', (errorCode, expected) => {
  expect(isOutage(new SchemaRegistryError('Not found', { status: 404, errorCode }))).toBe(expected)
})

it('a tombstone deletes its row without moving event time', async () => {
  await engine.execute(`CREATE TABLE timed (id INT PRIMARY KEY, ts BIGINT)
    WITH (KAFKA_TOPIC = 'timed', TIMESTAMP = 'ts')`)
  const { driver } = await engine.start('CREATE TABLE out AS SELECT * FROM timed', [
    ['timed', 1, { ts: 5 }, 9000],
    ['timed', 1, null, 9000],
  ])
  using _ = driver
  expect(await driver.output('OUT').read()).toMatchObject([
    { timestamp: 5 },
    { value: null, timestamp: 5 },
  ])
})

describe('CREATE OR REPLACE', () => {
  const copy = 'SELECT id, n FROM items'
  const totals = 'SELECT shop, SUM(n) AS total FROM items'

  it.each([
    [copy, `${copy} WHERE n > 0`],
    [`${copy} WHERE n > 0`, copy],
    [copy, 'SELECT id, n + 1 AS n FROM items'],
    [copy, 'SELECT id, n, shop FROM items'],
    [`${totals} GROUP BY shop`, `${totals} WHERE n > 0 GROUP BY shop`],
    [`${totals} GROUP BY shop`, `${totals} GROUP BY shop HAVING SUM(n) > 0`],
  ])('cannot turn %s into %s', async (before, after) => {
    await engine.execute(`CREATE TABLE out AS ${before}`)
    expect(await engine.rejection(`CREATE OR REPLACE TABLE out AS ${after}`)).toMatchObject({
      code: 'INCOMPATIBLE_UPGRADE',
      message: expect.stringContaining('would stay as they are'),
    })
  })

  it('can append a column that the source has gained', async () => {
    const select = 'SELECT * FROM items WHERE n > 0'
    const plan = await engine.execute(`CREATE TABLE out AS ${select};
      ALTER TABLE items ADD COLUMN color STRING; CREATE OR REPLACE TABLE out AS ${select};`)
    expect(plan?.queryId).toBe('CTAS_OUT_0')
  })
})

it.each([
  ['a lookahead', '[a-z](?=b)'],
  ['too many repetitions', 'a{1000}'.repeat(40)],
])('a literal pattern with %s is rejected', async (_, pattern) => {
  const select = `SELECT shop, REGEXP_EXTRACT('${pattern}', shop) FROM sales`
  expect(await engine.rejection(`CREATE STREAM out AS ${select}`)).toMatchObject({
    code: 'INVALID_ARGUMENT',
  })
})
