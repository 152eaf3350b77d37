/** A query that aggregates without `GROUP BY` has all rows in one group. */
import { constant, type Typed } from '../analyzer/typed.ts'
import type { FunctionRegistry } from '../functions/definition.ts'
import type { Expression, Query } from '../parser/ast.ts'
import { literal } from '../parser/literals.ts'
import { expressionsOfItem } from '../parser/queries.ts'
import { INTEGER } from '../types/sql-type.ts'
import type { Planning } from './planning.ts'

/** Whether SELECT or HAVING calls an aggregate function, other than with `OVER`. */
export function hasAggregates({ select, having }: Query, functions: FunctionRegistry): boolean {
  const isAggregate = (node: Expression): boolean =>
    node.kind !== 'over' &&
    ((node.kind === 'call' && functions.get(node.name)?.kind === 'aggregate') ||
      node.operands.some(isAggregate))
  return select
    .flatMap(expressionsOfItem)
    .concat(having ?? [])
    .some(isAggregate)
}

/** The constant key of the single group, if the query has one. ksqlDB stores no such result. */
export function implicitKeyOf(
  query: Query,
  { functions, isPersistent, semantics }: Planning,
): Typed | undefined {
  if (isPersistent && semantics === 'ksqldb') return undefined
  const hasKeys = query.groupBy.length > 0 || query.partitionBy.length > 0
  if (hasKeys || !hasAggregates(query, functions)) return undefined
  return constant(INTEGER, 1, literal(INTEGER, 1, query.at))
}
