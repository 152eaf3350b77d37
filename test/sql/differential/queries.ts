/** Generates a query whose final result does not depend on the order of processing. */
import { SeededRandom } from '@naru/fakes'
import type { Column, Source, Workload } from './data.ts'
import { columnsOf, differently, type Expression, joined, sql } from './expressions.ts'
import {
  joinInterval,
  joinStreams,
  joinStreamWithTable,
  joinTables,
  joinUnbounded,
} from './joins.ts'
import { analyze, distinct } from './over.ts'
import {
  asValue,
  canStallSorting,
  Generation,
  hasHeartbeats,
  heartbeatFilterOf,
  isNamed,
  originOf,
  type Relation,
  selectList,
  type Variation,
  variations,
} from './relations.ts'
import { aggregateWindowFunction, joinWindows, rankWindows, windowRows } from './windows.ts'

export interface Query {
  /** The last one writes the result. The others create the streams and tables that it reads. */
  readonly statements: readonly string[]
  /** The same result in DuckDB. */
  readonly batch: string
  readonly columns: readonly Column[]
  /** A source for each time that it is read. */
  readonly reads: readonly Source[]
  /** Whether each row of the result is written once, and never updated. */
  readonly isAppendOnly: boolean
  readonly waitsForWindows: boolean
  /** The column of `batch` with the event time of each row, if the rows have one. */
  readonly timeColumn?: string | undefined
  /** Whether its streams end with heartbeats (due.ts), which the statements remove. */
  readonly hasHeartbeats?: boolean
  /** How many times one row can be found late. */
  readonly deadlines: number
  /** Whether the oracle assumes that no row is older than the snapshots. */
  readonly needsRecentRows: boolean
  readonly hasPartialMatches?: boolean
  /** Whether an `UNNEST` precedes an operator that can find a row late. */
  readonly canHaveLateCopies?: boolean
  readonly joinsChangingTable?: boolean
  readonly features: ReadonlySet<string>
  /** Other statements that must have the same result. */
  readonly variants?: ReadonlyMap<Variation, readonly string[]>
}

export function generateQuery(random: SeededRandom, workload: Workload): Query {
  const seed = random.below(2 ** 30)
  const generate = (variation?: Variation) =>
    queryOf(new Generation(new SeededRandom(seed), workload, variation))
  const query = generate()
  const streams = [...new Set(query.reads)].filter(({ isTable }) => !isTable)
  const statementsOf = (variation: Variation) => [
    ...(hasHeartbeats(variation) ? streams.map((it) => heartbeatFilterOf(it, variation)) : []),
    ...generate(variation).statements,
  ]
  const variants = variations
    .map((variation) => [variation, statementsOf(variation)] as const)
    .filter(([, statements]) => `${statements}` !== `${query.statements}`)
  return { ...query, variants: new Map(variants) }
}

function queryOf(generation: Generation): Query {
  const { random } = generation
  generation.maxChainLength = random.pick([0, 0, 1, 2])
  const depth = random.pick(generation.maxChainLength > 0 ? [1, 1, 2] : [0, 0, 1, 1, 2])
  const root = generation.oneOf(
    () => aggregateWindows(generation, generation.persisted(stream(generation, depth))),
    () => stream(generation, depth + 1),
    () => stream(generation, depth + 1),
    () => table(generation, depth + 1),
    () => table(generation, depth + 1),
    () => {
      const relation = untimed(generation, depth + 1)
      return relation.isTable ? aggregate(generation, relation) : relation
    },
  )
  const { chain, features, reads, needs } = generation
  const windowEnd = features.includes('EMIT FINAL') ? root.columns.at(-1)!.name : undefined
  return {
    statements: [...chain, generation.statementOf('RESULT', root)],
    batch: generation.withDefinitions(root.text).batch,
    columns: root.columns,
    reads,
    isAppendOnly: !root.isTable || features.includes('EMIT FINAL'),
    waitsForWindows:
      needs.includes('closing') || (root.hasExpiringJoin && needs.includes('closing with a TTL')),
    timeColumn: root.isTable ? windowEnd : 'TS',
    deadlines: needs.filter((need) => need === 'deadline').length,
    needsRecentRows: needs.includes('recent rows'),
    hasPartialMatches: needs.includes('partial matches'),
    canHaveLateCopies: needs.some(
      (need, at) => need === 'copies' && needs.includes('deadline', at),
    ),
    joinsChangingTable: needs.includes('versions'),
    features: new Set(features),
  }
}

