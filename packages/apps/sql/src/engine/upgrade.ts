/** Whether `CREATE OR REPLACE` can continue from the offsets and the state of a running query. */
import { identityOf, isSame, type Typed, textOf } from '../analyzer/typed.ts'
import type { PersistentQuery } from '../catalog/catalog.ts'
import { SqlError } from '../errors.ts'
import { stateLayout } from '../plan/explain.ts'
import type { QueryPlan } from '../plan/query-planner.ts'
import { allSteps, type ProjectStep } from '../plan/steps.ts'
import { semanticsKey, semanticsOf } from '../semantics.ts'
import { replan } from './compile-query.ts'
import { hasState } from './output-order.ts'
import type { Environment } from './plan.ts'

export function checkUpgrade(
  running: PersistentQuery,
  { root }: QueryPlan,
  { functions, properties }: Environment,
): void {
  const current = replan(running, functions)
  const [before, after] = [running.properties, properties].map(semanticsOf)
  if (before !== after && allSteps(current).some(hasState)) {
    const message = `The new query has ${after} semantics, but the state of ${running.id} has ${before} semantics`
    throw new SqlError('INCOMPATIBLE_UPGRADE', message, {
      hint: `First run SET '${semanticsKey}' = '${before}'.`,
    })
  }
  if (stateLayout(current).join('\n') !== stateLayout(root).join('\n')) {
    const message = `The new query cannot take over the state of ${running.id}`
    throw new SqlError('INCOMPATIBLE_UPGRADE', message, {
      hint: 'Sources, keys, joins, windows and aggregates must stay the same. To start without state, add START_FROM.',
    })
  }
  const change = changeOfRows(current, root)
  if (change === undefined) return
  const message = `The new query changes ${change}, but the rows that ${running.id} has written would stay as they are`
  throw new SqlError('INCOMPATIBLE_UPGRADE', message, {
    hint: 'Create another table, or drop this one with DELETE TOPIC and create it again.',
  })
}

/**
 * Names a change that would leave a table inconsistent. A query computes a row only when its input
 * changes, so all other rows would keep the results of the old definition.
 */
function changeOfRows(current: ProjectStep, next: ProjectStep): string | undefined {
  if (tableFiltersOf(current) !== tableFiltersOf(next)) return 'a condition on a table'
  if (!next.isTable) return undefined
  // The query may append a column that the source has gained, since old rows read as NULL in both
  // the source and the result. That is not so if the source's schema gives the column a default.
  const declared = allSteps(next).flatMap((step) =>
    step.kind === 'source' ? step.source.columns : [],
  )
  const hasDefault = ({ syntax }: Typed) =>
    declared.some((it) => it.hasDefault && syntax.kind === 'column' && it.name === syntax.name)
  const isGained = (column: Typed) =>
    column.kind === 'slot' && column.index >= current.input.types.length && !hasDefault(column)
  const changed = next.columns.find((column, index) => {
    const existing = current.columns[index]
    return existing === undefined ? !isGained(column) : !isSame(existing, column)
  })
  return changed && `the column ${textOf(changed)}`
}

function tableFiltersOf(root: ProjectStep): string {
  return allSteps(root)
    .flatMap((step) =>
      step.kind === 'filter' && step.isTable ? step.input.kind + identityOf(step.predicate) : [],
    )
    .join('\n')
}
