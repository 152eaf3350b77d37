import { beforeEach, describe, expect, it } from 'vitest'
import { type Input, TestEngine } from '../testing/test-engine.ts'

let engine: TestEngine

beforeEach(async () => {
  engine = await TestEngine.of(`
    CREATE STREAM bids (id INT KEY, item STRING, price INT) WITH (KAFKA_TOPIC = 'bids');
    CREATE STREAM plain (name STRING, cost DECIMAL(5, 1)) WITH (KAFKA_TOPIC = 'plain');
    CREATE STREAM keyed (cost BIGINT, name STRING KEY) WITH (KAFKA_TOPIC = 'keyed');
    CREATE SINK TABLE totals (cost BIGINT PRIMARY KEY, name STRING PRIMARY KEY, n BIGINT)
      WITH (KAFKA_TOPIC = 'totals');
    CREATE TABLE other (name STRING PRIMARY KEY, n BIGINT) WITH (KAFKA_TOPIC = 'other');`)
})

const bids: Input[] = [1, 2].map((id) => ['bids', id, { item: 'a', price: 5 }])
const totals = 'INSERT INTO totals SELECT price, item, COUNT(*) FROM bids GROUP BY item, price'

describe('INSERT INTO', () => {
  it.each([
    ['plain SELECT item, price * 0.5 FROM bids', 'null {NAME:a,COST:2.5}'],
    ['keyed SELECT price, item FROM bids', 'a {COST:5}'],
    ['keyed SELECT item AS name, price AS cost FROM bids PARTITION BY item', 'a {COST:5}'],
  ])('gives the rows the columns and the key of the target: %s', async (text, row) => {
    expect(await engine.run(`INSERT INTO ${text}`, bids)).toEqual([row, row])
  })

  it('updates and deletes the rows of a sink table', async () => {
    expect(await engine.run(`${totals} HAVING COUNT(*) < 2`, bids)).toEqual([
      '{COST:5,NAME:a} {N:1}',
      '{COST:5,NAME:a} null',
    ])
  })

  it.each([
    ['SCHEMA_MISMATCH', 'INSERT INTO plain SELECT item AS cost, 1.0 FROM bids'],
    ['SCHEMA_MISMATCH', 'INSERT INTO plain SELECT item, price * 0.25 FROM bids'],
    ['SCHEMA_MISMATCH', 'INSERT INTO plain SELECT item FROM bids'],
    ['WRONG_SOURCE_KIND', 'INSERT INTO totals SELECT price, item, id FROM bids'],
    ['WRONG_SOURCE_KIND', 'INSERT INTO other SELECT item, COUNT(*) FROM bids GROUP BY item'],
    ['INVALID_KEY', 'INSERT INTO totals SELECT MAX(id), item, COUNT(*) FROM bids GROUP BY item'],
    ['IN_USE', `${totals}; ${totals} HAVING COUNT(*) > 1`],
  ])('fails with %s: %s', async (code, script) => {
    expect((await engine.rejection(script)).code).toBe(code)
  })
})
