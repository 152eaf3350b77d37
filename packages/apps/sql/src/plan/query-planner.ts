import { check } from '../analyzer/checker.ts'
import { expectType } from '../analyzer/operators.ts'

import {
  findAll,
  identityOf,
  isCallOf,
  isSame,
  slot,
  substitute,
  type Typed,
  type TypedCall,
  textOf,
} from '../analyzer/typed.ts'
import { SqlError } from '../errors.ts'
import type { Expression, Query } from '../parser/ast.ts'
import { BOOLEAN } from '../types/sql-type.ts'
import { planAggregation } from './aggregation.ts'
import { filter } from './filters.ts'
import { type FromClause, type PlannerContext, planFrom } from './from-clause.ts'
import { checkKeys, checkPlacement, checkTyped, distinct } from './rules.ts'
import { expandSelect, type Selected, splitProjection } from './select-list.ts'
import { internalKey, type Keyed, outputOf, type ProjectStep, type Step } from './steps.ts'

export interface QueryPlan extends Pick<FromClause, 'sources'> {
  readonly root: ProjectStep
  /** For a persistent query, the names of the key's columns. */
  readonly keyColumns: readonly Selected[]
  /** The columns of the root's rows. For a transient query, that is all selected columns. */
  readonly valueColumns: readonly Selected[]
  /** For each of `valueColumns`, which key column it is, or -1. */
  readonly keyPositions: readonly number[]
}

/** Validates a query and arranges its clauses as steps. */
export function planQuery(query: Query, context: PlannerContext, isPersistent: boolean): QueryPlan {
  const from = planFrom(query, context, isPersistent)
  checkClauses(query, from.step, isPersistent)
  const options = { ...context, scope: from.scope, isWindowed: query.window !== undefined }
  // Before the aggregation, the bounds are those of a windowed source, if there is one.
  const inputOptions = { ...options, isWindowed: options.isWindowed && !from.step.key.window }
  const checked = (expression: Expression) => check(expression, inputOptions)
  const condition = (clause: string, expression: Expression) =>
    expectType(clause, BOOLEAN, checked(expression))
  const partitionBy = partitionKeys(query.partitionBy.map(checked))
  const groupBy = checkKeys('GROUP BY', query.groupBy.map(checked))
  const isJoin = query.joins.length > 0
  const selected = expandSelect(query.select, { ...options, isJoin, isPersistent, partitionBy })
  const results = selected.map(({ expression }) =>
    checkPlacement('SELECT', checkTyped(expression), 'aggregate', 'table', 'windowBound'),
  )

  let { step, keys }: Keyed = from
  if (query.where) step = filter(step, checkPlacement('WHERE', condition('WHERE', query.where)))
  let lift: (expression: Typed) => Typed
  if (groupBy.length > 0) {
    for (const result of results)
      checkPlacement('an aggregation', result, 'aggregate', 'windowBound')
    const having =
      query.having && checkPlacement('HAVING', condition('HAVING', query.having), 'aggregate')
    const aggregation = planAggregation(
      { step, keys },
      groupBy,
      results.concat(having ?? []),
      query,
    )
    lift = aggregation.lift
    step = having ? filter(aggregation.step, lift(having)) : aggregation.step
    keys = groupBy.map((key) => [key])
  } else {
    rejectAggregates(results)
    ;({ step, lift } = explode(step, results.concat(partitionBy ?? [])))
    if (partitionBy !== undefined) {
      const key = internalKey(
        partitionBy.map(({ type }) => type),
        step.key.window,
      )
      step = { ...outputOf(step), kind: 'rekey', input: step, keys: partitionBy.map(lift), key }
      keys = partitionBy.map((expression) => [expression])
    }
  }

  // Lifting every column first reports one that is not aggregated before a missing key.
  const lifted = new Map(selected.map((column) => [column, lift(column.expression)]))
  const { keyColumns, valueColumns } = isPersistent
    ? splitProjection(selected, keys, query.at)
    : { keyColumns: [], valueColumns: selected }
  const columns = valueColumns.map((column) => lifted.get(column) as Typed)
  const types = columns.map(({ type }) => type)
  return {
    sources: from.sources,
    root: { ...outputOf(step), kind: 'project', input: step, columns, types },
    keyColumns,
    valueColumns,
    keyPositions: valueColumns.map(({ expression }) =>
      keys.findIndex((candidates) => candidates.some((key) => isSame(key, expression))),
    ),
  }
}

function checkClauses(query: Query, input: Step, isPersistent: boolean): void {
  const { groupBy, partitionBy, window, having } = query
  const reject = (message: string, { at }: { at: Query['at'] }) => {
    throw new SqlError('INVALID_QUERY', message, { at })
  }
  const grouped = window ?? having
  if (groupBy.length === 0 && grouped) {
    const message = `${window ? 'WINDOW' : 'HAVING'} requires GROUP BY`
    throw new SqlError('INVALID_AGGREGATION', message, { at: grouped.at })
  }
  if (query.emit === 'FINAL' && !window) reject('EMIT FINAL requires a windowed aggregation', query)
  if (partitionBy[0] && groupBy[0])
    reject('A query cannot have both GROUP BY and PARTITION BY', partitionBy[0])
  if (partitionBy[0] && input.isTable)
    reject('PARTITION BY requires a stream, got a table', partitionBy[0])
  if (isPersistent && query.limit !== undefined)
    reject('A persistent query cannot have LIMIT', query)
  if (isPersistent && input.isTable && input.key.window) {
    throw new SqlError('INVALID_WINDOW', 'A persistent query cannot read a windowed table', {
      at: query.from.at,
      hint: 'Create a stream on its topic, with WINDOW_TYPE and WINDOW_SIZE, and read that.',
    })
  }
}

/** `PARTITION BY NULL` removes the key. */
function partitionKeys(keys: readonly Typed[]): readonly Typed[] | undefined {
  if (keys.length === 0) return undefined
  if (keys.length === 1 && keys[0]?.type.kind === 'NULL') return []
  return checkKeys('PARTITION BY', keys, 'table')
}

function rejectAggregates(results: readonly Typed[]): void {
  const [call] = results.flatMap((result) => findAll(result, isCallOf('aggregate')))
  if (call === undefined) return
  throw new SqlError('INVALID_AGGREGATION', `${textOf(call)} requires GROUP BY`, {
    at: call.syntax.at,
    hint: 'To aggregate all rows, group by a constant.',
  })
}

function explode(input: Step, results: readonly Typed[]) {
  const calls = distinct(
    results.flatMap((result) => findAll(result, isCallOf('table'))) as TypedCall[],
  )
  const [first] = calls
  if (first === undefined) return { step: input, lift: (expression: Typed) => expression }
  if (input.isTable) {
    const message = `${textOf(first)} requires a stream: a table has only one row per key`
    throw new SqlError('MISPLACED_FUNCTION', message, { at: first.syntax.at })
  }
  const types = [...input.types, ...calls.map(({ type }) => type)]
  const step: Step = { ...outputOf(input), kind: 'explode', input, calls, types }
  const positions = new Map(
    calls.map((call, index) => [identityOf(call), input.types.length + index]),
  )
  const replace = (node: Typed) => {
    const position = positions.get(identityOf(node))
    return position === undefined ? undefined : slot(position, node)
  }
  return { step, lift: (expression: Typed) => substitute(expression, replace) }
}
