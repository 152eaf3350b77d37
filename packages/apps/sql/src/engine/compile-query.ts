/** Prepares queries for running. Nothing here has side effects. */

import {
  type Catalog,
  defaultStateTtlMs,
  type PersistentQuery,
  withWriters,
} from '../catalog/catalog.ts'
import { currentDecisions, decisionsOf } from '../catalog/decisions.ts'
import type { Column, Source } from '../catalog/source.ts'
import type { FunctionRegistry } from '../functions/definition.ts'
import type { Query } from '../parser/ast.ts'
import { planQuery } from '../plan/query-planner.ts'
import { allSteps, type ProjectStep } from '../plan/steps.ts'
import { semanticsOf } from '../semantics.ts'
import {
  persistentTopology,
  type QueryTopology,
  type RowListener,
  transientTopology,
} from '../topology/queries.ts'
import type { Runtime } from '../topology/runtime.ts'
import { planIfSupported, unsupportedVersion } from './stored-query.ts'

export interface QueryRuntime extends Runtime {
  readonly functions: FunctionRegistry
}

export interface CompiledQuery extends QueryTopology {
  /** The logical plan, for `explain`. */
  readonly root: ProjectStep
}

/** The logical plan depends only on what the query has stored, so every server gets the same. */
export function replan(query: PersistentQuery, functions: FunctionRegistry): ProjectStep {
  const root = planIfSupported(query, functions)
  if (root === undefined) throw unsupportedVersion(query, functions)
  return root
}

export function compilePersistentQuery(
  query: PersistentQuery,
  runtime: Omit<QueryRuntime, 'properties'>,
): CompiledQuery {
  const root = replan(query, runtime.functions)
  const source = query.sources[0] as Source
  // A source table stores its header and computed columns like values.
  const columns = source.columns.map((column) =>
    column.role === 'key' ? column : { ...column, role: 'value' as const },
  )
  const target = query.sink ?? { ...source, columns }
  const { properties, sink } = query
  const ordering = query.ordering ?? (query.writesVersions ? 'inPlace' : undefined)
  // An ordered table emits the versions that a later join by event time would need. EMIT FINAL is
  // ordered by default, so its ordering is no sign of a join. A windowed table has no versions.
  const isFinal = allSteps(root).some((step) => step.kind === 'aggregate' && step.emitsFinal)
  const mayBeJoined = query.writesVersions || (ordering !== undefined && !isFinal)
  const emitsVersions = mayBeJoined && root.isTable && target.window === undefined
  return {
    ...persistentTopology(root, target, sink && { ordering, emitsVersions }, {
      ...runtime,
      properties,
      isStored: true,
      createdAt: query.createdAt,
      skips: query.skips?.map(({ id }) => id),
      decisions: decisionsOf(query),
    }),
    root,
  }
}

export interface PushQuery extends CompiledQuery {
  readonly columns: readonly Pick<Column, 'name' | 'type'>[]
  readonly sources: readonly Source[]
}

/** `LIMIT` is left to the caller. */
export function compilePushQuery(
  query: Query,
  catalog: Catalog,
  runtime: QueryRuntime,
  onRow: RowListener,
): PushQuery {
  const { functions } = runtime
  const stateTtlMs = defaultStateTtlMs(runtime.properties)
  const semantics = semanticsOf(runtime.properties)
  const context = { ...catalog, sources: withWriters(catalog), functions, semantics, stateTtlMs }
  const plan = planQuery(query, { ...context, decisions: currentDecisions }, false)
  const columns = plan.valueColumns.map(({ name, expression }) => ({ name, type: expression.type }))
  return {
    ...transientTopology(plan, { ...runtime, createdAt: runtime.now() }, onRow),
    root: plan.root,
    sources: plan.sources,
    columns,
  }
}
