import { check } from '../analyzer/checker.ts'
import { identityOf, type Typed, unwidened } from '../analyzer/typed.ts'
import type { Expression, Query, Subquery } from '../parser/ast.ts'
import { planAggregation } from './aggregation.ts'
import {
  checkClauses,
  checkGrouping,
  explode,
  partitionKeys,
  planWhere,
  rejectAggregates,
} from './clauses.ts'
import { planDistinct } from './distinct.ts'
import { planFrom } from './from-clause.ts'
import { withGroupWindow } from './group-windows.ts'
import { planOver } from './over.ts'
import type { Planning } from './planning.ts'
import { operandsOf, planRanking, rankingOf, type UpperBounds, upperBoundsOf } from './ranking.ts'
import { checkPlacement, checkTyped } from './rules.ts'
import { expandSelect, type Selected } from './select-list.ts'
import { internalKey, type Keyed, outputOf, scattered } from './steps.ts'
import { derive, type Selection } from './subqueries.ts'
import { planWindowAggregation } from './window-aggregation.ts'

/**
 * Validates a query and arranges its clauses as steps.
 * @param bounds For a subquery, the bounds that the query around it puts on its columns.
 */
export function planSelect(original: Query, planning: Planning, bounds?: UpperBounds): Selection {
  const planSubquery = (subquery: Subquery) => {
    const limits = upperBoundsOf(original, subquery)
    const branches = subquery.branches.map((branch, _, { length }) =>
      planSelect(branch, planning, length === 1 ? limits : new Map()),
    )
    return derive(branches, planning)
  }
  const { query, from } = withGroupWindow(
    original,
    planFrom(original, planning, planSubquery),
    planning,
  )
  const isSubquery = bounds !== undefined
  checkClauses(query, from.step, planning.isPersistent, isSubquery)
  const options = { ...planning, scope: from.scope, isWindowed: query.window !== undefined }
  // Before the aggregation, the bounds are those of a windowed source, if there is one.
  const inputOptions = { ...options, isWindowed: options.isWindowed && !from.step.key.window }
  const checked = (expression: Expression) => check(expression, inputOptions)
  const partitionBy = partitionKeys(query.partitionBy.map(checked))
  const { groupBy, having } = checkGrouping(query, inputOptions)
  const ranking = rankingOf(query, from, bounds, (expression) => check(expression, options))
  const isJoin = query.joins.length > 0
  const rowNumber = ranking?.rowNumber
  const context = {
    ...options,
    isJoin,
    isSubquery,
    partitionBy,
    rowNumber,
  }
  const written = expandSelect(query.select, context)
  const keepsKey = groupBy.length === 0 && partitionBy === undefined && ranking === undefined
  const selected = keepsKey ? withWidenedKeys(written, from.keys) : written
  // The type of a NULL in a subquery can come from another operand of UNION ALL.
  const results = selected
    .map(({ expression }) => (isSubquery ? expression : checkTyped(expression)))
    .map((result) => checkPlacement('SELECT', result, 'aggregate', 'table', 'windowBound', 'over'))
    .concat(ranking ? operandsOf(ranking) : [])

  let { step, keys }: Keyed = from
  if (query.where) step = planWhere(step, query.where, inputOptions)
  let lift: (expression: Typed) => Typed
  if (groupBy.length > 0) {
    for (const result of results)
      checkPlacement('an aggregation', result, 'aggregate', 'windowBound')
    const clauses = {
      ...query,
      keys: groupBy,
      results,
      having,
      isGlobal: query.groupBy.length === 0,
    }
    ;({ step, lift } =
      planWindowAggregation(step, clauses, planning) ??
      planAggregation({ step, keys }, clauses, planning))
    keys = step.isTable ? groupBy.map((key) => [key]) : []
  } else {
    rejectAggregates(results)
    const over = planOver({ step, keys }, results, planning)
    const exploded = explode(over.step, results.concat(partitionBy ?? []))
    ;[step, keys] = [exploded.step, over.keys]
    lift = (expression) => exploded.lift(over.lift(expression))
    if (partitionBy !== undefined) {
      const types = partitionBy.map(({ type }) => type)
      const key = scattered(internalKey(types, step.key.window))
      step = { ...outputOf(step), kind: 'rekey', input: step, keys: partitionBy.map(lift), key }
      keys = partitionBy.map((expression) => [expression])
    }
  }
  const selection = ranking
    ? planRanking({ step, selected }, ranking, lift, planning)
    : { step, keys, selected, columns: selected.map(({ expression }) => lift(expression)) }
  return query.isDistinct ? planDistinct(selection, query, planning) : selection
}

/** A column that a join has widened into its key is selected with the type of that key. */
function withWidenedKeys(selected: readonly Selected[], keys: Keyed['keys']): Selected[] {
  const widened = new Map(
    keys
      .flat()
      .flatMap((key) => (unwidened(key) === key ? [] : [[identityOf(unwidened(key)), key]])),
  )
  return selected.map((column) => ({
    ...column,
    expression: widened.get(identityOf(column.expression)) ?? column.expression,
  }))
}
