/**
 * Plans deduplication and top-N queries, which SQL writes as
 * `SELECT * FROM (SELECT *, ROW_NUMBER() OVER (...) AS n FROM s) WHERE n <= 3`.
 *
 * The outer condition supplies the limit. A "partition" here is that of `OVER (PARTITION BY ...)`.
 * The result is a table if a later row can change the numbers of earlier ones, and else a stream.
 */
import { describe, isSame, slot, type Typed } from '../analyzer/typed.ts'
import { type Span, SqlError } from '../errors.ts'
import type { Expression, Query, RowNumber, SortKey, Subquery } from '../parser/ast.ts'
import { conjunctsOf } from '../parser/queries.ts'
import { BIGINT, isContainer } from '../types/sql-type.ts'
import type { FromClause } from './from-clause.ts'
import { type Planning, ttlOver } from './planning.ts'
import { checkKeys, checkPlacement, checkTyped } from './rules.ts'
import { internalKey, noKey, type RankStep, type Step } from './steps.ts'
import type { Selection } from './subqueries.ts'
import { isEventTime, windowAmong } from './time-attributes.ts'
import { watermarkLagOf } from './watermarks.ts'

/** Bounds the output per record: one new row can renumber every other row of its partition. */
const maxLimit = 1000

/** The greatest value that the enclosing query accepts in a column, by the column's name. */
export type UpperBounds = ReadonlyMap<string, number>

export interface Ranking {
  /** Stands for the row number among the selected expressions. */
  readonly rowNumber: Typed
  readonly partitionBy: readonly Typed[]
  readonly orderBy: readonly SortKey<Typed>[]
  readonly limit: number
}

/** The bounds that `query` puts on the columns of `subquery`, which is in its FROM clause. */
export function upperBoundsOf(query: Query, subquery: Subquery): UpperBounds {
  // ON does not remove the rows of a side that the join preserves.
  const { on, type } = query.joins.find(({ relation }) => relation === subquery) ?? {}
  const conditions = [query.where, type === 'INNER' || type === 'LEFT' ? on : undefined]
  const bounds = new Map<string, number>()
  for (const [column, literal, slack] of conditions.flatMap(conjunctsOf).flatMap(comparisonsOf)) {
    if (column.kind !== 'column' || (column.source ?? subquery.alias) !== subquery.alias) continue
    if (literal.kind !== 'literal' || !['INTEGER', 'BIGINT'].includes(literal.type.kind)) continue
    const bound = Number(literal.value) - slack
    bounds.set(column.name, Math.min(bound, bounds.get(column.name) ?? bound))
  }
  return bounds
}

/** What a condition implies, as `a <= b - slack`. */
function comparisonsOf(node: Expression): [a: Expression, b: Expression, slack: number][] {
  if (node.kind === 'between') return [[node.operands[0], node.operands[2], 0]]
  if (node.kind !== 'comparison') return []
  const [a, b] = node.operands
  const { operator } = node
  const slack = operator === '<' || operator === '>' ? 1 : 0
  const forward: ReturnType<typeof comparisonsOf> = [[a, b, slack]]
  const backward: typeof forward = [[b, a, slack]]
  if (operator === '=') return [...forward, ...backward]
  if (operator === '<' || operator === '<=') return forward
  return operator === '>' || operator === '>=' ? backward : []
}

/** Validates the `ROW_NUMBER` of a query, if it has one. */
export function rankingOf(
  query: Query,
  from: FromClause,
  bounds: UpperBounds | undefined,
  check: (expression: Expression) => Typed,
): Ranking | undefined {
  const [item, second] = query.select.filter((each) => each.kind === 'rowNumber')
  if (item === undefined) return undefined
  if (second !== undefined) throw invalid('A query can have only one ROW_NUMBER', second.at)
  if (query.partitionBy.length > 0)
    throw invalid('A query cannot have both ROW_NUMBER and its own PARTITION BY clause', item.at)
  const keys = checkKeys('PARTITION BY', item.partitionBy.map(check), 'aggregate', 'windowBound')
  const orderBy = item.orderBy.map((key) => ({
    ...key,
    expression: sortable(check(key.expression)),
  }))
  const syntax = { kind: 'call', name: 'ROW_NUMBER', operands: [], at: item.at } as const
  const ties = query.groupBy.length === 0 && !from.step.isTable ? tieBreakers(from, orderBy) : []
  return {
    rowNumber: slot(-1, { type: BIGINT, syntax }),
    partitionBy: keys,
    orderBy: [...orderBy, ...ties],
    limit: limitOf(item, bounds),
  }
}

function invalid(message: string, at: Span, hint?: string): SqlError {
  return new SqlError('INVALID_QUERY', message, { at, hint })
}

function sortable(expression: Typed): Typed {
  checkPlacement('ORDER BY', checkTyped(expression), 'aggregate', 'windowBound')
  const { at } = expression.syntax
  if (isContainer(expression.type)) {
    const message = `Cannot sort by ${describe(expression)}: its values have no order`
    throw new SqlError('TYPE_MISMATCH', message, { at })
  }
  if (expression.kind !== 'constant') return expression
  throw invalid(`ORDER BY requires a column, got the constant ${describe(expression)}`, at)
}

