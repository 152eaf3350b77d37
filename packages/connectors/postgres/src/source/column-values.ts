/** The values that do not come from a row. */
import { Temporal, type Value } from '@naru/data'
import { type ColumnType, type InitialValue, unknownValue } from '@naru/relational'
import { parse as parseArray } from 'postgres-array'
import type { CatalogColumn } from './catalog-columns.ts'

const literal = /^\(?(?:'((?:[^']|'')*)'|(-?[\d.]+|true|false))\)?(?:::[\w ."(),]+)*$/

/** What Debezium puts in place of a default that a function computes, by semantic type or type. */
const computedDefaults: Readonly<Record<string, Value>> = {
  'io.debezium.time.ZonedTimestamp': '1970-01-01T00:00:00.000000Z',
  'io.debezium.time.ZonedTime': '00:00:00Z',
  'io.debezium.data.Uuid': '00000000-0000-0000-0000-000000000000',
  'io.debezium.data.Json': '{}',
  int16: 0,
  int32: 0,
  int64: 0n,
  float32: 0,
  float64: 0,
  string: '',
  timestamp: new Temporal.Instant(0n),
  date: new Temporal.PlainDate(1970, 1, 1),
}

/** The schema's default for a column's default expression. */
export function columnDefault(
  { schema, convert }: ColumnType,
  expression: string,
): Value | undefined {
  if (['struct', 'array', 'bytes'].includes(schema.type) || expression.startsWith('NULL')) {
    return undefined
  }
  const match = literal.exec(expression)
  if (match === null) return computedDefaults[schema.name ?? ''] ?? computedDefaults[schema.type]
  try {
    return convert(match[2] ?? match[1]?.replaceAll("''", "'") ?? '')
  } catch {
    // The column has had another type since, or the schema cannot represent the default.
    return undefined
  }
}

/** The value of the rows that are older than a column. Undefined if there can be none. */
export function initialValue(
  type: ColumnType,
  typeOid: number,
  { column, isRewritten }: { readonly column: CatalogColumn; readonly isRewritten: boolean },
): InitialValue | undefined {
  const { missingValue, default: expression } = column
  if (missingValue !== null) {
    // The text has the format of the column's type. That of a `timestamp` is no `timestamptz`.
    if (column.typeOid !== typeOid) return unknownValue
    try {
      // The only element is a string even for an array, which PostgreSQL quotes.
      const [text = null] = parseArray(missingValue) as (string | null)[]
      return text === null ? null : type.convert(text)
    } catch {
      return unknownValue
    }
  }
  if (!column.isAltered) return undefined
  if (column.isGenerated || column.isIdentity) return unknownValue
  if (!isRewritten) return null
  // A volatile default rewrites the table, and any rewrite erases the stored value.
  if (expression === null) return column.isRequired ? unknownValue : null
  return (literal.test(expression) ? columnDefault(type, expression) : undefined) ?? unknownValue
}
