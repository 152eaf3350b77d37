/** A view is a named query, which takes the place of its name as a subquery. */
import { type Span, SqlError } from '../errors.ts'
import type { Query, Relation, StatementOf } from '../parser/ast.ts'
import { parseEmbedded } from '../parser/parse.ts'
import { checkExpansion, sourceRelationsOf } from '../parser/queries.ts'

/**
 * Nothing that a view uses can be dropped, and no view that it uses can be changed. Its lists
 * therefore stay complete, which authorization relies on, and views cannot form a cycle.
 */
export interface View {
  readonly name: string
  /** `CREATE VIEW`. */
  readonly statement: string
  /** The names of the streams and tables that it reads, also through other views. */
  readonly sources: readonly string[]
  /** The names of the views that it reads, also through each other. */
  readonly views: readonly string[]
  /** The names of the custom types in its own statement. */
  readonly types: readonly string[]
}

export type Views = ReadonlyMap<string, View>

/** The server's main thread parses the views of a SELECT, in order to choose a thread for it. */
const maxTotalLength = 50_000

/** Bounds the views that one statement uses. */
export function checkViewLength(views: readonly View[], at: Span): void {
  const length = views.reduce((sum, { statement }) => sum + statement.length, 0)
  if (length <= maxTotalLength) return
  const message = `The views of a statement must have <= ${maxTotalLength} characters, got ${length}`
  throw new SqlError('LIMIT_EXCEEDED', message, { at })
}

/** The views that a query reads, also through each other. */
export function viewsOf(query: Query, views: Views): View[] {
  const names = sourceRelationsOf(query).flatMap(({ name }) => [
    name,
    ...(views.get(name)?.views ?? []),
  ])
  return [...new Set(names)].flatMap((name) => views.get(name) ?? [])
}

/** Replaces views with subqueries. An error within one has the position of the view's name. */
export function expandViews(root: Query, views: Views): Query {
  const used = viewsOf(root, views)
  if (used.length === 0) return root
  checkViewLength(used, root.at)
  // All uses of a query share one object, so the work is linear, and `checkExpansion` sees repeats.
  const expanded = new Map<Query | View, Query>()
  const expand = (origin: Query | View, at: Span): Query => {
    const known = expanded.get(origin)
    if (known !== undefined) return known
    const query =
      'statement' in origin
        ? (parseEmbedded(origin.statement, at) as StatementOf<'createView'>).query
        : origin
    const from = replace(query.from) as Query['from']
    const joins = query.joins.map((join) => ({ ...join, relation: replace(join.relation) }))
    const result = { ...query, from, joins }
    expanded.set(origin, result)
    return result
  }
  const replace = (relation: Relation): Relation => {
    const { at } = relation
    if (relation.kind === 'subquery')
      return { ...relation, branches: relation.branches.map((branch) => expand(branch, at)) }
    const view = relation.kind === 'source' ? views.get(relation.name) : undefined
    return view ? { ...relation, kind: 'subquery', branches: [expand(view, at)] } : relation
  }
  return checkExpansion(expand(root, root.at))
}
