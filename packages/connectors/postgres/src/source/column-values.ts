/** The values that do not come from a row. */
import { type DataSchema, Temporal, type Value } from '@naru/data'
import type { ColumnType } from '@naru/relational'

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

/** The placeholder for an unchanged TOAST value, in a form that fits the schema. */
export function unavailableValue(schema: DataSchema, placeholder: string): Value | undefined {
  if (schema.type === 'string') return placeholder
  if (schema.type === 'bytes') return Buffer.from(placeholder)
  if (schema.type !== 'array') return undefined
  const item = unavailableValue(schema.items, placeholder)
  if (item !== undefined) return [item]
  const bytes = [...Buffer.from(placeholder)]
  if (schema.items.type === 'int64') return bytes.map(BigInt)
  return /^(int|float)/.test(schema.items.type) ? bytes : undefined
}