/** Returns a source at depth 0, and otherwise a query of shallower relations. */
function stream(generation: Generation, depth: number): Relation {
  const { random, workload } = generation
  if (depth === 0)
    return generation.sourceOf(random.pick(workload.sources.filter(({ isTable }) => !isTable)))
  const input = () => generation.persisted(stream(generation, random.below(depth)))
  const withTable = () => joinStreamWithTable(generation, input(), table(generation, 0))
  const withDerivedTable = () => {
    const left = input()
    if (left.hasSnapshot || !workload.sources.some(({ isSnapshot }) => isSnapshot)) return undefined
    const right = generation.oneOf(() => {
      const candidate = table(generation, Math.max(1, depth - 1))
      return candidate.isSnapshot ? candidate : undefined
    })
    return joinStreamWithTable(generation, left, generation.persisted(right))
  }
  return generation.oneOf(
    () => project(generation, input()),
    () => repartition(generation, input()),
    () => unnest(generation, input()),
    () => union(generation, input(), input()),
    () => joinStreams(generation, input(), input()),
    () => joinInterval(generation, input(), input()),
    () => windowRows(generation, input()),
    () => aggregateWindowFunction(generation, input()),
    () => analyze(generation, input()),
    withTable,
    withDerivedTable,
    withDerivedTable,
  )
}

function table(generation: Generation, depth: number): Relation {
  const { random, workload } = generation
  if (depth === 0)
    return generation.sourceOf(random.pick(workload.sources.filter(({ isTable }) => isTable)))
  const input = () => generation.persisted(table(generation, random.below(depth)))
  return generation.oneOf(
    () => project(generation, input()),
    () => aggregate(generation, either(generation, depth)),
    () => aggregate(generation, either(generation, depth)),
    () => aggregate(generation, union(generation, input(), input())),
    () => aggregate(generation, untimed(generation, depth)),
    () => aggregateAll(generation, either(generation, depth)),
    () => rank(generation, either(generation, depth)),
    () => joinTables(generation, input(), input()),
    () => joinTables(generation, input(), input()),
  )
}

/** A stream or a table that is shallower than `depth`. */
function either(generation: Generation, depth: number): Relation {
  const { random } = generation
  return generation.persisted(random.pick([stream, table])(generation, random.below(depth)))
}

/** A table without a key among its columns, or a stream whose times the oracle does not know. */
function untimed(generation: Generation, depth: number): Relation {
  const input = () => generation.persisted(stream(generation, generation.random.below(depth)))
  return generation.oneOf(
    () => joinUnbounded(generation, either(generation, depth), either(generation, depth)),
    () => joinUnbounded(generation, input(), either(generation, depth)),
    () => joinWindows(generation, input(), input()),
    () => distinct(generation, either(generation, depth)),
    () => rankWindows(generation, input()),
  )
}

function project(generation: Generation, input: Relation): Relation {
  const { isTable, hasUniqueTimes } = input
  const { text, times, columns, key } = generation.operandOf(input)
  const values = generation.some(4, () => generation.over(columns).any())
  const { list, shape } = selectList(key, values, times)
  const query = sql`SELECT ${list} FROM ${text}${generation.filter(columns)}`
  return {
    text: query,
    ...shape,
    ...originOf(input),
    isTable,
    hasUniqueTimes,
    isCopy: isNamed(input),
  }
}

/** The array has two elements, or for some rows is NULL. */
function unnest(generation: Generation, input: Relation): Relation {
  const { random } = generation
  const { text, times, columns, key, alias } = generation.operandOf(input)
  const first = generation.over(columns).any()
  const second = random.pick(columns.filter(({ kind }) => kind === first.kind))
  const array = sql`CASE WHEN ${generation.over(columns).condition()} THEN ARRAY[${first}, ${second}] END`
  const elements = sql`UNNEST(${array}) WITH ORDINALITY AS U${alias} (E, N)`
  const join = random.pick([
    sql`, ${elements}`,
    sql`CROSS JOIN ${elements}`,
    sql`LEFT JOIN ${elements} ON TRUE`,
  ])
  generation.uses('UNNEST', 'copies')
  const added = columnsOf(`U${alias}`, [
    { name: 'E', kind: first.kind },
    { name: 'N', kind: 'integer' },
  ])
  const scope = [...columns, ...added]
  const { list, shape } = selectList(key, [...added, generation.over(scope).any()], times)
  const query = sql`SELECT ${list} FROM ${text} ${join}${generation.filter(scope)}`
  return { text: query, ...shape, ...originOf(input), isTable: false }
}

