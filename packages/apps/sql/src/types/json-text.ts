import { checkpoint } from '../functions/limits.ts'
import type { Semantics } from '../semantics.ts'
import type { SqlType } from './sql-type.ts'
import { formatDouble, formatValue } from './text.ts'
import type { Row, SqlMap, SqlValue } from './value.ts'

/** JSON for people and clients: numbers are exact, bytes are base64, and times are ISO 8601. */
export function formatJson(value: SqlValue, type: SqlType, semantics?: Semantics): string {
  if (value === null) return 'null'
  switch (type.kind) {
    case 'BOOLEAN':
    case 'INTEGER':
    case 'BIGINT':
    case 'DECIMAL':
      return formatValue(value, type)
    case 'DOUBLE':
      return Number.isFinite(value) ? formatDouble(value as number) : `"${value}"`
    case 'ARRAY':
      // An array can have the same large value any number of times.
      checkpoint()
      return `[${(value as Row).map((item) => formatJson(item, type.item, semantics))}]`
    case 'MAP': {
      const entries = [...(value as SqlMap)]
      return `{${entries.map(([key, item]) => member(formatValue(key, type.key, semantics), item, type.value, semantics))}}`
    }
    case 'STRUCT':
      return `{${type.fields.map((field, i) => member(field.name, (value as Row)[i] ?? null, field.type, semantics))}}`
    default:
      return JSON.stringify(formatValue(value, type, semantics))
  }
}

const member = (name: string, value: SqlValue, type: SqlType, semantics?: Semantics) =>
  `${JSON.stringify(name)}:${formatJson(value, type, semantics)}`
