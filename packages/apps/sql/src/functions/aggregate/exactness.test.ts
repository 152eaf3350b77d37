import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { formatColumns } from '../../catalog/source.ts'
import { compilePersistentQuery, replan } from '../../engine/compile-query.ts'
import { allSteps } from '../../plan/steps.ts'
import { type Input, TestEngine } from '../../testing/test-engine.ts'
import { foldOf } from '../../topology/aggregate.ts'
import { evaluationContext } from '../../topology/runtime.ts'
import { Decimal } from '../../types/value.ts'
import { builtInFunctions } from '../built-in.ts'
import { mean, nearest, type PartialSums, plus } from './partial-sums.ts'

const engineOf = (type: string) =>
  TestEngine.of(`
    CREATE STREAM s (k STRING KEY, v ${type}) WITH (KAFKA_TOPIC = 's');
    CREATE TABLE t (id INT PRIMARY KEY, k STRING, v ${type}) WITH (KAFKA_TOPIC = 't');`)

/** The type and the last value of an aggregate. */
async function resultOf(call: string, type: string, values: readonly unknown[], from = 's') {
  const engine = await engineOf(type)
  const inputs = values.map((v, id): Input => [from, from === 's' ? 'a' : id, { k: 'a', v }])
  const rows = await engine.run(
    `CREATE TABLE r AS SELECT k, ${call} AS x FROM ${from} GROUP BY k`,
    inputs,
  )
  const columns = formatColumns(engine.catalog.sources.get('R')!.columns.slice(1))
  return `${columns.slice(2)} ${/X:(.*)}$/.exec(rows.at(-1)!)![1]}`
}

const maxBigint = '9223372036854775807'
const series = (length: number) => Array.from({ length }, (_, index) => index)

describe.each(['s', 't'])('over %s', (from) => {
  it.each([
    ['SUM(v)', 'INT', Array(7).fill(5e8), 'BIGINT 3500000000'],
    ['SUM(v)', 'BIGINT', [maxBigint, maxBigint], 'DECIMAL(38, 0) 18446744073709551614'],
    ['SUM(v)', 'DECIMAL(4, 2)', Array(7).fill(40), 'DECIMAL(38, 2) 280.00'],
    ['SUM(v)', 'DECIMAL(30, 0)', ['9e29', '9e29'], `DECIMAL(40, 0) 18${'0'.repeat(29)}`],
    ['SUM(DISTINCT v) FILTER (WHERE v > 0)', 'INT', [2e9, 2e9, 1e9, -1], 'BIGINT 3000000000'],
    ['SUM_LIST(v)', 'ARRAY<INT>', [[2e9, 2e9], null, [1]], 'BIGINT 4000000001'],
    ['SUM(v)', 'DOUBLE', [1e20, 1, -1e20], 'DOUBLE 1.0'],
    ['AVG(v)', 'BIGINT', [maxBigint, 3, `-${maxBigint}`], 'DOUBLE 1.0'],
    ['AVG(v)', 'DECIMAL(4, 2)', [0.1, 0.2], 'DOUBLE 0.15'],
    ['AVG(v)', 'DOUBLE', [0.1, 0.1, 0.1], 'DOUBLE 0.1'],
    ['STDDEV(v)', 'DOUBLE', Array(20).fill(0.1), 'DOUBLE 0.0'],
    ['VAR_POP(v)', 'DOUBLE', Array(20).fill(1.7e308), 'DOUBLE 0.0'],
    ['CORRELATION(v, -v)', 'BIGINT', [1.7e12, 1.7e12 + 1, 1.7e12 + 2], 'DOUBLE -1.0'],
    ['COUNT_DISTINCT(v)', 'INT', [...series(5000), 1, null], 'BIGINT 5000'],
    ['COUNT_DISTINCT(v) FILTER (WHERE v > 1)', 'INT', [1, 2, 2, 3], 'BIGINT 2'],
    ['COUNT_DISTINCT(v)', 'MAP<STRING, INT>', [{ a: 1, b: 2 }, { b: 2, a: 1 }, {}], 'BIGINT 2'],
    ['ARRAY_LENGTH(COLLECT_LIST(v))', 'INT', series(1001), 'INTEGER 1001'],
    ['ARRAY_LENGTH(MAP_KEYS(HISTOGRAM(v)))', 'STRING', series(1001), 'INTEGER 1001'],
    ["REPEAT('x', SUM(v))", 'BIGINT', [1, 2], 'STRING xxx'],
    ['UNIX_TIMESTAMP(FROM_UNIXTIME(SUM(v)))', 'BIGINT', [1, 2], 'BIGINT 3'],
    ['ARRAY[7, 8, 9][SUM(v)]', 'BIGINT', [1, 2], 'INTEGER 9'],
  ])('%s of %s is exact', { timeout: 60_000 }, async (call, type, values, expected) => {
    expect(await resultOf(call, type, values, from)).toBe(expected)
  })
})

