/** Types the nodes whose operands have been checked, and which need no scope. */
import { didYouMean, SqlError } from '../errors.ts'
import type { Expression } from '../parser/ast.ts'
import { pairsOf } from '../parser/expressions.ts'
import * as types from '../types/sql-type.ts'
import { arithmetic, comparable, expectType, mismatch, subscript } from './operators.ts'
import { checkUnique } from './type-syntax.ts'
import { describe, type Operation, type Typed } from './typed.ts'
import { unify } from './unify.ts'

type Syntax<Kind> = Extract<Expression, { kind: Kind }>

export function operation(
  syntax: Exclude<
    Expression,
    {
      kind:
        | 'literal'
        | 'interval'
        | 'column'
        | 'call'
        | 'filtered'
        | 'over'
        | 'namedOver'
        | 'lambda'
        | 'cast'
    }
  >,
  operands: readonly Typed[],
): Typed {
  const [a, b] = operands as [Typed, Typed]
  const all = (subject: string, type: types.SqlType) =>
    operands.map((operand) => expectType(subject, type, operand))
  const predicate = (operation: Operation, operands: readonly Typed[]): Typed => ({
    ...operation,
    type: types.BOOLEAN,
    operands,
    syntax,
  })
  switch (syntax.kind) {
    case 'arithmetic':
      return arithmetic(syntax.operator, a, b, syntax)
    case 'sign':
      if (!types.isNumeric(a.type))
        throw mismatch(`A sign requires a number, got ${describe(a)}`, syntax)
      return syntax.operator === '+' ? a : { kind: 'negate', type: a.type, operands, syntax }
    case 'comparison': {
      const { kind, operator } = syntax
      return predicate({ kind, operator }, comparable(operator, operands, syntax))
    }
    case 'between':
      return predicate({ kind: 'between' }, comparable('BETWEEN', operands, syntax))
    case 'logical':
      return predicate(
        { kind: 'logical', operator: syntax.operator },
        all(syntax.operator, types.BOOLEAN),
      )
    case 'not':
      return predicate({ kind: 'not' }, all('NOT', types.BOOLEAN))
    case 'isNull':
      return predicate({ kind: 'isNull' }, operands)
    case 'in':
      return predicate({ kind: 'in' }, unify(operands).items)
    case 'like':
      if (syntax.escape !== undefined && [...syntax.escape].length !== 1) {
        throw new SqlError('INVALID_VALUE', `ESCAPE must be one character, got '${syntax.escape}'`)
      }
      return predicate(
        { kind: 'like', escape: syntax.escape, operator: syntax.operator },
        all(syntax.operator, types.STRING),
      )
    case 'subscript':
      return subscript(a, b, syntax)
    case 'field':
      return fieldOf(a, syntax)
    case 'array': {
      const { type, items } = typedItems('elements of an array', operands)
      return { kind: 'array', type: types.arrayOf(type), operands: items, syntax }
    }
    case 'map':
      return mapOf(operands, syntax)
    case 'struct': {
      checkUnique(
        'field',
        syntax.names.map((name) => ({ name, at: syntax.at })),
      )
      const fields = operands.map(({ type }, i) => ({ name: syntax.names[i] as string, type }))
      return { kind: 'struct', type: types.structOf(fields), operands, syntax }
    }
    default:
      return caseOf(operands, syntax)
  }
}

export function fieldOf(struct: Typed, syntax: Syntax<'field'>): Typed {
  if (struct.type.kind !== 'STRUCT') {
    throw mismatch(`-> requires a STRUCT, got ${describe(struct)}`, syntax)
  }
  const { fields } = struct.type
  const index = fields.findIndex(({ name }) => name === syntax.name)
  const field = fields[index]
  if (field) return { kind: 'field', index, type: field.type, operands: [struct], syntax }
  const hint = didYouMean(
    syntax.name,
    fields.map(({ name }) => types.formatName(name)),
  )
  const message = `${describe(struct)} has no field ${types.formatName(syntax.name)}`
  throw new SqlError('UNKNOWN_FIELD', message, { hint })
}

function typedItems(subject: string, operands: readonly Typed[]) {
  const unified = unify(operands)
  if (unified.type.kind !== 'NULL') return unified
  throw new SqlError('UNTYPED_NULL', `Cannot infer a type for the ${subject}: none or all NULL`, {
    hint: 'Give one a type, as in CAST(NULL AS STRING).',
  })
}

function mapOf(operands: readonly Typed[], syntax: Expression): Typed {
  const entries = pairsOf(operands)
  const keys = typedItems(
    'keys of a map',
    entries.map(([key]) => key),
  )
  const values = typedItems(
    'values of a map',
    entries.map(([, value]) => value),
  )
  const converted = keys.items.flatMap((key, index) => [key, values.items[index] as Typed])
  return { kind: 'map', type: types.mapOf(keys.type, values.type), operands: converted, syntax }
}

function caseOf(operands: readonly Typed[], syntax: Expression): Typed {
  const isResult = (index: number) => index % 2 === 1 || index === operands.length - 1
  const { type, items } = typedItems(
    'results of CASE',
    operands.filter((_, i) => isResult(i)),
  )
  const converted = operands.map((operand, index) =>
    isResult(index) ? (items[index >> 1] as Typed) : expectType('WHEN', types.BOOLEAN, operand),
  )
  return { kind: 'case', type, operands: converted, syntax }
}
