/** Fits the result of a query to the stream or table that it inserts into. */
import { convert, describe, isSame, type Typed } from '../analyzer/typed.ts'
import { assign } from '../analyzer/unify.ts'
import {
  type Column,
  formatColumns,
  keyColumns,
  recordColumns,
  type Source,
  valueColumns,
} from '../catalog/source.ts'
import { type Span, SqlError } from '../errors.ts'
import type { Semantics } from '../semantics.ts'
import { isCoercible, narrowsExactly } from '../types/coercion.ts'
import { formatName, formatType, isNumeric, type SqlType, sameType } from '../types/sql-type.ts'
import { widensTo } from '../types/widening.ts'
import { checkUnreserved, type Selected } from './select-list.ts'
import * as steps from './steps.ts'
import { type Selection, withKey } from './subqueries.ts'

export function planInsertion(
  declared: Source,
  selection: Selection,
  at: Span,
  semantics: Semantics,
) {
  const target = { ...declared, columns: recordColumns(declared) }
  const { selected, columns } = selection
  checkKinds(target, selection.step, at)
  checkUnreserved(selected)
  const matched = matchedByName(target, selection) ?? matchedByPosition(target, selected, at)
  const writtenTo = (column: Column) => matched[target.columns.indexOf(column)] as Selected
  const read = (column: Column) =>
    converted(columns[selected.indexOf(writtenTo(column))] as Typed, column, semantics)
  const named = (column: Column) => ({
    ...writtenTo(column),
    name: column.name,
    expression: read(column),
  })
  const [keys, values] = [keyColumns(target), valueColumns(target)]
  const positions = keys.map((column) => keyPositionOf(selection, writtenTo(column)))
  const keyed = withTargetKey(target, selection, keys.map(read), positions)
  return {
    root: steps.project(keyed, values.map(read)),
    keyColumns: keys.map(named),
    valueColumns: values.map(named),
    keyPositions: values.map(() => -1),
  }
}

function checkKinds({ name, kind, isSink }: Source, { isTable }: steps.Step, at: Span): void {
  const reject = (message: string, hint: string) => {
    throw new SqlError('WRONG_SOURCE_KIND', message, { at, hint })
  }
  if (isTable !== (kind === 'TABLE')) {
    const [result, hint] = isTable
      ? ['table', 'Insert it into a table from CREATE SINK TABLE.']
      : ['stream', 'Insert it into a stream, or make it a table with GROUP BY.']
    reject(`The result of the query is a ${result}, but ${name} is a ${kind.toLowerCase()}`, hint)
  }
  if (isTable && !isSink) {
    reject(
      `A query can only insert into a sink table, which ${name} is not`,
      'Declare it with CREATE SINK TABLE, or use CREATE TABLE ... AS SELECT.',
    )
  }
}

const keyPositionOf = ({ keys }: Selection, { expression }: Selected) =>
  keys.findIndex((candidates) => candidates.some((key) => isSame(key, expression)))

/** In ksqlDB, columns have the names of the target's, and a key can be selected at any position. */
function matchedByName(target: Source, selection: Selection): Selected[] | undefined {
  const { selected } = selection
  const keyNames = new Set(keyColumns(target).map(({ name }) => name))
  const values = selected.filter(({ name }) => !keyNames.has(name))
  const isMatch =
    selected.length === target.columns.length &&
    values.length === valueColumns(target).length &&
    valueColumns(target).every(({ name }, index) => name === values[index]?.name)
  const byName = new Map(selected.map((each) => [each.name, each]))
  return isMatch ? target.columns.map(({ name }) => byName.get(name) as Selected) : undefined
}

/** Standard SQL ignores the names. One that belongs to another position is a likely mistake. */
function matchedByPosition(target: Source, selected: readonly Selected[], at: Span) {
  const { name, columns } = target
  if (selected.length !== columns.length) {
    const message = `${name} has ${columns.length} columns (${formatColumns(columns)}), but the query yields ${selected.length}`
    throw new SqlError('SCHEMA_MISMATCH', message, { at })
  }
  const names = new Set(columns.map((column) => column.name))
  for (const [index, own] of selected.entries()) {
    const expected = (columns[index] as Column).name
    if (own.name === expected || !names.has(own.name)) continue
    const message = `${formatName(own.name)} is at the position of the column ${formatName(expected)} of ${name}`
    const hint = `Reorder the SELECT list, or confirm it with AS ${formatName(expected)}.`
    throw new SqlError('SCHEMA_MISMATCH', message, { at: own.at, hint })
  }
  return selected
}

const isAssignable = (from: SqlType, to: SqlType) =>
  isCoercible(from, to) || narrowsExactly(from, to)

function converted(value: Typed, { name, type }: Column, semantics: Semantics): Typed {
  // As in PostgreSQL, a narrower column accepts each value that fits.
  if (semantics === 'standard' && widensTo(value.type, type, isAssignable))
    return convert(value, type)
  const result = sameType(value.type, type) ? value : widened(value, type)
  if (result !== undefined) return result
  const message = `Column ${formatName(name)} is ${formatType(type)}, got ${describe(value)}`
  throw new SqlError('SCHEMA_MISMATCH', message, {
    at: value.syntax.at,
    hint: 'Use CAST to convert it.',
  })
}

/** A DECIMAL may have more digits before the point. A value that needs them then fails. */
function widened(value: Typed, type: SqlType): Typed | undefined {
  const from = value.type
  if (from.kind === 'DECIMAL' && type.kind === 'DECIMAL' && from.scale <= type.scale)
    return convert(value, type)
  const isWidening = isNumeric(type) || (type.kind === from.kind && isCoercible(from, type))
  return isWidening ? assign(value, type) : undefined
}

/** @param positions For each of `keys`, which column of the query's own key it is, or -1. */
function withTargetKey(
  target: Source,
  { step, keys: own }: Selection,
  keys: readonly Typed[],
  positions: readonly number[],
): steps.Step {
  const types = keys.map(({ type }) => type)
  const key = steps.internalKey(types, keys.length === 0 ? undefined : step.key.window)
  const isSameKey = own.length === keys.length && own.every((_, i) => positions.includes(i))
  if (keys.length === 0 || (isSameKey && positions.every((position, i) => position === i)))
    return withKey(step, key)
  if (isSameKey) return steps.convertKey(step, steps.scattered(key), positions)
  if (!step.isTable)
    return { ...steps.outputOf(step), kind: 'rekey', input: step, keys, key: steps.scattered(key) }
  // With any other key, the deletion of one row could remove another.
  const expected = own.map(([first]) => (first ? describe(first) : 'a column that is not selected'))
  const message = `The primary key of ${target.name} must be the key of the query: ${expected.join(', ')}`
  throw new SqlError('INVALID_KEY', message, { at: keys[0]?.syntax.at })
}
