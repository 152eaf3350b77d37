import { type AvroType, printJson } from '@naru/schemas/avro'
import { mismatch } from '../errors.ts'
import { memoize } from '../memoize.ts'
import { decimalFromBytes, decimalToBytes, maxDigits, toDecimal } from '../values/decimal.ts'
import { toBytes, toText } from '../values/primitives.ts'
import {
  duration,
  fromUnits,
  instant,
  plainDate,
  plainDateTime,
  plainTime,
  type TimeType,
  type TimeUnit,
  toUnits,
} from '../values/time.ts'

/** Converts between a value and the underlying Avro type. */
export interface LogicalType {
  /** The `tagOf` a decoded value. */
  readonly tag: string
  encode(value: unknown): unknown
  decode(datum: unknown): unknown
}

const time = (type: TimeType, unit: TimeUnit): LogicalType => ({
  tag: type.tag,
  encode: (value) => toUnits(type, unit, value),
  decode: (datum) => fromUnits(type, unit, datum),
})

function toUuid(value: unknown): string {
  if (/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(toText(value))) return value as string
  throw mismatch('a UUID', value)
}

const fixedUuid: LogicalType = {
  tag: 'String',
  encode: (value) => Buffer.from(toUuid(value).replaceAll('-', ''), 'hex'),
  decode: (datum) =>
    toBytes(datum)
      .toString('hex')
      .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
}

const fixedDuration: LogicalType = {
  tag: duration.tag,
  encode(value) {
    const span = duration.parse(value)
    const clockTime = span.with({ years: 0, months: 0, weeks: 0, days: 0 })
    const bytes = Buffer.alloc(12)
    bytes.writeUInt32LE(span.years * 12 + span.months, 0)
    bytes.writeUInt32LE(span.weeks * 7 + span.days, 4)
    bytes.writeUInt32LE(Number(toUnits(duration, 'millisecond', clockTime)), 8)
    return bytes
  },
  decode(datum) {
    const at = (offset: number) => toBytes(datum).readUInt32LE(offset)
    return Temporal.Duration.from({ months: at(0), days: at(4), milliseconds: at(8) })
  },
}

/** The conversions by logical type and underlying type. */
const logicalTypes: Readonly<Record<string, LogicalType>> = {
  'date int': time(plainDate, 'day'),
  'time-millis int': time(plainTime, 'millisecond'),
  'time-micros long': time(plainTime, 'microsecond'),
  'timestamp-millis long': time(instant, 'millisecond'),
  'timestamp-micros long': time(instant, 'microsecond'),
  'timestamp-nanos long': time(instant, 'nanosecond'),
  'local-timestamp-millis long': time(plainDateTime, 'millisecond'),
  'local-timestamp-micros long': time(plainDateTime, 'microsecond'),
  'local-timestamp-nanos long': time(plainDateTime, 'nanosecond'),
  'uuid string': { tag: 'String', encode: toUuid, decode: toText },
  'uuid fixed16': fixedUuid,
  'duration fixed12': fixedDuration,
}

/** As the specification requires, unknown and invalid logical types are ignored. */
export const logicalTypeOf = memoize((type: AvroType): LogicalType | undefined => {
  if (type.kind === 'union') return undefined
  const { kind, properties } = type
  const name = properties.get('logicalType')
  const size = kind === 'fixed' ? type.size : undefined
  if (name !== 'decimal') return logicalTypes[`${name} ${kind}${size ?? ''}`]
  const attribute = (key: string) =>
    properties.has(key) ? Number(printJson(properties.get(key) ?? null)) : 0
  const precision = attribute('precision')
  const scale = attribute('scale')
  const isValid = Number.isInteger(scale) && scale >= 0 && precision >= Math.max(scale, 1)
  if (!isValid || (kind !== 'bytes' && kind !== 'fixed')) return undefined
  if (Math.max(scale, size ?? 0) > maxDigits) return undefined
  return {
    tag: 'Decimal',
    encode: (value) => decimalToBytes(toDecimal(value), { precision, scale, size }),
    decode: (datum) => decimalFromBytes(toBytes(datum), scale),
  }
})

const amountSyntax = /^ *[+-]?(\d[\d.,]*|\.\d+)(e[+-]?\d+)? *$/i
const base64Syntax = /^([A-Za-z\d+/]{4})*[A-Za-z\d+/]{2}([A-Za-z\d+/][A-Za-z\d+/=]|==)$/

/**
 * Whether a string in Avro JSON is ambiguous. That encoding has the bytes of a decimal or a
 * duration as a string, so `"12"` means the bytes 0x31 0x32, which are the unscaled value 12594.
 * But the sender may well have meant the number 12, or base64.
 */
export function readsAsText(type: AvroType, text: string): boolean {
  const tag = logicalTypeOf(type)?.tag
  if (tag === duration.tag) return /^P[\dYMWDTHS.]+$/.test(text)
  if (tag !== 'Decimal' || text.length > maxDigits) return false
  if (type.kind === 'fixed') return amountSyntax.test(text)
  return text === '' || amountSyntax.test(text) || base64Syntax.test(text)
}
