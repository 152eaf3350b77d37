import type { ComparisonOperator } from '../parser/ast.ts'
import { type Comparator, comparatorOf, valuesEqual } from '../types/compare.ts'
import type { SqlType } from '../types/sql-type.ts'
import type { SqlValue } from '../types/value.ts'
export function comparisonOf(
  operator: ComparisonOperator,
  type: SqlType,
): (a: SqlValue, b: SqlValue) => boolean {
  if (operator === '=') return valuesEqual
  const compare = comparatorOf(type) as Comparator
  // NaN is neither less than, equal to nor greater than anything.
  const isOrdered = (a: SqlValue, b: SqlValue) => !Number.isNaN(a) && !Number.isNaN(b)
  if (operator === '<') return (a, b) => compare(a, b) < 0 && isOrdered(a, b)
  if (operator === '>') return (a, b) => compare(a, b) > 0 && isOrdered(a, b)
  if (operator === '<=') return (a, b) => compare(a, b) <= 0 && isOrdered(a, b)
  if (operator === '>=') return (a, b) => compare(a, b) >= 0 && isOrdered(a, b)
  return (a, b) => !valuesEqual(a, b)
}