function repartition(generation: Generation, input: Relation): Relation | undefined {
  const { text, times, columns } = generation.operandOf(input)
  const key = generation.over(columns).key()
  if (key === undefined) return undefined
  generation.uses('PARTITION BY')
  const values = generation.some(4, () => generation.over(columns).any())
  const { list, shape } = selectList([key], values, times)
  const query = sql`SELECT ${list} FROM ${text}${generation.filter(columns)}`
  return {
    text: differently(sql`${query} PARTITION BY ${key}`, query),
    ...shape,
    ...originOf(input),
    hasUniqueTimes: input.hasUniqueTimes,
    isTable: false,
  }
}

/** The result has no key. */
function union(generation: Generation, a: Relation, b: Relation): Relation | undefined {
  const { random } = generation
  const { isTable } = a
  const operands = [generation.operandOf(a), generation.operandOf(b)] as const
  const pairs = operands[0].columns.flatMap((left) => {
    const others = operands[1].columns.filter(({ kind }) => kind === left.kind)
    return others.length === 0 ? [] : [[left, random.pick(others)] as const]
  })
  if (pairs.length === 0) return undefined
  generation.uses(`UNION ALL of ${isTable ? 'tables' : 'streams'}`)
  const [first, second] = operands.map(({ times }) => times?.attribute)
  const isShifted = first?.isShifted || second?.isShifted
  const branches = operands.map(({ text, times, columns }, side) => {
    const values = pairs.map((pair) => pair[side]!)
    const attribute =
      first && first.type === second?.type ? { ...times!.attribute!, isShifted } : undefined
    const common = times && { ...times, attribute }
    const { list, shape } = selectList([], values.map(asValue), common)
    return { ...sql`SELECT ${list} FROM ${text}${generation.filter(columns)}`, shape }
  })
  return {
    text: joined(branches, ' UNION ALL '),
    ...branches[0]!.shape,
    ...originOf(a, b),
    isTable,
  }
}

/** A key that is not the bound of a window, which would make the result a stream. */
function plainKey(generation: Generation, scope: readonly Expression[]): Expression | undefined {
  const key = generation.over(scope).key()
  const hasWindows = generation.features.some((feature) => /^(TUMBLE|HOP|SESSION)$/.test(feature))
  return key?.kind === 'timestamp' && hasWindows
    ? { ...key, ...sql`COALESCE(${key}, ${key})` }
    : key
}

function grouping(generation: Generation, input: Relation) {
  const operand = generation.operandOf(input)
  const expressions = generation.over(operand.columns)
  const keys = generation
    .some(2, () => plainKey(generation, operand.columns))
    .filter((key) => key !== undefined)
  const key = [...new Map(keys.map((each) => [each.naru, each])).values()]
  const calls = generation.some(3, () => generation.noted(expressions.aggregate(input.isTable)))
  const where = generation.filter(operand.columns)
  const having = generation.random.chance(0.25) ? ' HAVING COUNT(*) >= 2' : ''
  return key.length === 0 ? undefined : { operand, key, calls, where, having }
}

function aggregate(generation: Generation, input: Relation | undefined): Relation | undefined {
  const group = input && grouping(generation, input)
  if (!input || !group) return undefined
  const { operand, key, calls, where, having } = group
  if (canStallSorting(input)) generation.needs.push('closing with a TTL')
  generation.uses(`aggregation of a ${input.isTable ? 'table' : 'stream'}`)
  const { list, shape } = selectList(key, calls)
  const style = generation.random.pick(['expression', 'expression', 'alias', 'position'])
  // A column of the input hides an alias of the same name.
  const isHidden = style === 'alias' && input.source === undefined
  const names = key.map((_, index) => sql`${style === 'alias' ? `C${index}` : index + 1}`)
  if (style !== 'expression' && !isHidden) generation.uses(`GROUP BY ${style}`)
  const groups = style === 'expression' || isHidden ? key : names
  const text = sql`SELECT ${list} FROM ${operand.text} ${where} GROUP BY ${groups}${having}`
  return { text, ...shape, ...originOf(input), isTable: true }
}

/** Without HAVING, only the batch query would have a row for an empty input. */
function aggregateAll(generation: Generation, input: Relation): Relation {
  const { text, columns } = generation.operandOf(input)
  if (canStallSorting(input)) generation.needs.push('closing with a TTL')
  generation.uses('aggregation without GROUP BY')
  const calls = generation.some(3, () =>
    generation.noted(generation.over(columns).aggregate(input.isTable)),
  )
  const { list, shape } = selectList([{ ...sql`1`, kind: 'integer' }], calls)
  const query = sql`SELECT ${list} FROM ${text}${generation.filter(columns)} HAVING COUNT(*) > 0`
  return { text: query, ...shape, ...originOf(input), isTable: true }
}

