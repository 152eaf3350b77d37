/** Generates joins. Each generator returns undefined if its sides have no columns to compare. */
import { startTime } from './data.ts'
import { differently, type Expression, joined, type Sql, sql } from './expressions.ts'
import {
  asValue,
  canStallSorting,
  durationOf,
  type Generation,
  isNamed,
  type Operand,
  originOf,
  type Relation,
  selectList,
  type Times,
  untimed,
} from './relations.ts'

type JoinType = 'INNER' | 'LEFT' | 'RIGHT' | 'FULL'
type Pair = readonly [left: Expression, right: Expression]

export const joinTypes: readonly JoinType[] = ['INNER', 'INNER', 'LEFT', 'RIGHT', 'FULL']

const latestOf = (a: Sql, b: Sql) => sql`GREATEST(${a}, ${b})`

/** A join with ksqlDB's `WITHIN`. */
export function joinStreams(
  generation: Generation,
  a: Relation,
  b: Relation,
): Relation | undefined {
  const { random } = generation
  const [left, right] = [generation.operandOf(a), generation.operandOf(b)]
  const pairs = anyPairs(generation, left, right.columns)
  if (pairs === undefined) return undefined
  const type = random.pick(joinTypes)
  if (type === 'INNER') generation.uses('inner join WITHIN', 'deadline', 'partial matches')
  else generation.uses('outer join WITHIN', 'deadline', 'closing')
  const withinMs = random.pick([500, 2000])
  const [x, y] = [left.times!.record, right.times!.record]
  const on = differently(
    sql`WITHIN ${withinMs} MILLISECONDS ${generation.gracePeriod() ?? ''} ON ${conditionOf(pairs)}`,
    sql`ON ${conditionOf(pairs)} AND ABS(${x} - ${y}) <= ${withinMs}`,
  )
  const from = sql`${left.text} ${type} JOIN ${right.text} ${on}`
  const times = { record: latestOf(x, y), attribute: presentTime(type, left, right) }
  return {
    ...select(generation, { from, sides: [left, right], key: keyOf(type, pairs), times }),
    ...originOf(a, b),
    isTable: false,
  }
}

export function joinInterval(
  generation: Generation,
  a: Relation,
  b: Relation,
): Relation | undefined {
  const { random } = generation
  const [left, right] = [generation.operandOf(a), generation.operandOf(b)]
  const [x, y] = [left.times!.attribute, right.times!.attribute]
  const pairs = anyPairs(generation, left, right.columns)
  if (!pairs || !x || !y || x.type !== y.type) return undefined
  const type = random.pick(joinTypes)
  if (type === 'INNER') generation.uses('inner interval join', 'deadline', 'partial matches')
  else generation.uses('outer interval join', 'deadline', 'closing')
  const shifted = (millis: number) =>
    millis === 0 ? x : sql`${x} ${millis < 0 ? '-' : '+'} ${durationOf(Math.abs(millis), x)}`
  const fromMs = random.pick([-4000, -1000, 0, 500])
  const [from, to] = [shifted(fromMs), shifted(fromMs + random.pick([1000, 2000, 5000]))]
  const bounds = random.pick([
    sql`${y} BETWEEN ${from} AND ${to}`,
    sql`${y} > ${from} AND ${to} >= ${y}`,
    sql`${from} <= ${y} AND ${y} < ${to}`,
  ])
  const condition = sql`${conditionOf(pairs)} AND ${bounds}`
  const times = { record: latestOf(x, y), attribute: presentTime(type, left, right) }
  const clauses = standardJoin(generation, type, [left, right], condition)
  return {
    ...select(generation, { ...clauses, key: [], times }),
    ...originOf(a, b),
    isTable: false,
  }
}

/** The result has no key or time among its columns. An inner join of streams yields a stream. */
export function joinUnbounded(
  generation: Generation,
  a: Relation,
  b: Relation,
): Relation | undefined {
  const [left, right] = [generation.operandOf(a), generation.operandOf(b)]
  // A join on the key of a named table is a lookup.
  const candidates = right.columns.slice(b.isTable && isNamed(b) ? right.key.length : 0)
  const pairs = anyPairs(generation, left, candidates)
  if (pairs === undefined) return undefined
  const type = generation.random.pick(joinTypes)
  const streams = [a, b].filter(({ isTable }) => !isTable).length
  const sides = ['tables', 'a stream and a table', 'streams'][streams]
  generation.uses(`unbounded ${type === 'INNER' ? 'inner' : 'outer'} join of ${sides}`)
  const clauses = standardJoin(generation, type, [left, right], conditionOf(pairs))
  const isTable = streams < 2 || type !== 'INNER'
  const origin = originOf(a, b)
  const expiry = streams > 0 && { needsTtl: true, hasExpiringJoin: true }
  const times = isTable ? undefined : untimed
  return { ...select(generation, { ...clauses, key: [], times }), ...origin, ...expiry, isTable }
}

