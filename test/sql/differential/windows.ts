/** Generates queries over `TUMBLE`, `HOP` and `SESSION` in FROM. */
import { differently, type Expression, type Sql, sql } from './expressions.ts'
import { anyPairs, conditionOf, joinTypes, select, standardJoin } from './joins.ts'
import {
  asValue,
  type Generation,
  intervalOf,
  type Operand,
  originOf,
  type Relation,
  selectList,
  untimed,
} from './relations.ts'

interface Windows {
  readonly type: 'TUMBLE' | 'HOP' | 'SESSION'
  /** The gap of a session. */
  readonly sizeMs: number
  readonly slideMs: number
  readonly offsetMs: number
}

/** Rows that belong to windows. */
interface Windowed extends Operand {
  readonly start: Expression
  readonly end: Expression
}

function anyWindows({ random }: Generation, types: readonly Windows['type'][]): Windows {
  const [type, sizeMs] = [random.pick(types), random.pick([1000, 6000])]
  const slideMs = type === 'HOP' ? sizeMs * random.pick([0.25, 0.4]) : sizeMs
  return { type, sizeMs, slideMs, offsetMs: type === 'SESSION' ? 0 : random.pick([0, 0, 0, 200]) }
}

const unqualified = ({ naru, batch }: Sql): Sql => ({
  naru: naru.replace(/^\w+\./, ''),
  batch: batch.replace(/^\w+\./, ''),
})

/** DuckDB has no such functions, so it computes the windows from their definition. */
function windowed(generation: Generation, input: Relation, windows: Windows) {
  const { random } = generation
  const { type, sizeMs, slideMs, offsetMs } = windows
  const operand = generation.operandOf(input, true)
  const { alias, reference, times } = operand
  if (times?.attribute === undefined) return undefined
  const time = unqualified(times.attribute)
  const keyable = operand.columns.filter(({ kind }) => kind !== 'double')
  const isPartitioned = type === 'SESSION' && keyable.length > 0 && random.chance(0.8)
  const partition = isPartitioned ? [random.pick(keyable)] : []
  const by = isPartitioned ? sql`PARTITION BY ${partition.map(unqualified)}` : sql``
  const durations = [type === 'HOP' ? slideMs : 0, sizeMs, offsetMs].filter(Boolean).map(intervalOf)
  const call = sql`${type}(TABLE ${reference} ${by}, DESCRIPTOR(${time}), ${durations})`

  const latestStart = sql`${time} - (${time} - ${offsetMs}) % ${slideMs}`
  const starts = sql`UNNEST(RANGE(${latestStart}, ${time} - ${sizeMs}, -${slideMs}))`
  const fixed = sql`SELECT *, WS + ${sizeMs} AS WE FROM (SELECT *, ${starts} AS WS FROM ${reference})`
  const order = sql`OVER (${by} ORDER BY ${time})`
  const pauses = sql`SELECT *, ${time} - LAG(${time}) ${order} AS PAUSE FROM ${reference}`
  const numbered = sql`SELECT *, COUNT(*) FILTER (PAUSE > ${sizeMs}) ${order} AS NUMBER FROM (${pauses})`
  const own = sql`OVER (PARTITION BY ${[...partition.map(unqualified), sql`NUMBER`]})`
  const sessions = sql`SELECT *, MIN(${time}) ${own} AS WS, MAX(${time}) ${own} + ${sizeMs} AS WE FROM (${numbered})`

  const bound = (name: string, batch: string): Expression => ({
    naru: `${alias}.${name}`,
    batch: `EPOCH_MS(${alias}.${batch})`,
    kind: 'timestamp',
  })
  const from = differently(
    random.chance(0.5) ? sql`TABLE(${call})` : call,
    sql`(${type === 'SESSION' ? sessions : fixed})`,
  )
  const last = {
    naru: `${alias}.WINDOW_TIME`,
    batch: `${alias}.WE - 1`,
    type: 'TIMESTAMP' as const,
  }
  generation.uses(type)
  // A row can be late for some of its windows.
  if (type === 'HOP') generation.needs.push('deadline', 'recent rows')
  return {
    ...operand,
    text: sql`${from} AS ${alias}`,
    start: bound('WINDOW_START', 'WS'),
    end: bound('WINDOW_END', 'WE'),
    partition,
    resultTimes: { record: last, attribute: last },
  }
}

const allTypes = ['TUMBLE', 'HOP', 'SESSION'] as const

