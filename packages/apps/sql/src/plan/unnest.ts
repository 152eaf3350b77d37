/**
 * `UNNEST` in a FROM clause is written as a join, but needs no state. Its plan is a table function
 * that yields a struct for each element, and a projection that makes columns of the fields.
 */
import { check } from '../analyzer/checker.ts'
import { fieldOf } from '../analyzer/operations.ts'
import { expectType, mismatch } from '../analyzer/operators.ts'
import { resolveCall } from '../analyzer/overloads.ts'
import { Scope, type ScopeColumn } from '../analyzer/scope.ts'
import { checkUnique } from '../analyzer/type-syntax.ts'
import { describe, slot, type Typed } from '../analyzer/typed.ts'
import { SqlError } from '../errors.ts'
import { ANY, type TableFunction } from '../functions/definition.ts'
import type { Expression, Join, Unnest } from '../parser/ast.ts'
import { BOOLEAN, type Field, INTEGER, structOf } from '../types/sql-type.ts'
import type { Row, SqlMap } from '../types/value.ts'
import { explode } from './clauses.ts'
import { filter } from './filters.ts'
import type { Side } from './joins.ts'
import type { Planning } from './planning.ts'
import { checkPlacement, checkTyped } from './rules.ts'
import { project } from './steps.ts'

/** The columns that a collection yields, and its rows of them. */
interface Elements {
  readonly fields: readonly Field[]
  rowsOf(collection: Row | SqlMap): Row[]
}

export function planUnnest(left: Side, unnest: Unnest, join: Join, planning: Planning): Side {
  checkJoin(join)
  const { alias, at } = unnest
  const argument = check(unnest.argument, { ...planning, scope: new Scope(left.columns) })
  const elements = elementsOf(checkTyped(checkPlacement('UNNEST', argument)), unnest)
  const fields = namedFields(elements, unnest)
  const definition = tableFunctionOf({ ...elements, fields }, unnest, join)
  const syntax: Expression = {
    kind: 'call',
    name: definition.name,
    operands: [unnest.argument],
    at,
  }
  const call = resolveCall(definition, [argument], syntax)
  const { step, lift } = explode(left.step, [call])

  const names = new Map(left.columns.map(({ index, name }) => [index, name]))
  const columnOf = (name = '_'): Expression => ({
    kind: 'column',
    source: undefined,
    name,
    operands: [],
    at,
  })
  const kept = left.step.types.map((type, i) => slot(i, { type, syntax: columnOf(names.get(i)) }))
  const added = fields.map(({ name }) =>
    fieldOf(lift(call), { kind: 'field', name, operands: [columnOf(alias)], at }),
  )
  const columns = left.columns.concat(
    fields.map(
      (field, i): ScopeColumn => ({
        ...field,
        source: alias,
        role: 'value',
        index: kept.length + i,
      }),
    ),
  )
  const side = { step: project(step, [...kept, ...added]), columns, keys: left.keys }
  if (isTrue(join.on)) return side
  const on = expectType('ON', BOOLEAN, check(join.on, { ...planning, scope: new Scope(columns) }))
  return { ...side, step: filter(side.step, checkPlacement('ON', on)) }
}

const isTrue = (condition: Expression) => condition.kind === 'literal' && condition.value === true

function checkJoin({ type, on, within, asOf, historyRetentionMs, at }: Join): void {
  const hasTime = (within ?? asOf ?? historyRetentionMs) !== undefined
  if (!hasTime && (type === 'INNER' || (type === 'LEFT' && isTrue(on)))) return
  const message = 'UNNEST requires a plain inner join, or a left join ON TRUE'
  const hint = 'To keep only some elements, unnest FILTER(array, x => condition).'
  throw new SqlError('INVALID_JOIN', message, { at, hint })
}

function elementsOf(argument: Typed, { alias, columnNames, hasOrdinality }: Unnest): Elements {
  const { type } = argument
  if (type.kind === 'MAP') {
    const fields = [
      { name: 'KEY', type: type.key },
      { name: 'VALUE', type: type.value },
    ]
    return { fields, rowsOf: (map: SqlMap) => [...map] }
  }
  if (type.kind !== 'ARRAY')
    throw mismatch(`UNNEST requires an ARRAY or a MAP, got ${describe(argument)}`, argument.syntax)
  const fields = type.item.kind === 'STRUCT' ? type.item.fields : []
  const hasOneName = columnNames.length === (hasOrdinality ? 2 : 1)
  if (fields.length === 0 || (hasOneName && fields.length > 1))
    return {
      fields: [{ name: alias, type: type.item }],
      rowsOf: (items: Row) => items.map((item) => [item]),
    }
  const nulls = fields.map(() => null)
  return { fields, rowsOf: (items: Row) => items.map((item) => (item as Row | null) ?? nulls) }
}

function namedFields(elements: Elements, { columnNames, hasOrdinality, at }: Unnest): Field[] {
  const fields = elements.fields.concat(hasOrdinality ? { name: 'ORDINALITY', type: INTEGER } : [])
  if (columnNames.length > 0 && columnNames.length !== fields.length) {
    const message = `UNNEST requires ${fields.length} column names, got ${columnNames.length}`
    throw new SqlError('SCHEMA_MISMATCH', message, { at })
  }
  const named = fields.map(({ name, type }, i) => ({ name: columnNames[i]?.name ?? name, type }))
  checkUnique(
    'column',
    named.map(({ name }) => ({ name, at })),
  )
  return named
}

function tableFunctionOf(
  { fields, rowsOf }: Elements,
  { hasOrdinality }: Unnest,
  { type }: Join,
): TableFunction {
  const apply = (collection: Row | SqlMap | null) => {
    const rows = collection === null ? [] : rowsOf(collection)
    if (rows.length === 0 && type === 'LEFT') return [null]
    return hasOrdinality ? rows.map((row, index) => [...row, index + 1]) : rows
  }
  return {
    kind: 'table',
    name: type === 'LEFT' ? 'OUTER_UNNEST' : 'UNNEST',
    description: 'Yields a struct for each element.',
    overloads: [
      { parameters: [ANY], returns: structOf(fields), acceptsNull: true, create: () => apply },
    ],
  }
}