/**
 * Adds ROWOFFSET as a last sort key. Records often share a timestamp, and `ORDER BY ROWTIME DESC`
 * is meant to keep the last one.
 */
function tieBreakers({ scope }: FromClause, orderBy: readonly SortKey<Typed>[]): SortKey<Typed>[] {
  const last = orderBy.at(-1)
  if (last === undefined) return []
  return scope
    .named('ROWOFFSET')
    .filter(({ role }) => role === 'system')
    .map((column) => ({ ...last, expression: scope.read(column, last.expression.syntax.at) }))
}

function limitOf({ alias, at }: RowNumber, bounds: UpperBounds | undefined): number {
  const limit = alias === undefined ? undefined : bounds?.get(alias)
  if (limit === undefined) {
    throw invalid(
      'ROW_NUMBER must be in a subquery, and limited by the query around it',
      at,
      'For example: SELECT * FROM (SELECT *, ROW_NUMBER() OVER (...) AS n FROM s) WHERE n <= 3.',
    )
  }
  if (limit >= 1 && limit <= maxLimit) return limit
  const message = `ROW_NUMBER must be limited to between 1 and ${maxLimit} rows, got ${limit}`
  throw new SqlError('LIMIT_EXCEEDED', message, { at })
}

/** The expressions that a ranking reads. */
export const operandsOf = ({ partitionBy, orderBy }: Ranking) => [
  ...partitionBy,
  ...orderBy.map(({ expression }) => expression),
]

/** Whether the only sort key, besides `tieBreakers`, is the ascending event time. */
function isInTimeOrder(input: Step, orderBy: Ranking['orderBy'], lift: (key: Typed) => Typed) {
  const [first, ...others] = orderBy
  return (
    first?.isDescending === false &&
    isEventTime(input, lift(first.expression)) &&
    others.every((key) => isOffset(key) && !key.isDescending)
  )
}

const isOffset = ({ expression: { syntax } }: SortKey<Typed>) =>
  syntax.kind === 'column' && syntax.name === 'ROWOFFSET'

/** Whether a step keeps the latest row of a stream for each key, by event time and for good. */
export function keepsLatestRow({ input, orderBy, limit, ttlMs, partitionBy }: RankStep): boolean {
  const [first, ...others] = orderBy
  if (input.isTable || limit > 1 || ttlMs !== undefined || partitionBy.length === 0) return false
  return (
    first?.isDescending === true &&
    isEventTime(input, first.expression) &&
    others.every((key) => isOffset(key) && key.isDescending)
  )
}

/** @param lift Rewrites an expression to read the row of `input.step`. */
export function planRanking(
  { step: input, selected }: Pick<Selection, 'step' | 'selected'>,
  { rowNumber, partitionBy, orderBy, limit }: Ranking,
  lift: (expression: Typed) => Typed,
  planning: Planning,
): Selection {
  const kept = selected.filter(({ expression }) => !isSame(expression, rowNumber))
  // Without an order, the first rows to arrive are a valid result, and are never retracted.
  // Neither are the earliest rows, once the watermark has passed them.
  const graceMs = isInTimeOrder(input, orderBy, lift) ? watermarkLagOf(input) : undefined
  const isTable = input.isTable || (orderBy.length > 0 && graceMs === undefined)
  const isNumbered = isTable && (limit > 1 || partitionBy.length === 0)
  const keys = isNumbered ? [...partitionBy, rowNumber] : partitionBy
  const step: RankStep = {
    kind: 'rank',
    name: planning.names.numbered('top'),
    ttlMs: ttlOver(input, planning),
    graceMs,
    input,
    partitionBy: partitionBy.map(lift),
    orderBy: orderBy.map((key) => ({ ...key, expression: lift(key.expression) })),
    columns: kept.map(({ expression }) => lift(expression)),
    limit,
    isTable,
    // Records stay in the task that PARTITION BY selects, so a key that includes the row number
    // does not determine where its record is.
    key: { ...internalKey(keys.map(({ type }) => type)), isScattered: isNumbered },
    types: [...kept.map(({ expression }) => expression.type), BIGINT],
  }
  const positions = new Map(kept.map((column, index) => [column, index]))
  const columns = selected.map((each) => slot(positions.get(each) ?? kept.length, each.expression))
  const windowed = rankOfWindows(step)
  return {
    step: windowed ?? step,
    keys: windowed ? [] : keys.map((key) => [key]),
    selected,
    columns,
  }
}

/**
 * If PARTITION BY includes a window's bound, the row numbers are final when that window closes.
 * Returns a step that emits them once, as a stream.
 */
function rankOfWindows(step: RankStep): RankStep | undefined {
  const window = windowAmong(step.partitionBy, step.input)
  if (window === undefined) return undefined
  return { ...step, ...window, isTable: false, key: noKey, ttlMs: undefined, graceMs: undefined }
}
