/** Queries that process each row on its own, such as pull queries. They need no topology. */

import type { Typed } from '../analyzer/typed.ts'
import type { Catalog } from '../catalog/catalog.ts'
import { currentDecisions } from '../catalog/decisions.ts'
import type { Source } from '../catalog/source.ts'
import { expandViews } from '../catalog/views.ts'
import { SqlError } from '../errors.ts'
import type { FunctionRegistry } from '../functions/definition.ts'
import type { Query } from '../parser/ast.ts'
import { allQueries, nodesOf } from '../parser/queries.ts'
import { hasAggregates } from '../plan/implicit-group.ts'
import { planQuery } from '../plan/query-planner.ts'
import { allSteps, type Step } from '../plan/steps.ts'
import { semanticsOf } from '../semantics.ts'
import { type RowProcessor, rowProcessor } from '../topology/row-steps.ts'
import type { Field } from '../types/sql-type.ts'
import type { QueryRuntime } from './compile-query.ts'

export interface RowQuery {
  readonly source: Source
  readonly columns: readonly Field[]
  /** For each of `columns`, which key column it is, or -1. */
  readonly keyPositions: readonly number[]
  /**
   * The source's WHERE condition. Its slots index `systemColumns`, followed by the source's
   * columns.
   */
  readonly where: Typed | undefined
  /** The logical plan, for `explain`. */
  readonly root: Step
  /** Filters and projects a row from `rowBuilder` or `Materialization.rowOf`. */
  readonly apply: RowProcessor
}

function statefulPartOf(query: Query, functions: FunctionRegistry) {
  if (query.isDistinct || (query.groupBy.length === 0 && hasAggregates(query, functions)))
    return query
  const { select, from, joins, window, groupBy, partitionBy } = query
  const union = from.kind === 'subquery' ? from.branches[1] : undefined
  const join = joins.find(({ relation }) => relation.kind !== 'unnest')
  const rowNumber = select.find(({ kind }) => kind === 'rowNumber')
  const over = nodesOf(query).find(({ kind }) => kind === 'over')
  return (
    join ?? window ?? groupBy[0] ?? partitionBy[0] ?? union ?? rowNumber ?? over ?? from.windows
  )
}

/** Whether `compileRowQuery` can run the query. */
export const isRowQuery = (query: Query, functions: FunctionRegistry) =>
  !allQueries(query).some((it) => statefulPartOf(it, functions))

export function compileRowQuery(written: Query, catalog: Catalog, runtime: QueryRuntime): RowQuery {
  const query = expandViews(written, catalog.views)
  const other = allQueries(query)
    .map((it) => statefulPartOf(it, runtime.functions))
    .find(Boolean)
  if (other !== undefined) {
    const message =
      'A pull query cannot have DISTINCT, JOIN, WINDOW, GROUP BY, PARTITION BY, UNION ALL, OVER or an aggregate'
    const hint = 'Add EMIT CHANGES, or create a table with this query and pull from that.'
    throw new SqlError('INVALID_QUERY', message, { at: other.at, hint })
  }
  const { root, sources, valueColumns, keyPositions } = planQuery(
    query,
    {
      ...catalog,
      functions: runtime.functions,
      semantics: semanticsOf(runtime.properties),
      decisions: currentDecisions,
    },
    false,
  )
  return {
    source: sources[0] as Source,
    columns: valueColumns.map(({ name, expression }) => ({ name, type: expression.type })),
    keyPositions,
    where: allSteps(root)
      .filter((step) => step.kind === 'filter')
      .find(({ input }) => input.kind === 'source')?.predicate,
    root,
    apply: rowProcessor(root, runtime),
  }
}
