/** Makes a condition find the row of one key, despite MySQL's implicit conversions. */
import type { ColumnLimits, SqlValue } from '@naru/relational'

/** MySQL compares a number with a string, or with a FLOAT, as doubles. */
export function comparand(value: SqlValue, limits: ColumnLimits): SqlValue {
  const isNumber = typeof value === 'number' || typeof value === 'bigint'
  switch (limits.kind) {
    case 'integer':
    case 'decimal': {
      const digits = typeof value === 'string' && /^(-?\d{1,65})(\.0*)?$/.exec(value)?.[1]
      return digits ? BigInt(digits) : value
    }
    case 'float':
      // FLOAT(M, D) compares only its digits.
      return isNumber && limits.bits === 32 && limits.scale === undefined
        ? Math.fround(Number(value))
        : value
    case 'characters':
    case 'bytes':
      return isNumber ? String(value) : value
    default:
      return value
  }
}

export function exactText(expression: string, type: string): string {
  const text = `CONVERT(${expression} USING utf8mb4)`
  return `CAST(${type.startsWith('char') ? `RTRIM(${text})` : text} AS BINARY)`
}
