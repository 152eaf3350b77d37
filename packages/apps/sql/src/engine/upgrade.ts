/**
 * Decides how `CREATE OR REPLACE` changes a running query. If possible, the query keeps its state
 * and its id. Otherwise, a query that remembers no rows of its streams, such as a lookup, is handed
 * over to a new one, which starts at its offsets and reads its tables again.
 */
import { identityOf, isSame, type Typed, textOf } from '../analyzer/typed.ts'
import { type PersistentQuery, topicsOfKind } from '../catalog/catalog.ts'
import { SqlError } from '../errors.ts'
import type { StatementOf } from '../parser/ast.ts'
import { stateLayout } from '../plan/explain.ts'
import type { QueryPlan } from '../plan/query-planner.ts'
import { repeatedWindowsOf } from '../plan/repeated-windows.ts'
import { allSteps, type ProjectStep } from '../plan/steps.ts'
import { hasStreamState } from '../plan/stream-state.ts'
import { semanticsKey, semanticsOf } from '../semantics.ts'
import { formatName } from '../types/sql-type.ts'
import { replan } from './compile-query.ts'
import { hasState } from './output-order.ts'
import type { Environment, QueryStart } from './plan.ts'
import { handoverFrom, startProperty } from './query-start.ts'
import { checkWholeTables } from './start-checks.ts'
import { rewritten } from './stored-query.ts'

type Statement = StatementOf<'createAsSelect'>

/**
 * Returns the start of the query that must take over, or undefined if `running` can continue.
 * @throws SqlError if neither would be exact.
 */
export async function planUpgrade(
  running: PersistentQuery,
  statement: Statement,
  plan: QueryPlan,
  environment: Environment,
): Promise<QueryStart | undefined> {
  const { root, sources } = plan
  const current = replan(running, environment.functions)
  const [before, after] = [running, environment].map(({ properties }) => semanticsOf(properties))
  if (before !== after && allSteps(current).some(hasState)) {
    const message = `The new query has ${after} semantics, but the state of ${running.id} has ${before} semantics`
    throw new SqlError('INCOMPATIBLE_UPGRADE', message, {
      hint: `First run SET '${semanticsKey}' = '${before}'.`,
    })
  }
  const keepsLayout = layoutOf(current) === layoutOf(root)
  const change = changeOfRows(current, root)
  if (keepsLayout && change === undefined) return undefined
  if (keepsLayout && root.isTable) {
    const message = `The new query changes ${change}, but the rows that ${running.id} has written would stay as they are`
    throw new SqlError('INCOMPATIBLE_UPGRADE', message, {
      hint: 'Create another table, or drop this one with DELETE TOPIC and create it again.',
    })
  }
  const streams = topicsOfKind(sources, 'STREAM')
  const tables = topicsOfKind(sources, 'TABLE')
  const problem = `The new query cannot take over the state of ${running.id}`
  const hasOffsets = streams.size > 0 && streams.isSubsetOf(topicsOfKind(running.sources, 'STREAM'))
  if (!hasOffsets || !streams.isDisjointFrom(tables)) {
    const name = `${statement.sourceKind} ${formatName(statement.source.name)}`
    const hint = `To compute it from the start, run DROP ${name} DELETE TOPIC, and create it again.`
    throw new SqlError('INCOMPATIBLE_UPGRADE', `${problem}, nor its offsets`, { hint })
  }
  if (hasStreamState(current) || hasStreamState(root)) {
    const message = `${problem}. Its sources, keys, joins, windows and aggregates must stay the same`
    const hint = `To continue at its offsets without that state, run:\n${restartOf(running, statement)}`
    throw new SqlError('INCOMPATIBLE_UPGRADE', message, { hint })
  }
  // ksqlDB has no such handover, so its semantics do not skip the check.
  const properties = { ...environment.properties, [semanticsKey]: 'standard' }
  await checkWholeTables(sources, { ...environment, properties })
  return { topics: [...streams], ...handoverFrom(running, environment) }
}

/** A repeated aggregation has no state of its own, so two copies can neither part nor unite. */
function layoutOf(root: ProjectStep): string {
  const repetitions = [...repeatedWindowsOf(root)].map((pair) =>
    pair.map(({ input }) => input.name),
  )
  return [...stateLayout(root), ...repetitions].join('\n')
}

/** The statements that replace `running` with a query that starts without state. */
function restartOf({ id }: PersistentQuery, { text, sourceKind, source }: Statement): string {
  const head = `CREATE OR REPLACE ${sourceKind} ${formatName(source.name)}`
  return `PAUSE ${formatName(id)};\n${rewritten({ statement: text }, head, startProperty, id)}`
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
