import { commonType } from '../../types/coercion.ts'
import { valuesEqual } from '../../types/compare.ts'
import * as types from '../../types/sql-type.ts'
import type { SqlValue } from '../../types/value.ts'
import {
  acceptingNull,
  choosing,
  extremeOf,
  fixed,
  requireOrder,
  scalar,
  T,
  variadic,
} from '../builders.ts'
import { ANY_DECIMAL, type ScalarOverload } from '../definition.ts'

const { INTEGER, BIGINT, DOUBLE, STRING, BYTES, DATE, TIME, TIMESTAMP } = types

const firstValue = choosing([T, T], (operands, row) => {
  for (const operand of operands) {
    const value = operand(row)
    if (value !== null) return value
  }
  return null
})

function extremes(sign: 1 | -1): ScalarOverload[] {
  return [INTEGER, BIGINT, ANY_DECIMAL, DOUBLE, STRING, BYTES, DATE, TIME, TIMESTAMP].map((type) =>
    variadic({
      parameters: [type, type],
      returns:
        type === ANY_DECIMAL ? (call) => call.types.reduce((a, b) => commonType(a, b) ?? a) : type,
      create({ returnType }) {
        const compare = requireOrder(returnType)
        return (...values: SqlValue[]) => extremeOf(values, compare, sign)
      },
    }),
  )
}

export const conditionalFunctions = [
  scalar('COALESCE', 'The first argument that is not NULL.', variadic(firstValue)),
  scalar('IFNULL', 'The first argument, or the second if the first is NULL.', firstValue),
  scalar(
    'NULLIF',
    'NULL if the arguments are equal, otherwise the first.',
    acceptingNull(fixed([T, T], T, (a: SqlValue, b: SqlValue) => (valuesEqual(a, b) ? null : a))),
  ),
  scalar('GREATEST', 'The greatest argument that is not NULL.', extremes(1)),
  scalar('LEAST', 'The least argument that is not NULL.', extremes(-1)),
  scalar(
    'ELT',
    'The string at a position among the other arguments, counting from 1.',
    variadic(
      fixed([INTEGER, STRING], STRING, (n: number, ...texts: string[]) => texts[n - 1] ?? null),
    ),
  ),
  scalar(
    'FIELD',
    'The position of the first argument among the others, or 0.',
    variadic(
      fixed([STRING, STRING], INTEGER, (text: string | null, ...texts: string[]) =>
        text === null ? 0 : texts.indexOf(text) + 1,
      ),
    ),
  ),
  scalar(
    'AS_VALUE',
    'Copies a key column into the value of a row.',
    fixed([T], T, (value: SqlValue) => value),
  ),
]