it.each([
  ['COLLECT_LIST(v)', (size: number) => series(size).map(String)],
  ['COLLECT_SET(v)', (size: number) => series(size).map(String)],
  ['HISTOGRAM(v)', (size: number) => new Map(series(size).map((it) => [`${it}`, 1n]))],
])('%s holds 100,000 values, and fails with one more', async (call, stateOf) => {
  const engine = await engineOf('STRING')
  await engine.execute(`CREATE TABLE r AS SELECT k, ${call} FROM s GROUP BY k`)
  const [query] = engine.catalog.queries.values()
  const step = allSteps(replan(query!, builtInFunctions)).find((it) => it.kind === 'aggregate')!
  const fold = foldOf(step, evaluationContext(engine.runtime))
  const full = fold.add(['a'], ['99999'], [stateOf(99_999)])
  expect(fold.rowOf(full, ['a'])).toEqual(['a', stateOf(100_000)])
  expect(() => fold.rowOf(fold.add(['a'], ['x'], full), ['a'])).toThrow('more than 100000 values')
})

it('a sum is inserted into a column of the type of its argument while it fits', async () => {
  const engine = await engineOf('BIGINT')
  await engine.execute(
    "CREATE SINK TABLE r (k STRING PRIMARY KEY, x BIGINT, y STRUCT<z INT>) WITH (KAFKA_TOPIC = 'r')",
  )
  const insert = 'INSERT INTO r SELECT k, SUM(v), STRUCT(z := SUM(1)) FROM s GROUP BY k'
  const input: Input = ['s', 'a', { v: maxBigint }]
  expect(await engine.run(insert, [input])).toEqual([`a {X:${maxBigint},Y:{Z:1}}`])
  await engine.execute('TERMINATE ALL')
  await expect(engine.run(insert, [input, input])).rejects.toThrow()
  expect(engine.log.at(-1)?.message).toContain('out of range for BIGINT')
})

it('a query of state version 5 keeps the type of its sum', async () => {
  const engine = await engineOf('INT')
  await engine.execute('CREATE TABLE r AS SELECT k, SUM(v) AS x FROM s GROUP BY k')
  const [query] = engine.catalog.queries.values()
  const stored = { ...query!, stateVersion: 5, decisions: undefined }
  expect(compilePersistentQuery(stored, engine.runtime).root.types).toEqual([{ kind: 'INTEGER' }])
})

it('partial sums yield the nearest double, however they are merged', async () => {
  const Exact = Decimal.clone({ precision: 4000 })
  const exact = (value: number) => new Exact(2).pow(-120).times(`${BigInt(value * 2 ** 120)}`)
  // Few distinct bits make ties frequent.
  const doubles = fc
    .tuple(
      fc.oneof(fc.integer({ min: -3, max: 3 }), fc.maxSafeInteger()),
      fc.integer({ min: -120, max: 60 }),
    )
    .map(([mantissa, exponent]) => mantissa * 2 ** exponent)
  const sumOf = (values: number[]) => values.reduce<PartialSums>(plus, 0)
  await fc.assert(
    fc.property(fc.array(doubles), fc.array(doubles), (first, second) => {
      const expected = Number(Exact.sum(0, ...[...first, ...second].map(exact)))
      expect(nearest(plus(sumOf(first), sumOf(second))) + 0).toBe(expected + 0)
    }),
    { numRuns: 300 },
  )
  await fc.assert(
    fc.property(doubles, fc.integer({ min: 1, max: 100 }), (value, count) => {
      expect(mean(sumOf(Array(count).fill(value)), count)).toBe(value + 0)
    }),
  )
  expect(nearest(sumOf([1, 2 ** -53, 2 ** -110]))).toBe(1 + 2 ** -52)
  expect(nearest(sumOf([0.1, 0.2, Infinity, 1]))).toBe(Infinity)
})
