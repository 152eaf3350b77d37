import { isUtf8 } from 'node:buffer'
import { Temporal } from '@naru/serdes'
import { isStruct } from '@naru/serdes/internal'
import { jsonWriter } from '../json/writer.ts'
import type { DataSchema, SchemaAndValue } from '../schema.ts'
import { displayText } from '../values/display.ts'
import { reporting } from '../values/paths.ts'
import { nanosPerUnit, temporalNanosOf } from '../values/time-units.ts'
import { hasType } from '../values/validate.ts'
import { nullData, type SyncConverter } from './converter.ts'

/** The bytes of a header as they were on the wire. Other bytes are written as Base64. */
export const rawHeaderSchema: DataSchema = { type: 'bytes', name: 'naru.RawHeader' }

/**
 * Kafka's `SimpleHeaderConverter`: text, whose type is inferred on reading. Text has another type
 * than `string` only if it is written back unchanged, so an id such as `007` is preserved.
 */
export const simpleHeaderConverter: SyncConverter = {
  serialize(_topic, data) {
    if (data.value === null) return null
    const isRaw = data.schema?.name === rawHeaderSchema.name && Buffer.isBuffer(data.value)
    return isRaw ? (data.value as Buffer) : Buffer.from(format(data))
  },
  deserialize(_topic, bytes) {
    if (bytes === null) return nullData
    if (!isUtf8(bytes)) return { schema: rawHeaderSchema, value: bytes }
    const text = bytes.toString()
    const typed = text.length <= 30 ? parse(text) : undefined
    return typed && format(typed) === text ? typed : { schema: schemas.string, value: text }
  },
}

const schemas = {
  boolean: { type: 'boolean' },
  int8: { type: 'int8' },
  int16: { type: 'int16' },
  int32: { type: 'int32' },
  int64: { type: 'int64' },
  float64: { type: 'float64' },
  string: { type: 'string' },
  date: { type: 'date' },
  time: { type: 'time' },
  timestamp: { type: 'timestamp' },
} as const

/** Java's three digits, unless the time has more. */
const digitsOf = (time: Temporal.Instant | Temporal.PlainTime) =>
  (temporalNanosOf(time) as bigint) % nanosPerUnit.millis === 0n
    ? ({ fractionalSecondDigits: 3 } as const)
    : {}

const format = reporting((data: SchemaAndValue): string => {
  const { schema, value } = data
  if (value instanceof Temporal.Instant) return value.toString(digitsOf(value))
  if (value instanceof Temporal.PlainTime) return `${value.toString(digitsOf(value))}Z`
  if (!Array.isArray(value) && !isStruct(value)) return displayText(data)
  return jsonWriter(schema, { decimalFormat: 'numeric', replaceNullWithDefault: false })(value)
})

function parse(text: string): SchemaAndValue | undefined {
  if (text === 'true' || text === 'false')
    return { schema: schemas.boolean, value: text === 'true' }
  if (/^-?\d+$/.test(text)) {
    const type = (['int8', 'int16', 'int32'] as const).find((name) => hasType[name](Number(text)))
    if (type !== undefined) return { schema: schemas[type], value: Number(text) }
    return hasType.int64(BigInt(text)) ? { schema: schemas.int64, value: BigInt(text) } : undefined
  }
  if (/^-?\d+\.\d+(E-?\d+)?$/.test(text)) return { schema: schemas.float64, value: Number(text) }
  if (!/^\d[\d:.TZ-]{9,}$/.test(text)) return undefined
  try {
    if (text.includes('T')) return { schema: schemas.timestamp, value: Temporal.Instant.from(text) }
    if (!text.endsWith('Z')) return { schema: schemas.date, value: Temporal.PlainDate.from(text) }
    return { schema: schemas.time, value: Temporal.PlainTime.from(text.slice(0, -1)) }
  } catch {
    return undefined
  }
}
