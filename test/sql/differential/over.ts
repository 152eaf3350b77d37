/** Generates `SELECT DISTINCT`, `LAG` and aggregates with `OVER`. */
import { differently, type Expression, sql } from './expressions.ts'
import {
  asValue,
  canStallSorting,
  type Generation,
  intervalOf,
  originOf,
  type Relation,
  selectList,
  untimed,
} from './relations.ts'

/** Which of equal rows of a stream comes first is unknown, so the result has no time. */
export function distinct(generation: Generation, input: Relation): Relation | undefined {
  const { isTable } = input
  const { text, columns } = generation.operandOf(input)
  const keys = generation
    .some(3, () => generation.over(columns).key())
    .filter((key) => key !== undefined)
  if (keys.length === 0) return undefined
  generation.uses(`SELECT DISTINCT of a ${isTable ? 'table' : 'stream'}`)
  if (canStallSorting(input)) generation.needs.push('closing')
  const unique = [...new Map(keys.map((key) => [key.naru, key])).values()]
  const { list, shape } = selectList([], unique, isTable ? undefined : untimed)
  const query = sql`SELECT DISTINCT ${list} FROM ${text}${generation.filter(columns)}`
  return { text: query, ...shape, ...originOf(input), isTable }
}

/** Rows with equal times have no order, so they get only frames that treat them alike. */
export function analyze(generation: Generation, input: Relation): Relation | undefined {
  const { random } = generation
  const { text, columns, times } = generation.operandOf(input)
  const time = times?.attribute
  if (time === undefined || time.isShifted || !generation.workload.hasWatermarks) return undefined
  const expressions = generation.over(columns)
  const key = random.chance(0.8) ? expressions.key() : undefined
  const order = sql`${key ? sql`PARTITION BY ${key} ` : ''}ORDER BY ${time}`
  const rangeMs = random.pick([1000, 10_000])
  const frames = [
    sql``,
    sql`RANGE BETWEEN ${differently(intervalOf(rangeMs), sql`${rangeMs}`)} PRECEDING AND CURRENT ROW`,
    ...(input.hasUniqueTimes ? [2, 'UNBOUNDED'] : []).map(
      (start) => sql`ROWS BETWEEN ${start} PRECEDING AND CURRENT ROW`,
    ),
  ]
  const frame = random.pick(frames)
  const isNamed = random.chance(0.4)
  if (isNamed) generation.uses('named window')
  const window = isNamed ? sql`WIN` : order
  const calls = generation.some(2, (): Expression => {
    if (input.hasUniqueTimes && random.chance(0.4)) {
      generation.uses('LAG')
      const value = expressions.any()
      return {
        ...value,
        ...sql`LAG(${value}${random.pick(['', ', 2'])}) OVER ${isNamed ? window : sql`(${window})`}`,
      }
    }
    generation.uses(`OVER with ${/^\w+/.exec(frame.naru) ?? 'the default frame'}`)
    const call = generation.noted(expressions.standardAggregate())
    return { ...call, ...sql`${call} OVER (${window} ${frame})` }
  })
  generation.needs.push('deadline', 'closing')
  const values = generation.some(2, () => asValue(expressions.any()))
  const { list, shape } = selectList(
    key && random.chance(0.5) ? [key] : [],
    [...values, ...calls],
    { record: time, attribute: time },
  )
  const definition = isNamed ? sql` WINDOW WIN AS (${order})` : ''
  const query = sql`SELECT ${list} FROM ${text}${generation.filter(columns)}${definition}`
  const { hasUniqueTimes } = input
  return { text: query, ...shape, ...originOf(input), hasUniqueTimes, isTable: false }
}
