/** Traversal of queries. */
import { type Span, SqlError } from '../errors.ts'
import type { Expression, Query, Relation, SelectItem, SourceRelation } from './ast.ts'
import { descendants } from './expressions.ts'

const maxRelations = 100
const maxRepeatedNodes = 100_000
const charactersPerNode = 256

export function relationsOf({ from, joins }: Query): Relation[] {
  return [from, ...joins.map(({ relation }) => relation)]
}

export const defaultAlias = 'SUBQUERY'

/** `SELECT * FROM (a UNION ALL b ...)`. */
export function selectAllFrom(branches: readonly Query[], at: Span): Query {
  return {
    select: [{ kind: 'all', source: undefined, at }],
    from: { kind: 'subquery', branches, alias: defaultAlias, at },
    joins: [],
    window: undefined,
    where: undefined,
    groupBy: [],
    partitionBy: [],
    having: undefined,
    emit: undefined,
    limit: undefined,
    at,
  }
}

const subqueriesOf = (query: Query) =>
  relationsOf(query).flatMap((relation) => (relation.kind === 'subquery' ? relation.branches : []))

/** `query` and all queries within it. One from a `WITH` clause occurs once for each use. */
export const allQueries = (query: Query): Query[] => [
  query,
  ...subqueriesOf(query).flatMap(allQueries),
]

/** Every mention of a stream or table, at any depth. */
export function sourceRelationsOf(query: Query): SourceRelation[] {
  return allQueries(query)
    .flatMap(relationsOf)
    .filter((relation) => relation.kind === 'source')
}

export function expressionsOfItem(item: SelectItem): Expression[] {
  if (item.kind === 'all') return []
  if (item.kind === 'allFields') return [item.struct]
  if (item.kind === 'single') return [item.expression]
  return [...item.partitionBy, ...item.orderBy.map(({ expression }) => expression)]
}

/** All nodes of the expressions in the query's own clauses. */
export function nodesOf(query: Query): Expression[] {
  const { select, joins, where = [], groupBy, partitionBy, having = [] } = query
  const conditions = joins.flatMap(({ on, asOf }) => (asOf ? [asOf, on] : on))
  const unnested = relationsOf(query).flatMap((it) => (it.kind === 'unnest' ? it.argument : []))
  return select
    .flatMap(expressionsOfItem)
    .concat(conditions, unnested, where, groupBy, partitionBy, having)
    .flatMap(descendants)
}

/** The operands of a chain of `AND`s. */
export function conjunctsOf(condition: Expression | undefined): Expression[] {
  if (condition === undefined) return []
  const isConjunction = condition.kind === 'logical' && condition.operator === 'AND'
  return isConjunction ? condition.operands.flatMap(conjunctsOf) : [condition]
}

/** The size of a node without its operands. A long string counts as many nodes. */
export function weightOf(node: Expression): number {
  const length = node.kind === 'literal' && typeof node.value === 'string' ? node.value.length : 0
  return 1 + Math.floor(length / charactersPerNode)
}

/** A `WITH` query is planned once per use, so a short text can describe an exponential plan. */
export function checkExpansion(root: Query): Query {
  const seen = new Set<Query>()
  let relations = 0
  let repeatedNodes = 0
  const reject = (message: string) => {
    const hint =
      'Each use of a view or a WITH query counts. Store a shared result with CREATE ... AS SELECT.'
    throw new SqlError('LIMIT_EXCEEDED', message, { at: root.at, hint })
  }
  const visit = (query: Query) => {
    relations += 1 + query.joins.length
    if (relations > maxRelations)
      reject(`A statement can have at most ${maxRelations} sources and subqueries`)
    if (seen.has(query)) {
      repeatedNodes += nodesOf(query).reduce((sum, node) => sum + weightOf(node), 0)
    }
    if (repeatedNodes > maxRepeatedNodes)
      reject(`Views and WITH queries can repeat at most ${maxRepeatedNodes} nodes of expressions`)
    seen.add(query)
    for (const subquery of subqueriesOf(query)) visit(subquery)
  }
  visit(root)
  return root
}
