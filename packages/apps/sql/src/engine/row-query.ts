/** Queries that process each row on its own, such as pull queries. They need no topology. */
import type { RecordPosition } from '@naru/streams'
import type { Typed } from '../analyzer/typed.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { Source } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { withRowBudget } from '../functions/limits.ts'
import type { Query } from '../parser/ast.ts'
import { planQuery } from '../plan/query-planner.ts'
import { allSteps, type Step } from '../plan/steps.ts'
import { composeRowSteps } from '../topology/row-steps.ts'
import { evaluationContext } from '../topology/runtime.ts'
import type { Field } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import type { QueryRuntime } from './compile-query.ts'

export interface RowQuery {
  readonly source: Source
  readonly columns: readonly Field[]
  /** For each of `columns`, which key column it is, or -1. */
  readonly keyPositions: readonly number[]
  /** Its slots are positions in `systemColumns` followed by the source's columns. */
  readonly where: Typed | undefined
  /** The logical plan, for `explain`. */
  readonly root: Step
  /** Filters and projects a row from `rowBuilder` or `Materialization.rowOf`. */
  apply(row: Row, position?: RecordPosition): Row[]
}

export function compileRowQuery(query: Query, catalog: Catalog, runtime: QueryRuntime): RowQuery {
  const other = query.joins[0] ?? query.window ?? query.groupBy[0] ?? query.partitionBy[0]
  if (other !== undefined) {
    const message = 'A pull query cannot have JOIN, WINDOW, GROUP BY or PARTITION BY'
    const hint = 'Add EMIT CHANGES, or create a table with this query and pull from that.'
    throw new SqlError('INVALID_QUERY', message, { at: other.at, hint })
  }
  const { root, sources, valueColumns, keyPositions } = planQuery(
    query,
    { ...catalog, functions: runtime.functions },
    false,
  )
  const current: { recordMetadata: RecordPosition | undefined } = { recordMetadata: undefined }
  const { apply } = composeRowSteps(root, evaluationContext(runtime, [current]))
  return {
    source: sources[0] as Source,
    columns: valueColumns.map(({ name, expression }) => ({ name, type: expression.type })),
    keyPositions,
    where: allSteps(root).find((step) => step.kind === 'filter')?.predicate,
    root,
    apply(row, position) {
      current.recordMetadata = position
      return withRowBudget(() => apply(row))
    },
  }
}