/** Each row, once for each of its windows. */
export function windowRows(generation: Generation, input: Relation): Relation | undefined {
  const windows = anyWindows(generation, allTypes)
  const rows = windowed(generation, input, windows)
  if (rows === undefined) return undefined
  const isSession = windows.type === 'SESSION'
  // A later DISTINCT or join that has one of the bounds is that of a window.
  generation.uses('rows of windows', 'deadline', 'closing')
  const scope = [...rows.columns, rows.start, rows.end]
  const values = [...generation.some(3, () => generation.over(scope).any()), rows.start]
  const { list, shape } = selectList([], values, isSession ? rows.resultTimes : rows.times)
  const text = sql`SELECT ${list} FROM ${rows.text}${generation.filter(scope)}`
  return { text, ...shape, ...originOf(input), isTable: false }
}

/** The last two columns are the bounds of the window. */
export function aggregateWindowFunction(
  generation: Generation,
  input: Relation,
  windows = anyWindows(generation, allTypes),
): Relation | undefined {
  const { random } = generation
  const rows = windowed(generation, input, windows)
  if (rows === undefined) return undefined
  generation.uses('aggregation of windows', 'deadline', 'closing')
  const { start, end, resultTimes, partition } = rows
  const expressions = generation.over(rows.columns)
  const keys = random.chance(0.6) ? partition.slice() : []
  const key = keys.length === 0 && random.chance(0.7) ? expressions.key() : undefined
  // With the bound of other windows among the keys, the result could have the time of either.
  if (key?.kind === 'timestamp') keys.push({ ...key, ...sql`COALESCE(${key}, ${key})` })
  else if (key !== undefined) keys.push(key)
  const calls = generation.some(3, () => generation.noted(expressions.standardAggregate()))
  const { list, shape } = selectList([], [...keys, ...calls, start, end], resultTimes)
  const having = random.chance(0.2) ? ' HAVING COUNT(*) >= 2' : ''
  const groups = [...keys, start, end, resultTimes.attribute]
  const text = sql`SELECT ${list} FROM ${rows.text}${generation.filter(rows.columns)} GROUP BY ${groups}${having}`
  return { text, ...shape, ...originOf(input), isTable: false }
}

/** The rows of `input` in their windows, or the results of those windows. */
function sideOf(generation: Generation, input: Relation, windows: Windows): Windowed | undefined {
  if (generation.random.chance(0.5)) return windowed(generation, input, windows)
  const results = aggregateWindowFunction(generation, input, windows)
  if (results === undefined) return undefined
  const operand = generation.operandOf(results)
  const [start, end] = operand.columns.slice(-2) as [Expression, Expression]
  return { ...operand, start, end }
}

/** The result has no time. */
export function joinWindows(
  generation: Generation,
  a: Relation,
  b: Relation,
): Relation | undefined {
  const windows = anyWindows(generation, ['TUMBLE', 'HOP'])
  const [left, right] = [sideOf(generation, a, windows), sideOf(generation, b, windows)]
  const pairs = left && right && anyPairs(generation, left, right.columns)
  if (!left || !right || !pairs) return undefined
  const type = generation.random.pick(joinTypes)
  generation.uses(`${type === 'INNER' ? 'inner' : 'outer'} join of windows`, 'deadline', 'closing')
  if (type === 'INNER') generation.needs.push('partial matches')
  const condition = conditionOf([
    [left.start, right.start],
    [left.end, right.end],
    ...pairs.slice(0, 1),
  ])
  const clauses = standardJoin(generation, type, [left, right], condition)
  const selected = select(generation, { ...clauses, key: [], times: untimed })
  return { ...selected, ...originOf(a, b), isTable: false }
}

/** Sorts by every selected column, so that rows that tie are equal. The result has no time. */
export function rankWindows(generation: Generation, input: Relation): Relation | undefined {
  const { random } = generation
  const rows = sideOf(generation, input, anyWindows(generation, allTypes))
  if (rows === undefined) return undefined
  generation.uses('top-N of windows', 'deadline', 'closing')
  const values = [...new Set(generation.some(3, () => random.pick(rows.columns)))]
  const order = values.map((value) => sql`${value} ${random.pick(['ASC', 'DESC'])} NULLS LAST`)
  const number: Expression = {
    ...sql`ROW_NUMBER() OVER (PARTITION BY ${rows.start}, ${rows.end} ORDER BY ${order})`,
    kind: 'integer',
  }
  const { list, shape } = selectList([], [number, rows.start, ...values])
  const origin = { ...originOf(input), isTable: false }
  const text = sql`SELECT ${list} FROM ${rows.text}`
  const { columns, text: numbered } = generation.operandOf({ text, ...shape, ...origin })
  const kept = selectList([], columns.map(asValue), untimed)
  const query = sql`SELECT ${kept.list} FROM ${numbered} WHERE ${columns[0]!} <= ${random.pick([1, 2])}`
  return { text: query, ...kept.shape, ...origin }
}