/** Joins each row with the table as it was at the row's time, or with its current row. */
export function joinStreamWithTable(
  generation: Generation,
  a: Relation,
  b: Relation,
): Relation | undefined {
  const { random, workload } = generation
  const [left, right] = [generation.operandOf(a), generation.operandOf(b)]
  const pairs = pairsFor(generation, left, right.key)
  if (pairs === undefined) return undefined
  const { record, attribute } = left.times!
  const syntax = random.pick(['', '', 'AS OF', 'AS OF', 'PROCTIME'] as const)
  if (syntax === '' && !isNamed(b)) return undefined
  const time = syntax !== 'AS OF' ? record : attribute?.isShifted ? undefined : attribute
  // The oracle has the versions of a source. Of other tables, it knows only the final rows.
  const hasVersions = b.source !== undefined && b.source.timeType === undefined
  const isVersioned = syntax !== 'PROCTIME' && hasVersions
  const isLoaded =
    syntax === 'PROCTIME'
      ? b.isSnapshot || (workload.phases === 1 && b.source !== undefined)
      : b.isSnapshot && !a.hasSnapshot
  if (time === undefined || !(isVersioned || isLoaded)) return undefined
  const table = b.source ? (b.isSnapshot ? 'a snapshot' : 'a changing table') : 'a derived table'
  if (syntax === 'PROCTIME') generation.uses(`join with ${table} AS OF PROCTIME()`)
  else generation.uses(`join with ${table} ${syntax}`.trim(), 'deadline')
  if (syntax !== 'PROCTIME' && !isVersioned) generation.needs.push('recent rows')
  if (isVersioned && !b.isSnapshot) generation.needs.push('versions')
  // Rows expire from such a table, so a lookup waits for the watermarks of its streams.
  if (syntax !== 'PROCTIME' && b.hasExpiringJoin) generation.needs.push('closing')
  // A lookup also waits for the rows that are being sorted on their way to the table.
  if (syntax !== 'PROCTIME' && canStallSorting({ ...b, isTable: false }))
    generation.needs.push('closing')
  const type = random.pick<JoinType>(['INNER', 'LEFT'])
  const start = sql`${left.text} ${type} JOIN`
  const on = sql`AS ${right.alias} ON ${conditionOf(pairs)}`
  const asOf = syntax && sql`FOR SYSTEM_TIME AS OF ${syntax === 'AS OF' ? time : 'PROCTIME()'}`
  // A plain JOIN gives a row from before the query's creation the first version of its key. Which
  // versions exist by then depends on timing, unless the table is loaded at the start.
  if (syntax === '' && !b.isSnapshot && workload.phases > 1) generation.needs.push('recent rows')
  const isFirst = sql`V.TS = (SELECT MIN(TS) FROM EVENTS WHERE SOURCE = '${b.text}' AND ID = V.ID)`
  const versions = sql`(SELECT *, ${isFirst} AS IS_FIRST FROM ${b.text}_VERSIONS V)`
  const { createdAt = startTime } = workload
  const usesFirst =
    syntax === '' ? sql`${right.alias}.IS_FIRST AND ${time} < ${createdAt}` : 'FALSE'
  const isValid = sql`(${time} >= ${right.alias}.TS OR ${usesFirst}) AND ${time} < ${right.alias}.UNTIL`
  const from = differently(
    sql`${start} ${right.reference} ${asOf} ${on}`,
    isVersioned
      ? sql`${start} ${versions} ${on} AND ${isValid}`
      : sql`${start} ${right.reference} ${on}`,
  )
  const times = { record: time, attribute }
  return {
    ...select(generation, { from, sides: [left, right], key: keyOf(type, pairs), times }),
    ...originOf(a),
    needsTtl: originOf(a, b).needsTtl,
    hasExpiringJoin: originOf(a, b).hasExpiringJoin,
    hasUniqueTimes: a.hasUniqueTimes,
    isTable: false,
  }
}

