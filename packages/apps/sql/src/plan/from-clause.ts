import type { Definitions } from '../analyzer/checker.ts'
import { columnsOf, Scope, type ScopeColumn } from '../analyzer/scope.ts'
import { type Catalog, findSource } from '../catalog/catalog.ts'
import { keyColumns, type Source, systemColumns } from '../catalog/source.ts'
import { type Span, SqlError } from '../errors.ts'
import { usesRegistry } from '../formats/capabilities.ts'
import type { Query, Relation } from '../parser/ast.ts'
import { planJoin, type Side } from './joins.ts'
import { NameGenerator } from './select-list.ts'
import type { Keyed, SourceStep } from './steps.ts'

export interface PlannerContext extends Definitions, Pick<Catalog, 'sources'> {}

export interface FromClause extends Keyed {
  readonly scope: Scope
  readonly sources: readonly Source[]
}

const maxJoins = 32

export function sourceStep(
  source: Source,
  isUsed: SourceStep['isUsed'],
  isStored: boolean,
): SourceStep {
  const isOpaque = usesRegistry(source.keyFormat)
  const format = isOpaque ? undefined : source.keyFormat
  return {
    kind: 'source',
    source,
    isUsed,
    isStored,
    isTable: source.kind === 'TABLE',
    key: { columns: keyColumns(source), format, isOpaque, window: source.window },
    types: [...systemColumns, ...source.columns].map(({ type }) => type),
  }
}

export function planFrom(query: Query, context: PlannerContext, isPersistent: boolean): FromClause {
  const relations = [query.from, ...query.joins.map(({ relation }) => relation)]
  checkRelations(relations)
  const used = new Set<number>()
  const sideOf = (relation: Relation, offset: number): Side => {
    const source = findSource(context, relation)
    const columns = columnsOf(source, relation.alias, offset)
    // The stored rows of a table must suit the query that may replace this one.
    const isUsed = (index: number) =>
      used.has(offset + index) || (source.kind === 'TABLE' && index >= systemColumns.length)
    // Knowing the previous row, a filter can omit tombstones of rows that it never let through.
    // A persistent query may get its filter later, when it is replaced.
    const step = sourceStep(source, isUsed, isPersistent || query.where !== undefined)
    const scope = new Scope(columns)
    const keys = columns.filter(({ role }) => role === 'key')
    return { step, columns, keys: keys.map((column) => [scope.read(column, relation.at)]) }
  }
  const joined = query.joins.reduce(
    (left, join, index) =>
      planJoin(left, sideOf(join.relation, left.step.types.length), join, {
        ...context,
        used,
        number: index + 1,
      }),
    sideOf(query.from, 0),
  )
  const sources = relations.map((relation) => findSource(context, relation))
  return { ...withNamedKey(joined, used, query.from.at), sources }
}

/** Adds a column ROWKEY for the key of a join, if no column of a source is that key. */
function withNamedKey({ step, columns, keys }: Side, used: Set<number>, at: Span) {
  const named = keys.map((candidates) => candidates.filter(({ kind }) => kind === 'slot'))
  const [type] = step.key.columns.map((column) => column.type)
  if (type === undefined || named.every((candidates) => candidates.length > 0)) {
    return { step, keys: named, scope: new Scope(columns, used) }
  }
  const name = new NameGenerator(columns).next('ROWKEY')
  const column: ScopeColumn = {
    name,
    type,
    source: undefined,
    role: 'key',
    index: step.types.length - 1,
  }
  const scope = new Scope([column, ...columns], used)
  return { step, keys: [[scope.read(column, at)]], scope }
}

function checkRelations(relations: readonly Relation[]): void {
  for (const [index, { name, alias, at }] of relations.entries()) {
    if (index > maxJoins) {
      throw new SqlError('LIMIT_EXCEEDED', `A query can have at most ${maxJoins} joins`, { at })
    }
    const earlier = relations.slice(0, index)
    if (earlier.some((other) => other.name === name)) {
      const hint = 'Create a second stream or table on the same topic, and join that.'
      throw new SqlError('INVALID_JOIN', `${name} occurs more than once in the join`, { at, hint })
    }
    if (earlier.some((other) => other.alias === alias)) {
      throw new SqlError('DUPLICATE_NAME', `Duplicate alias ${alias}`, { at })
    }
  }
}
