/** The typing rules of operators. */
import { isWindowBound } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import type { ArithmeticOperator, Expression } from '../parser/ast.ts'
import { asDecimalType, commonType, narrowsExactly } from '../types/coercion.ts'
import * as types from '../types/sql-type.ts'
import { constant, convert, describe, type Typed } from './typed.ts'

type SqlType = types.SqlType

export function mismatch(message: string, { at }: Expression, hint?: string): SqlError {
  return new SqlError('TYPE_MISMATCH', message, { at, hint })
}

/** @param subject What requires the type, such as `WHERE`. */
export function expectType(subject: string, type: SqlType, operand: Typed): Typed {
  if (operand.type.kind === type.kind || operand.type.kind === 'NULL') return convert(operand, type)
  throw mismatch(`${subject} requires ${type.kind}, got ${describe(operand)}`, operand.syntax)
}

export function arithmetic(
  operator: ArithmeticOperator,
  a: Typed,
  b: Typed,
  syntax: Expression,
): Typed {
  const common = commonType(a.type, b.type)
  if (
    common === undefined ||
    [a, b].some(({ type }) => type.kind === 'NULL') ||
    !(types.isNumeric(common) || (common.kind === 'STRING' && operator === '+'))
  ) {
    throw mismatch(`Cannot apply ${operator} to ${describe(a)} and ${describe(b)}`, syntax)
  }
  if (common.kind !== 'DECIMAL') {
    const operands = [convert(a, common), convert(b, common)]
    return { kind: 'arithmetic', operator, type: common, operands, syntax }
  }
  const decimalOf = ({ type }: Typed) => asDecimalType(type)
  const type = decimalResult(operator, decimalOf(a), decimalOf(b))
  const operands = [convert(a, decimalOf(a)), convert(b, decimalOf(b))]
  return { kind: 'arithmetic', operator, type, operands, syntax }
}

/** The rules of Transact-SQL, which ksqlDB follows. */
function decimalResult(operator: ArithmeticOperator, a: types.DecimalType, b: types.DecimalType) {
  const [wholeA, wholeB] = [a.precision - a.scale, b.precision - b.scale]
  const result = (whole: number, scale: number) => types.decimalOf(whole + scale, scale)
  if (operator === '*') return result(wholeA + wholeB + 1, a.scale + b.scale)
  if (operator === '/') return result(wholeA + b.scale, Math.max(6, a.scale + b.precision + 1))
  const whole = operator === '%' ? Math.min(wholeA, wholeB) : Math.max(wholeA, wholeB) + 1
  return result(whole, Math.max(a.scale, b.scale))
}

/** Converts the operands of a comparison or of BETWEEN to one type. */
export function comparable(
  operator: string,
  written: readonly Typed[],
  syntax: Expression,
): Typed[] {
  const operands = withEpochLiterals(written)
  const untyped = operands.find(({ type }) => type.kind === 'NULL')
  if (untyped !== undefined && operator !== 'IS DISTINCT FROM') {
    throw new SqlError('UNTYPED_NULL', `A comparison with NULL by ${operator} is never true`, {
      at: untyped.syntax.at,
      hint: 'Use IS NULL or IS NOT NULL.',
    })
  }
  const type = operands.reduce<SqlType | undefined>(
    (common, operand) => common && comparisonType(common, operand.type),
    types.NULL,
  )
  const described = operands.map(describe).join(' with ')
  if (type === undefined) {
    throw mismatch(`Cannot compare ${described}`, syntax, 'Use CAST to convert one side.')
  }
  if (types.isContainer(type) && !['=', '<>', 'IS DISTINCT FROM'].includes(operator)) {
    throw mismatch(`Cannot compare ${described}: ${type.kind} values have no order`, syntax)
  }
  return operands.map((operand) => convert(operand, type))
}

function comparisonType(a: SqlType, b: SqlType): SqlType | undefined {
  const kinds = [a.kind, b.kind]
  if (kinds.includes('DATE') && kinds.includes('TIMESTAMP')) return types.TIMESTAMP
  return (kinds.includes('STRING') && [a, b].find(types.isTemporal)) || commonType(a, b)
}

/** ROWTIME and the window bounds are BIGINTs, but can be compared with a timestamp's text. */
function withEpochLiterals(operands: readonly Typed[]): readonly Typed[] {
  const isEpochColumn = ({ syntax }: Typed) =>
    syntax.kind === 'column' && (syntax.name === 'ROWTIME' || isWindowBound(syntax.name))
  if (!operands.some(isEpochColumn)) return operands
  return operands.map((operand) => {
    if (operand.kind !== 'constant' || typeof operand.value !== 'string') return operand
    const { value } = convert(operand, types.TIMESTAMP) as typeof operand
    return constant(types.BIGINT, BigInt(value as number), operand.syntax)
  })
}

export function subscript(container: Typed, index: Typed, syntax: Expression): Typed {
  const { type } = container
  if (type.kind === 'ARRAY') {
    const isWide = index.type.kind !== 'INTEGER' && narrowsExactly(index.type, types.BIGINT)
    const position = isWide
      ? convert(index, types.BIGINT)
      : expectType('An array index', types.INTEGER, index)
    return { kind: 'subscript', type: type.item, operands: [container, position], syntax }
  }
  if (type.kind !== 'MAP') {
    throw mismatch(`A subscript requires an ARRAY or a MAP, got ${describe(container)}`, syntax)
  }
  if (commonType(type.key, index.type)?.kind !== type.key.kind) {
    throw mismatch(`Expected a ${type.key.kind} key, got ${describe(index)}`, index.syntax)
  }
  const operands = [container, convert(index, type.key)]
  return { kind: 'subscript', type: type.value, operands, syntax }
}
