/**
 * Checks the expression of a computed column, as in `ts AS TO_TIMESTAMP_LTZ(seconds, 0)`. Such a
 * column is the event time of its source. Every reader must derive the same time from a record, so
 * the expression can use only the record's columns and deterministic built-in functions.
 */
import { currentDecisions } from '../catalog/decisions.ts'
import type { Column } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { builtInFunctions } from '../functions/built-in.ts'
import type { Expression } from '../parser/ast.ts'
import type { Semantics } from '../semantics.ts'
import { check } from './checker.ts'
import { Scope } from './scope.ts'
import { findAll, type Typed, textOf } from './typed.ts'

/** Returns an expression over a row of `columns`. */
export function checkComputedTime(
  expression: Expression,
  columns: readonly Column[],
  semantics: Semantics,
): Typed {
  const scope = new Scope(
    columns.map(({ name, type, role }, index) => ({ name, type, role, index, source: undefined })),
  )
  const definitions = { functions: builtInFunctions, types: new Map(), decisions: currentDecisions }
  const typed = check(expression, { ...definitions, semantics, scope })
  const [unfit] = findAll(typed, dependsOnMoreThanRecord)
  if (unfit === undefined) return typed
  const message = `A computed column must depend only on the columns of its record, got ${textOf(unfit)}`
  throw new SqlError('INVALID_TIMESTAMP_COLUMN', message, { at: unfit.syntax.at })
}

/** The functions that read the clock or are random, such as NOW(), have no arguments. */
const dependsOnMoreThanRecord = (node: Typed) =>
  node.kind === 'over' ||
  (node.kind === 'call' && (node.definition.kind !== 'scalar' || node.operands.length === 0))
