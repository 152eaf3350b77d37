import { expect, it } from 'vitest'
import { roundCount, seed } from '../../support/run-length.ts'
import { BatchEngine } from './batch-engine.ts'
import { compare, compareQueries, describeFailure } from './compare.ts'
import { lateForSession, regressions } from './regressions.ts'

const queryCount = roundCount({ short: 60, extended: 10_000 })
/** Keeps each test well within its timeout on a busy machine. */
const queriesPerTest = 1000

for (let first = seed; first < seed + queryCount; first += queriesPerTest) {
  it(`generated queries end with the result of a batch query (seed ${first})`, async () => {
    const count = Math.min(queriesPerTest, seed + queryCount - first)
    const outcomes = await Array.fromAsync(compareQueries(first, count))
    expect(outcomes.filter(({ problem }) => problem).map(describeFailure)).toEqual([])
    expect(outcomes.filter(({ rows }) => rows > 0).length).toBeGreaterThan(count * 0.8)
  })
}

it.each([
  ['the oracle does not require the rows of one UNNEST to be late together', 982, 'UNNEST('],
  ['the oracle keeps all digits in a union with a sum of rounded decimals', 4610, 'SUM(ROUND('],
])('%s', async (_, seed, construct) => {
  const [outcome] = await Array.fromAsync(compareQueries(seed, 1, { isPlain: true }))
  // A change to the generators can give the seed another query.
  expect(outcome!.query.statements.join()).toContain(construct)
  expect(outcome!.problem).toBeUndefined()
})

it('a row that would extend a closed session is reported', async () => {
  using batch = await BatchEngine.open()
  expect(await compare(batch, lateForSession)).toMatchObject({ problem: undefined, reported: 1 })
})

it.each(regressions)('$title', async ({ query, workload }) => {
  using batch = await BatchEngine.open()
  for (const seed of [1, 2]) {
    const { problem, rows } = await compare(batch, { seed, query, workload })
    expect(problem).toBeUndefined()
    expect(rows).toBeGreaterThan(3)
  }
})

it.each([
  ['the clock releases a lookup in the expiring join of another query', 408, 'JOIN LINK1 FOR'],
  ['a filter of keys of another partitioner makes no row late', 100293, 'WINDOW HOPPING'],
  ['the clock releases the rows that are sorted for a STATE_TTL', 5570, ', LINK1 AS'],
  [
    'the result of a query keeps the TIMESTAMP column of its source',
    82,
    'DESCRIPTOR(TS), INTERVAL',
  ],
])('%s', async (_, seed, construct) => {
  const [outcome] = await Array.fromAsync(compareQueries(seed, 1, { isPlain: true }))
  // A change to the generators can give the seed another query.
  expect(outcome!.query.statements.join()).toContain(construct)
  expect(outcome!.problem).toBeUndefined()
})
