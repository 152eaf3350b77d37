import { isSame, type Typed } from '../analyzer/typed.ts'
import { findSource } from '../catalog/catalog.ts'
import type { Column, Source } from '../catalog/source.ts'
import { expandViews } from '../catalog/views.ts'
import type { Query } from '../parser/ast.ts'
import { sourceRelationsOf } from '../parser/queries.ts'
import { planInsertion } from './insertion.ts'
import { type PlannerContext, planningOf } from './planning.ts'
import { splitProjection } from './result-key.ts'
import { planSelect } from './select.ts'
import type { Selected } from './select-list.ts'
import { type ProjectStep, project } from './steps.ts'

export interface QueryPlan {
  readonly root: ProjectStep
  /** Each stream and table that the query reads, once, starting with the leftmost. */
  readonly sources: readonly Source[]
  /** For a persistent query, the names of the key's columns. */
  readonly keyColumns: readonly Selected[]
  /** The columns of the root's rows. For a transient query, that is all selected columns. */
  readonly valueColumns: readonly Selected[]
  /** For each of `valueColumns`, which key column it is, or -1. */
  readonly keyPositions: readonly number[]
}

/**
 * Plans the query of a statement.
 * @param target The stream or table that the query inserts into, if any.
 */
export function planQuery(
  written: Query,
  context: PlannerContext,
  isPersistent: boolean,
  target?: Source,
): QueryPlan {
  const query = expandViews(written, context.views)
  const selection = planSelect(query, planningOf(query, context, isPersistent))
  const sources = [...new Set(sourceRelationsOf(query).map((name) => findSource(context, name)))]
  if (target !== undefined)
    return { ...planInsertion(target, selection, query.at, context.semantics), sources }
  const { keys, selected, columns } = selection
  const { step, keyColumns, valueColumns } = isPersistent
    ? splitProjection(selection, query, context.semantics)
    : { step: selection.step, keyColumns: [], valueColumns: selected }
  const lifted = new Map(selected.map((column, index) => [column, columns[index] as Typed]))
  return {
    root: project(
      step,
      valueColumns.map((column) => lifted.get(column) as Typed),
    ),
    sources,
    keyColumns,
    valueColumns,
    keyPositions: valueColumns.map(({ expression }) =>
      keys.findIndex((candidates) => candidates.some((key) => isSame(key, expression))),
    ),
  }
}

/** The columns that a persistent query writes, keys first. */
export function resultColumnsOf({ keyColumns, valueColumns }: QueryPlan): Column[] {
  const columnsOf = (selected: readonly Selected[], role: Column['role']) =>
    selected.map(({ name, expression }) => ({ name, type: expression.type, role }))
  return [...columnsOf(keyColumns, 'key'), ...columnsOf(valueColumns, 'value')]
}
