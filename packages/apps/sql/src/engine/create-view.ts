/** `CREATE VIEW` and `DROP VIEW`. */
import { type Catalog, defaultStateTtlMs, stateTtlKey } from '../catalog/catalog.ts'
import { checkViewLength, type View, viewsOf } from '../catalog/views.ts'
import { SqlError } from '../errors.ts'
import type { Expression, Name, Query, StatementOf, TypeSyntax } from '../parser/ast.ts'
import { literal } from '../parser/literals.ts'
import { allQueries, checkExpansion, nodesOf, selectAllFrom } from '../parser/queries.ts'
import { INTEGER } from '../types/sql-type.ts'
import { millisPerDay } from '../types/value.ts'
import { compilePushQuery, type PushQuery } from './compile-query.ts'
import type { Environment, StatementPlan } from './plan.ts'
import { checkNameSyntax, titleOf } from './source-rules.ts'

/**
 * Compiles the query of a view as a subquery, to validate it and find its columns. A TTL and the
 * limit of a row number are up to each query that reads the view, so any value will do here.
 */
export function compileView(
  query: Query,
  catalog: Catalog,
  environment: Pick<Environment, 'functions' | 'properties' | 'registry'>,
): PushQuery {
  const { at } = query
  const isFirst = (name: string): Expression => ({
    kind: 'comparison',
    operator: '=',
    operands: [
      { kind: 'column', source: undefined, name, operands: [], at },
      literal(INTEGER, 1, at),
    ],
    at,
  })
  const [where] = query.select.flatMap((item) =>
    item.kind === 'rowNumber' && item.alias ? isFirst(item.alias) : [],
  )
  const ttlMs = defaultStateTtlMs(environment.properties) ?? millisPerDay
  const properties = { ...environment.properties, [stateTtlKey]: ttlMs }
  const runtime = { ...environment, properties, now: () => 0, log: () => {} }
  const reader = checkExpansion({ ...selectAllFrom([query], at), where })
  return compilePushQuery(reader, catalog, runtime, () => {})
}

export function planCreateView(
  statement: StatementOf<'createView'>,
  catalog: Catalog,
  environment: Environment,
): StatementPlan {
  const { query, text, orReplace, ifNotExists } = statement
  const { name, at } = statement.view
  checkNameSyntax(statement.view)
  const source = catalog.sources.get(name)
  if (source) throw new SqlError('ALREADY_EXISTS', `${titleOf(source)} already exists`, { at })
  const existing = catalog.views.get(name)
  if (existing !== undefined && (ifNotExists || !orReplace)) {
    const message = `View ${name} already exists`
    if (ifNotExists) return { message, command: undefined }
    throw new SqlError('ALREADY_EXISTS', message, { at, hint: 'Use CREATE OR REPLACE.' })
  }
  // A script can be run again, although its later views use its earlier ones.
  if (existing?.statement !== text) checkUnusedByViews(catalog, 'views', statement.view)
  const used = viewsOf(query, catalog.views)
  if (used.some((view) => view === existing))
    throw new SqlError('INVALID_QUERY', `View ${name} cannot read itself`, { at })
  const { sources } = compileView(query, catalog, environment)
  const view: View = {
    name,
    statement: text,
    sources: sources.map((it) => it.name),
    views: used.map((it) => it.name),
    types: customTypesOf(query, catalog),
  }
  checkViewLength([view, ...used], at)
  const outdated = queryIdsWith(catalog, (copy) => copy.name === name && copy.statement !== text)
  const warning = `The former definition of ${name} still applies to ${outdated.join(', ')}. Replace each query, with START_FROM if it has state.`
  return {
    message: `View ${name} created`,
    warnings: outdated.length > 0 ? [warning] : [],
    command: { views: [[name, view]] },
    reads: sources.map(({ topic }) => topic),
  }
}

export function planDropView(
  { view, ifExists }: StatementOf<'dropView'>,
  catalog: Catalog,
): StatementPlan {
  const { name, at } = view
  if (!catalog.views.has(name)) {
    const message = `View ${name} does not exist`
    if (ifExists) return { message, command: undefined }
    throw new SqlError('UNKNOWN_SOURCE', message, { at, hint: 'SHOW VIEWS lists them.' })
  }
  checkUnusedByViews(catalog, 'views', view)
  const readers = queryIdsWith(catalog, (copy) => copy.name === name)
  if (readers.length > 0) {
    const hint = 'Terminate those queries first.'
    throw new SqlError('IN_USE', `View ${name} is used by ${readers.join(', ')}`, { at, hint })
  }
  return { message: `View ${name} dropped`, command: { views: [[name, null]] } }
}

export function checkUnusedByViews(
  { views }: Catalog,
  kind: 'sources' | 'views' | 'types',
  { name, at }: Name,
): void {
  const users = [...views.values()].flatMap((view) => (view[kind].includes(name) ? view.name : []))
  if (users.length === 0) return
  const hint = 'Drop those views first.'
  throw new SqlError('IN_USE', `${name} is used by ${users.join(', ')}`, { at, hint })
}

const queryIdsWith = ({ queries }: Catalog, matches: (copy: View) => boolean) =>
  [...queries.values()].flatMap(({ id, views }) => (views?.some(matches) ? id : []))

function customTypesOf(query: Query, { types }: Catalog): string[] {
  const namesOf = (type: TypeSyntax): string[] => {
    if (type.kind === 'named') return types.has(type.name) ? [type.name] : []
    if (type.kind === 'struct') return type.fields.flatMap((field) => namesOf(field.type))
    return (type.kind === 'array' ? [type.item] : [type.key, type.value]).flatMap(namesOf)
  }
  const nodes = allQueries(query).flatMap(nodesOf)
  return [...new Set(nodes.flatMap((node) => (node.kind === 'cast' ? namesOf(node.type) : [])))]
}
