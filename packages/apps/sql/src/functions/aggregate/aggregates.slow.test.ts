import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { arrayOf, DOUBLE, INTEGER } from '../../types/sql-type.ts'
import type { Row, SqlValue } from '../../types/value.ts'
import { builtInFunctions } from '../built-in.ts'
import type { AggregateFunction } from '../definition.ts'

/** The first overload that takes integers and `constants`. */
function aggregatorFor(input: 'stream' | 'table', name: string, ...constants: number[]) {
  const definition = builtInFunctions.get(name) as AggregateFunction
  // The exact COUNT_DISTINCT relies on the sets of its operator.
  const { overloads } = name === 'COUNT_DISTINCT' ? definition.former! : definition
  const overload = overloads.find(
    ({ parameters }) => constants.length === 0 || parameters.at(-1) === INTEGER,
  )!
  const create = (input === 'table' && overload.createForTable) || overload.create
  const aggregator = create({
    types: [INTEGER, ...constants.map(() => INTEGER)],
    constants: [undefined, ...constants],
    returnType: constants.length > 0 ? arrayOf(INTEGER) : DOUBLE,
    properties: {},
    now: () => 0,
  })
  const fold = (values: Row) =>
    values.reduce(
      (state, value) => aggregator.add(state, [value, ...constants]),
      aggregator.initial(),
    )
  return { ...aggregator, fold }
}

const aggregatorOf = (name: string, ...constants: number[]) =>
  aggregatorFor('stream', name, ...constants)

function expectSame(actual: SqlValue, expected: SqlValue) {
  if (typeof expected === 'number') expect(actual).toBeCloseTo(expected, 4)
  else expect(actual).toEqual(expected)
}

const values = fc.array(fc.option(fc.integer({ min: -20, max: 20 })))

describe('aggregates', () => {
  it.each<[string, ...number[]]>([
    ['COUNT'],
    ['SUM'],
    ['MIN'],
    ['MAX'],
    ['AVG'],
    ['STDDEV_SAMPLE'],
    ['STDDEV_POP'],
    ['VAR_POP'],
    ['ARRAY_AGG'],
    ['COUNT_DISTINCT'],
    ['ATTR'],
    ['COLLECT_LIST'],
    ['COLLECT_SET'],
    ['HISTOGRAM'],
    ['EARLIEST_BY_OFFSET'],
    ['LATEST_BY_OFFSET', 3],
    ['TOPK', 3],
    ['TOPKDISTINCT', 3],
  ])('%s of two merged sessions equals that of one', async (name, ...constants) => {
    const { fold, merge, result } = aggregatorOf(name, ...constants)
    await fc.assert(
      fc.property(values, values, (first, second) => {
        expectSame(result(merge(fold(first), fold(second))), result(fold([...first, ...second])))
      }),
    )
  })

  it.each(['COUNT', 'SUM', 'AVG', 'STDDEV_SAMP', 'VAR_POP', 'HISTOGRAM', 'ATTR'])(
    '%s reverts a row of a table',
    async (name) => {
      const { fold, undo, result } = aggregatorFor('table', name)
      await fc.assert(
        fc.property(
          values.filter(({ length }) => length > 0),
          (rows) => {
            expectSame(result(undo!(fold(rows), rows.slice(-1))), result(fold(rows.slice(0, -1))))
          },
        ),
      )
    },
  )

  it.each(['COLLECT_LIST', 'ARRAY_AGG'])(
    '%s keeps its order as the oldest row leaves',
    async (name) => {
      const { fold, undo, result } = aggregatorFor('table', name)
      await fc.assert(
        fc.property(fc.array(fc.option(fc.nat(2)), { minLength: 1 }), (rows) => {
          expectSame(result(undo!(fold(rows), rows.slice(0, 1))), result(fold(rows.slice(1))))
        }),
      )
    },
  )

  it.each(['stream', 'table'] as const)('VAR_POP of a %s is exact far from zero', (input) => {
    const { fold, merge, result } = aggregatorFor(input, 'VAR_POP')
    expect(result(merge(fold([1e12 + 1, 1e12 + 3]), fold([1e12 + 5, 1e12 + 7])))).toBe(5)
    expect([[], [null], [7], [Infinity]].map((rows) => result(fold(rows)))).toEqual([
      null,
      null,
      0,
      Number.NaN,
    ])
  })

  it('STDDEV_POP forgets an outlier that is retracted', () => {
    const { fold, undo, result } = aggregatorFor('table', 'STDDEV_POP')
    expect(result(undo!(fold([1e200, 1, 3]), [1e200]))).toBe(1)
  })

  it('STDDEV_SAMPLE keeps its precision far from zero', () => {
    const { fold, result } = aggregatorOf('STDDEV_SAMPLE')
    expect(result(fold([1e9 + 1, 1e9 + 2, 1e9 + 3]))).toBe(1)
  })

  it('the sketch of COUNT_DISTINCT is exact for few values, and estimates many in bounded space', () => {
    const { fold, result } = aggregatorOf('COUNT_DISTINCT')
    const series = (length: number) => Array.from({ length }, (_, index) => index)
    expect(result(fold([...series(3000), ...series(3000)]))).toBe(3000n)
    const state = fold(series(30_000)) as Buffer
    expect(Number(result(state)) / 30_000).toBeCloseTo(1, 1)
    expect(state.length).toBeLessThan(25_000)
  })

  it('LATEST_BY_OFFSET orders merged sessions by arrival', () => {
    const { fold, merge, result } = aggregatorOf('LATEST_BY_OFFSET')
    const laterSession = fold([1])
    expect(result(merge(fold([2]), laterSession))).toBe(2)
  })
})
