import { DatabaseSync } from 'node:sqlite'
import type { Clock } from '@naru/connect-api'
import { expect, it } from 'vitest'
import { primitiveTypes } from '../capture/column-types.ts'
import { PassedRows } from './passed-rows.ts'
import type { PollingConfig } from './polling-config.ts'
import { RowOrder } from './row-order.ts'

const config = { mode: 'incrementing', 'incrementing.column.name': 'id' }
const order = new RowOrder(config as unknown as PollingConfig, 't', [
  { name: 'id', expression: 'id', type: primitiveTypes.int32, optional: false, kind: 'integer' },
])

/** A source that has read 250,000 rows, three of each even id. A full count takes three steps. */
function setUp() {
  const db = new DatabaseSync(':memory:', { returnArrays: true })
  db.exec(`CREATE TABLE t (id int); CREATE INDEX ids ON t (id);
    WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 249999)
    INSERT INTO t SELECT i / 3 * 2 FROM n`)
  const query = async (sql: string) =>
    (db.prepare(sql).all() as unknown as number[][]).map((row) => row.map(String))
  let [nowMs, last] = [0, 166_666]
  const clock = { monotonic: () => nowMs } as Clock
  const open = () => new PassedRows({ query }, { name: 't', from: 't' }, clock)
  const key = () => ({ incrementing: String(last) })
  let passed = open()
  passed.restore(order, {}, {})
  passed.add(250_000)
  return {
    db,
    restart(offset = passed.offsetAt(order, key())) {
      passed = open()
      passed.restore(order, key(), offset)
    },
    pause: () => (nowMs += 600_000),
    /** Returns the errors of `count` checks, each after a poll of one new row. */
    async check(count: number) {
      const errors: string[] = []
      while (count-- > 0) {
        last += 2
        db.exec(`INSERT INTO t VALUES (${last})`)
        passed.add(1)
        const error = await passed.check(order, key())
        if (error !== undefined) errors.push(error.message)
      }
      return errors
    },
    [Symbol.dispose]: () => db.close(),
  }
}

const oneRow = [expect.stringMatching(/^t has 1 more rows .* behind the offset/)]

it.each([1, 80_001, 120_001, 166_001])(
  'reports the late id %i once, also during a full count',
  async (id) => {
    using source = setUp()
    expect(await source.check(1)).toEqual([])
    source.db.exec(`INSERT INTO t VALUES (${id})`)
    const errors = await source.check(3)
    for (const next of [source.restart, source.pause]) {
      next()
      errors.push(...(await source.check(3)))
    }
    expect(errors).toEqual(oneRow)
  },
)

it('reports no delete, and then finds a late row again', async () => {
  using source = setUp()
  await source.check(1)
  source.db.exec('DELETE FROM t WHERE id < 1000')
  expect(await source.check(2)).toEqual([])
  source.db.exec('INSERT INTO t VALUES (1)')
  expect(await source.check(3)).toEqual([])
  source.pause()
  expect(await source.check(3)).toEqual(oneRow)
})

it('accepts the rows that precede an offset without counts, but no later one', async () => {
  using source = setUp()
  source.db.exec('INSERT INTO t VALUES (1)')
  source.restart({})
  expect(await source.check(3)).toEqual([])
  source.restart()
  source.db.exec('INSERT INTO t VALUES (3)')
  expect(await source.check(3)).toEqual(oneRow)
})
