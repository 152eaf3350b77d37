/** The rules and the steps of single clauses. */

import { type CheckerOptions, check } from '../analyzer/checker.ts'
import { expectType } from '../analyzer/operators.ts'
import {
  findAll,
  identityOf,
  isCallOf,
  slot,
  substitute,
  type Typed,
  type TypedCall,
  textOf,
} from '../analyzer/typed.ts'
import { SqlError } from '../errors.ts'
import type { Expression, Query } from '../parser/ast.ts'
import { BOOLEAN } from '../types/sql-type.ts'
import { filter } from './filters.ts'
import { implicitKeyOf } from './implicit-group.ts'
import type { Planning } from './planning.ts'
import { checkKeys, checkPlacement, distinct } from './rules.ts'
import { resolveSelectReferences } from './select-references.ts'
import { outputOf, type Step } from './steps.ts'

export function planWhere(input: Step, where: Expression, options: CheckerOptions): Step {
  return filter(input, checkPlacement('WHERE', expectType('WHERE', BOOLEAN, check(where, options))))
}

export function checkGrouping(query: Query, options: CheckerOptions & Planning) {
  const { groupBy, having } = resolveSelectReferences(query, options.scope, options.functions)
  const written = groupBy.map((key) => check(key, options))
  const keys = checkKeys('GROUP BY', written).concat(implicitKeyOf(query, options) ?? [])
  const grouped = query.window ?? having
  if (keys.length === 0 && grouped) {
    const message = `${query.window ? 'WINDOW' : 'HAVING'} requires GROUP BY`
    throw new SqlError('INVALID_AGGREGATION', message, { at: grouped.at })
  }
  return { groupBy: keys, having: having && checkHaving(having, options) }
}

function checkHaving(having: Expression, options: CheckerOptions): Typed {
  const condition = expectType('HAVING', BOOLEAN, check(having, options))
  return checkPlacement('HAVING', condition, 'aggregate')
}

export function checkClauses(
  query: Query,
  input: Step,
  isPersistent: boolean,
  isSubquery: boolean,
): void {
  const { groupBy, partitionBy, window } = query
  const reject = (message: string, { at }: { at: Query['at'] }) => {
    throw new SqlError('INVALID_QUERY', message, { at })
  }
  if (query.emit === 'FINAL' && !window) reject('EMIT FINAL requires a windowed aggregation', query)
  if (partitionBy[0] && groupBy[0])
    reject('A query cannot have both GROUP BY and PARTITION BY', partitionBy[0])
  if (partitionBy[0] && input.isTable)
    reject('PARTITION BY requires a stream, got a table', partitionBy[0])
  if (isSubquery && query.limit !== undefined) reject('A subquery cannot have LIMIT', query)
  if (isPersistent && query.limit !== undefined)
    reject('A persistent query cannot have LIMIT', query)
  if (isPersistent && input.isTable && input.key.window && input.kind !== 'subquery') {
    throw new SqlError('INVALID_WINDOW', 'A persistent query cannot read a windowed table', {
      at: query.from.at,
      hint: 'Create a stream on its topic, with WINDOW_TYPE and WINDOW_SIZE, and read that.',
    })
  }
}

/** `PARTITION BY NULL` removes the key. */
export function partitionKeys(keys: readonly Typed[]): readonly Typed[] | undefined {
  if (keys.length === 0) return undefined
  if (keys.length === 1 && keys[0]?.type.kind === 'NULL') return []
  return checkKeys('PARTITION BY', keys, 'table')
}

export function rejectAggregates(results: readonly Typed[]): void {
  const [call] = results.flatMap((result) => findAll(result, isCallOf('aggregate')))
  if (call === undefined) return
  throw new SqlError('INVALID_AGGREGATION', `${textOf(call)} requires GROUP BY`, {
    at: call.syntax.at,
    hint: 'To aggregate all rows, group by a constant.',
  })
}

export function explode(input: Step, results: readonly Typed[]) {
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
