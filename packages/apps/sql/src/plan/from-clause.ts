/** Plans a FROM clause: its sources and subqueries, joined from left to right. */
import { columnsOf, Scope, type ScopeColumn } from '../analyzer/scope.ts'
import { unwidened } from '../analyzer/typed.ts'
import { findSource } from '../catalog/catalog.ts'
import type { Decisions } from '../catalog/decisions.ts'
import { keyColumns, type Source, systemColumns } from '../catalog/source.ts'
import { type Span, SqlError } from '../errors.ts'
import { usesRegistry } from '../formats/capabilities.ts'
import type { Query, Relation, SourceRelation, Subquery } from '../parser/ast.ts'
import { planJoin, type Side } from './joins.ts'
import type { Planning } from './planning.ts'
import { NameGenerator } from './select-list.ts'
import { checkCommas, planStandardJoin, withCondition } from './standard-joins.ts'
import { convertKey, type Keyed, noKey, type SourceStep } from './steps.ts'
import type { Derived } from './subqueries.ts'
import { planUnnest } from './unnest.ts'
import { withWindows } from './window-functions.ts'

export interface FromClause extends Keyed {
  readonly scope: Scope
}

const maxJoins = 32

export function sourceStep(source: Source, isStored: boolean, decisions: Decisions): SourceStep {
  const isTable = source.kind === 'TABLE'
  const isRepartitioned = isTable && decisions.repartitionsInput
  // A table is repartitioned as it is read. If its key has several columns, that happens in the
  // engine's encoding, which the other side of a join can match even with a NULL.
  const isOpaque =
    usesRegistry(source.keyFormat) || (isRepartitioned && keyColumns(source).length > 1)
  // The stored queries of such a stream keep the key encoding with which they were created.
  const isScattered = source.partitioner === 'MIXED' && !isTable
  const format = isOpaque ? undefined : source.keyFormat
  return {
    kind: 'source',
    name: `table-${source.name}`,
    source,
    isShared: false,
    isStored,
    isRepartitioned,
    isTable,
    key: { columns: keyColumns(source), format, isOpaque, isScattered, window: source.window },
    types: [...systemColumns, ...source.columns].map(({ type }) => type),
  }
}

export function planFrom(
  query: Query,
  planning: Planning,
  planSubquery: (subquery: Subquery) => Derived,
): FromClause {
  checkRelations([query.from, ...query.joins.map(({ relation }) => relation)])
  const sourceSide = (relation: SourceRelation, offset: number): Side => {
    const source = findSource(planning, relation)
    const columns = columnsOf(source, relation.alias, offset)
    // A filtered table is stored, so that the filter knows the previous row and can omit the
    // tombstones of rows that it never let through. A persistent query always stores its tables.
    const step = {
      ...sourceStep(source, planning.isPersistent || query.where !== undefined, planning.decisions),
      name: planning.names.first('table', `-${source.name}`),
      isShared: planning.sharedTopics.has(source.topic),
    }
    const scope = new Scope(columns)
    const keys = columns.filter(({ role }) => role === 'key')
    return { step, columns, keys: keys.map((column) => [scope.read(column, relation.at)]) }
  }
  const sideOf = (relation: Query['from'], offset: number) => {
    const side =
      relation.kind === 'source'
        ? sourceSide(relation, offset)
        : derivedSide(planSubquery(relation), relation, offset)
    const { windows, alias } = relation
    return windows ? withWindows(side, windows, { alias, offset }, planning) : side
  }
  checkCommas(query.joins)
  let hasStandardJoin = query.joins.some((it) => it.isComma && it.relation.kind !== 'unnest')
  const joined = query.joins.reduce(
    (left, written, index) => {
      const { relation } = written
      if (relation.kind === 'unnest') return planUnnest(left, relation, written, planning)
      const right = sideOf(relation, left.step.types.length)
      const context = {
        ...planning,
        isFirst: index === 0,
        hasMoreJoins: index < query.joins.length - 1,
        where: query.where,
      }
      const join = withCondition(written, left, right, context)
      const standard = planStandardJoin(left, right, join, context)
      hasStandardJoin ||= standard !== undefined
      return standard ?? planJoin(left, right, join, context)
    },
    sideOf(query.from, 0),
  )
  const { step, columns } = joined
  if (!hasStandardJoin || step.isTable) return withNamedKey(joined, query.from.at)
  return { step: convertKey(step, noKey, []), keys: [], scope: new Scope(columns) }
}

function derivedSide({ step, columns, keys }: Derived, { alias, at }: Subquery, offset: number) {
  const own = columns.map(
    (column, index): ScopeColumn => ({
      ...column,
      source: alias,
      role: 'value',
      index: offset + index,
    }),
  )
  const scope = new Scope(own)
  const read = (position: number) => scope.read(own[position] as ScopeColumn, at)
  return { step, columns: own, keys: keys.map((positions) => positions.map(read)) }
}

/** Adds a column ROWKEY for each column of a join's key that is not a column of a side. */
function withNamedKey({ step, columns, keys }: Side, at: Span): FromClause {
  const join = step.kind === 'filter' ? step.input : step
  if (join.kind !== 'updatingJoin' && (join.kind !== 'join' || join.foreignKey !== undefined))
    return { step, keys, scope: new Scope(columns) }
  const names = new NameGenerator(columns)
  const named = keys.map((candidates) => candidates.filter((key) => unwidened(key).kind === 'slot'))
  const added = step.key.columns.map(({ type }, position): ScopeColumn | undefined => {
    if (named[position]?.length) return undefined
    const index = step.types.length - keys.length + position
    return { name: names.next('ROWKEY'), type, source: undefined, role: 'key', index }
  })
  const scope = new Scope([...added.filter((column) => column !== undefined), ...columns])
  const keyOf = (column: ScopeColumn | undefined, position: number) =>
    column ? [scope.read(column, at)] : (named[position] ?? [])
  return { step, keys: added.map(keyOf), scope }
}

function checkRelations(relations: readonly Relation[]): void {
  for (const [index, relation] of relations.entries()) {
    const { alias, at } = relation
    if (index > maxJoins) {
      throw new SqlError('LIMIT_EXCEEDED', `A query can have at most ${maxJoins} joins`, { at })
    }
    if (relations.slice(0, index).every((other) => other.alias !== alias)) continue
    const details = { at, hint: 'Give each side of a join its own name with AS.' }
    if (relation.kind === 'source' && relation.name === alias)
      throw new SqlError('INVALID_JOIN', `${alias} occurs more than once in the join`, details)
    throw new SqlError('DUPLICATE_NAME', `Duplicate alias ${alias}`, details)
  }
}