export function joinTables(generation: Generation, a: Relation, b: Relation): Relation | undefined {
  const { random } = generation
  const [left, right] = [generation.operandOf(a), generation.operandOf(b)]
  const hasSameKey =
    `${left.key.map(({ kind }) => kind)}` === `${right.key.map(({ kind }) => kind)}`
  const isOnKeys = hasSameKey && random.chance(0.5)
  const pairs = isOnKeys
    ? right.key.map((column, index): Pair => [left.key[index]!, column])
    : pairsFor(generation, { ...left, columns: left.columns.slice(left.key.length) }, right.key)
  if (pairs === undefined) return undefined
  generation.uses(isOnKeys ? 'join of tables' : 'foreign-key join')
  const type = random.pick<JoinType>(isOnKeys ? joinTypes : ['INNER', 'LEFT'])
  const marked = sql`(SELECT *, TRUE AS PRESENT FROM ${right.text}) AS ${right.alias}`
  const other = type === 'FULL' ? differently(right.text, marked) : right.text
  const from = sql`${left.text} ${type} JOIN ${other} ON ${conditionOf(pairs)}`
  const key = isOnKeys
    ? keyOf(type, pairs).concat(type === 'FULL' ? keyFlagOf(right) : [])
    : left.key
  const selected = select(generation, { from, sides: [left, right], key })
  return { ...selected, ...originOf(a, b), isTable: true }
}

/** The last key column of a full join of tables. Like ROWKEY, DuckDB has to compute it. */
function keyFlagOf({ key, alias }: Operand): Expression {
  const hasNull = joined(
    key.map((column) => sql`${column} IS NULL`),
    ' OR ',
  )
  const batch = sql`CAST(${alias}.PRESENT IS NOT NULL AND (${hasNull}) AS INT)`
  return { ...differently(sql`ROWKEY_${key.length}`, batch), kind: 'integer' }
}

/** Writes a join with ON or with a comma, and may add a condition that is no equality. */
export function standardJoin(
  generation: Generation,
  type: JoinType,
  sides: readonly [Operand, Operand],
  required: Sql,
) {
  const { random } = generation
  const [left, right] = sides
  const residual = generation.over([...left.columns, ...right.columns]).condition()
  const condition = random.chance(0.3) ? sql`${required} AND ${residual}` : required
  if (type !== 'INNER' || random.chance(0.6))
    return { sides, from: sql`${left.text} ${type} JOIN ${right.text} ON ${condition}` }
  generation.uses('join with a comma')
  return { sides, from: sql`${left.text}, ${right.text}`, where: sql` WHERE ${condition}` }
}

/** The time attribute of a side that every row of the result has. */
function presentTime(type: JoinType, left: Operand, right: Operand) {
  const { attribute } = (type === 'RIGHT' ? right : left).times!
  return type === 'FULL' ? undefined : attribute && { ...attribute, isShifted: true }
}

/** Pairs one or two of `columns` with columns of `left`. */
export function anyPairs(generation: Generation, left: Operand, columns: readonly Expression[]) {
  const candidates = columns.filter(({ kind }) => kind === 'integer' || kind === 'string')
  if (candidates.length === 0) return undefined
  const chosen = generation.some(2, () => generation.random.pick(candidates))
  return pairsFor(generation, left, [...new Set(chosen)])
}

/** Finds a different column of `left` for each of `columns`. */
function pairsFor(
  generation: Generation,
  left: Operand,
  columns: readonly Expression[],
): Pair[] | undefined {
  const pairs: Pair[] = []
  for (const column of columns) {
    const free = left.columns.filter(
      (each) => each.kind === column.kind && pairs.every(([used]) => used !== each),
    )
    if (free.length === 0) return undefined
    pairs.push([generation.random.pick(free), column])
  }
  if (pairs.length > 1) generation.uses('join on several columns')
  return pairs
}

export const conditionOf = (pairs: readonly Pair[]) =>
  joined(
    pairs.map(([left, right]) => sql`${left} = ${right}`),
    ' AND ',
  )

function keyOf(type: JoinType, pairs: readonly Pair[]): Expression[] {
  return pairs.map(([left, right], index) => {
    if (type !== 'FULL') return type === 'RIGHT' ? right : left
    const name = index === 0 ? 'ROWKEY' : `ROWKEY_${index}`
    return { ...differently(sql`${name}`, sql`COALESCE(${left}, ${right})`), kind: left.kind }
  })
}

interface Selection {
  readonly from: Sql
  /** Default: any filter. */
  readonly where?: Sql
  readonly sides: readonly Operand[]
  readonly key: readonly Expression[]
  readonly times?: Times | undefined
}

export function select(generation: Generation, { from, where, sides, key, times }: Selection) {
  const scope = sides.flatMap(({ columns }) => columns)
  const values = sides.flatMap(({ columns }) =>
    generation.some(2, () => generation.over(columns).any()),
  )
  const { list, shape } = selectList(key, key.length > 0 ? values : values.map(asValue), times)
  return { text: sql`SELECT ${list} FROM ${from}${where ?? generation.filter(scope)}`, ...shape }
}