function aggregateWindows(generation: Generation, input: Relation): Relation | undefined {
  const { random } = generation
  const group = grouping(generation, input)
  if (!group) return undefined
  const { operand, key, calls, where, having } = group
  const { alias } = operand
  const type = random.pick(['TUMBLING', 'HOPPING', 'SESSION'] as const)
  const sizeMs = random.pick([1000, 6000])
  const advanceMs = type === 'HOPPING' ? sizeMs / 4 : sizeMs
  const emit = random.pick(['EMIT CHANGES', 'EMIT FINAL'])
  generation.uses(`WINDOW ${type}`, 'deadline')
  generation.uses(emit, ...(emit === 'EMIT FINAL' ? (['closing'] as const) : []))
  // A row can be late for some of its windows.
  if (type === 'HOPPING') generation.needs.push('deadline')
  const size = {
    TUMBLING: `SIZE ${sizeMs} MILLISECONDS`,
    HOPPING: `SIZE ${sizeMs} MILLISECONDS, ADVANCE BY ${advanceMs} MILLISECONDS`,
    SESSION: `${sizeMs} MILLISECONDS`,
  }[type]
  const window = sql`WINDOW ${type} (${[size, generation.gracePeriod() ?? []].flat().join(', ')})`
  const bound = (name: string, batch: string): Expression => ({
    naru: name,
    batch,
    kind: 'integer',
  })
  const isSession = type === 'SESSION'
  const bounds = isSession
    ? [bound('WINDOWSTART', 'MIN(TS)'), bound('WINDOWEND', 'MAX(TS)')]
    : [bound('WINDOWSTART', 'WINDOW_ID'), bound('WINDOWEND', `WINDOW_ID + ${sizeMs}`)]
  const order = sql`OVER (PARTITION BY ${key} ORDER BY TS)`
  const rows = sql`FROM ${operand.text} ${where}`
  const withWindows = isSession
    ? sql`SELECT *, SUM(IS_FIRST) ${order} AS WINDOW_ID FROM (SELECT *, CAST(COALESCE(TS - LAG(TS) ${order} > ${sizeMs}, true) AS INT) AS IS_FIRST ${rows}) AS ${alias}`
    : sql`SELECT *, TS - TS % ${advanceMs} - UNNEST(RANGE(0, ${sizeMs}, ${advanceMs})) AS WINDOW_ID ${rows}`
  const { list, shape } = selectList(key, [...calls, ...bounds])
  const text = differently(
    sql`SELECT ${list} FROM ${operand.text} ${window} ${where} GROUP BY ${key}${having} ${emit}`,
    sql`SELECT ${list} FROM (${withWindows}) AS ${alias} GROUP BY ${key}, WINDOW_ID${having}`,
  )
  return { text, ...shape, ...originOf(input), isTable: true }
}

/** Sorts by every selected column, so that rows that tie are equal. */
function rank(generation: Generation, input: Relation): Relation | undefined {
  const { random } = generation
  const { text, columns } = generation.operandOf(input)
  const key = plainKey(generation, columns)
  if (key === undefined) return undefined
  if (canStallSorting(input)) generation.needs.push('closing with a TTL')
  const limit = random.pick([1, 1, 3])
  generation.uses(
    `${limit === 1 ? 'deduplication' : 'top-N'} of a ${input.isTable ? 'table' : 'stream'}`,
  )
  const values = [...new Set(generation.some(3, () => random.pick(columns)))]
  const order = values.map(
    (value) =>
      sql`${value} ${random.pick(['ASC', 'DESC'])} NULLS ${random.pick(['FIRST', 'LAST'])}`,
  )
  const number: Expression = {
    ...sql`ROW_NUMBER() OVER (PARTITION BY ${key} ORDER BY ${order})`,
    kind: 'integer',
  }
  const { list, shape } = selectList([key, number], values)
  // The limit must be directly around ROW_NUMBER, so this is not a table that can be wrapped.
  const numbered = generation.operandOf({
    text: sql`SELECT ${list} FROM ${text}`,
    ...shape,
    ...originOf(input),
    isTable: false,
  })
  const kept = selectList(numbered.key.slice(0, limit === 1 ? 1 : 2), numbered.columns.slice(2))
  const where = sql`${numbered.key[1]!} <= ${limit}`
  const query = sql`SELECT ${kept.list} FROM ${numbered.text} WHERE ${where}`
  return { text: query, ...kept.shape, ...originOf(input), isTable: true }
}
