import type { FunctionRegistry } from '../functions/definition.ts'
import type { Query } from '../parser/ast.ts'
import { descendants } from '../parser/expressions.ts'
import { INTEGER } from '../types/sql-type.ts'

/** A push query that aggregates without `GROUP BY` has all rows in one group. */
export function withImplicitGroup(query: Query, functions: FunctionRegistry): Query {
  const aggregates = query.select
    .flatMap((item) => (item.kind === 'single' ? descendants(item.expression) : []))
    .some((node) => node.kind === 'call' && functions.get(node.name)?.kind === 'aggregate')
  if (!aggregates || query.groupBy.length > 0) return query
  return {
    ...query,
    groupBy: [{ kind: 'literal', type: INTEGER, value: 1, operands: [], at: query.at }],
  }
}
