/**
 * When a statement *widens* a column, as from INTEGER to BIGINT, the queries that read the column
 * must follow, and so must their sinks and the readers of those. All these changes join the
 * statement's command, so they take effect together. The statement is rejected if any query cannot
 * keep its state (widened-state.ts).
 */
import { describe, type Typed, unwidened } from '../analyzer/typed.ts'
import { applyCommand, type Catalog, type PersistentQuery } from '../catalog/catalog.ts'
import { formatColumns, type Source, valueColumns } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { allSteps, type ProjectStep } from '../plan/steps.ts'
import { formatType, type SqlType, sameType } from '../types/sql-type.ts'
import { widensTo } from '../types/widening.ts'
import { replan } from './compile-query.ts'
import type { Environment, NewSchema, StatementPlan } from './plan.ts'
import { schemasToRegister } from './registry-schemas.ts'
import { checkFormats, checkReplacement } from './source-rules.ts'
import { obstacleToWidening } from './widened-state.ts'

/** `source`, with those types of `types` that are wider, or itself if none is. */
function widened(source: Source, types: Source | undefined): Source {
  const columns = source.columns.map((column, index) => {
    const { name, type } = types?.columns[index] ?? column
    const isWider = name === column.name && widensTo(column.type, type)
    return isWider && !sameType(column.type, type) ? { ...column, type } : column
  })
  return columns.some((it, index) => it !== source.columns[index]) ? { ...source, columns } : source
}

function withValueTypes(sink: Source, types: readonly SqlType[]): Source {
  const values = valueColumns(sink)
  const columns = sink.columns.map((it) => ({ ...it, type: types[values.indexOf(it)] ?? it.type }))
  return { ...sink, columns }
}

export async function withWidenedQueries(
  plan: StatementPlan,
  catalog: Catalog,
  environment: Environment,
): Promise<StatementPlan> {
  const { command = {} } = plan
  const changed = new Map(
    command.sources?.flatMap(([name, source]) => {
      const existing = catalog.sources.get(name)
      return source && existing && widened(existing, source) !== existing ? [[name, source]] : []
    }),
  )
  if (changed.size === 0) return plan
  const next = applyCommand(catalog, command)
  const queries = new Map<string, PersistentQuery>()
  // Types only grow, so this ends even if queries form a cycle.
  for (let isChanging = true; isChanging;) {
    isChanging = false
    for (const original of next.queries.values()) {
      const current = queries.get(original.id) ?? original
      const query = await naming(original, () => widenQuery(current, changed, environment))
      if (query === current) continue
      isChanging = true
      queries.set(query.id, query)
      const sink = query.isDefining ? next.sources.get(query.sink?.name ?? '') : undefined
      if (sink && widened(sink, query.sink) !== sink)
        changed.set(sink.name, widened(sink, query.sink))
    }
  }
  const schemas: NewSchema[] = [...(plan.registerSchemas ?? [])]
  for (const [id, query] of queries) {
    const original = next.queries.get(id) as PersistentQuery
    schemas.push(...(await naming(original, () => checkQuery(original, query, environment))))
  }
  const ids = [...queries.keys()].join(', ')
  return {
    ...plan,
    message: ids ? `${plan.message}. Updated ${ids}` : plan.message,
    command: {
      ...command,
      sources: [...new Map([...(command.sources ?? []), ...changed])],
      queries: [...new Map([...(command.queries ?? []), ...queries])],
    },
    registerSchemas: schemas,
    widenedQueries: [...queries.keys()],
  }
}

/** Returns `query` itself if nothing that it reads or writes has changed. */
function widenQuery(
  query: PersistentQuery,
  changed: ReadonlyMap<string, Source>,
  { functions }: Environment,
): PersistentQuery {
  const update = (source: Source) => widened(source, changed.get(source.name))
  const sources = query.sources.map(update)
  const sink = query.sink && update(query.sink)
  if (sink === query.sink && sources.every((it, index) => it === query.sources[index])) return query
  const next = { ...query, sources, sink }
  if (sink === undefined || !query.isDefining) return next
  return { ...next, sink: widened(sink, withValueTypes(sink, replan(next, functions).types)) }
}

/** Returns the schemas that the sink needs. */
async function checkQuery(
  original: PersistentQuery,
  query: PersistentQuery,
  environment: Environment,
): Promise<NewSchema[]> {
  const { functions } = environment
  const root = replan(query, functions)
  const before = replan(original, functions)
  const obstacle = obstacleToWidening(before, root, query) ?? narrowedColumn(before, root)
  if (obstacle !== undefined) throw new SqlError('INCOMPATIBLE_UPGRADE', obstacle)
  const { sink } = query
  if (sink === undefined || original.sink === undefined) return []
  const yielded = formatColumns(withValueTypes(sink, root.types).columns)
  if (yielded !== formatColumns(sink.columns)) {
    const message = `It would yield (${yielded}), but ${sink.name} has (${formatColumns(sink.columns)})`
    throw new SqlError('INCOMPATIBLE_UPGRADE', message)
  }
  if (sink === original.sink) return []
  checkReplacement(original.sink, sink)
  checkFormats(sink)
  return schemasToRegister(sink, true, environment)
}

/**
 * `INSERT INTO` may narrow a number, but would then stop at the first value that the column is
 * widened for. A sum is exempt, because its type says little about its size.
 */
function narrowedColumn(before: ProjectStep, after: ProjectStep): string | undefined {
  if (allSteps(after).some(({ kind }) => kind === 'aggregate')) return undefined
  const narrows = (node: Typed | undefined) =>
    node !== undefined && !widensTo(unwidened(node).type, node.type)
  const column = after.columns.find((it, index) => narrows(it) && !narrows(before.columns[index]))
  return column && `It would narrow ${describe(unwidened(column))} to ${formatType(column.type)}`
}

/** Names the query in an error, and drops the position, which is not in the user's statement. */
async function naming<T>(query: PersistentQuery, run: () => T | Promise<T>): Promise<T> {
  try {
    return await run()
  } catch (error) {
    if (!(error instanceof SqlError)) throw error
    const { id, sink, isDefining } = query
    const remedy = isDefining
      ? `Drop ${sink?.name} with DELETE TOPIC, widen the column, and create it again.`
      : `Widen the column of ${sink?.name} first, or terminate ${id}.`
    const message = `Query ${id} cannot continue with the wider column. ${error.message}`
    throw new SqlError('INCOMPATIBLE_UPGRADE', message, { hint: remedy })
  }
}
