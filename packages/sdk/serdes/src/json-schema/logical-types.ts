/** The types that a JSON Schema declares with `format` or with Kafka Connect's annotations. */
import { toDecimal } from '../values/decimal.ts'
import { type Struct, toBytes, toDouble, toInt64, toText } from '../values/primitives.ts'
import {
  fromUnits,
  instant,
  plainDate,
  plainTime,
  type TimeType,
  type TimeUnit,
  toUnits,
} from '../values/time.ts'

export interface LogicalType {
  encode(value: unknown): unknown
  decode(json: unknown): unknown
}

const symmetric = (convert: (value: unknown) => unknown) => ({ encode: convert, decode: convert })

const isoText = (type: TimeType): LogicalType => ({
  encode: (value) => (typeof value === 'string' ? value : String(type.parse(value))),
  decode: type.parse,
})

const count = (type: TimeType, unit: TimeUnit): LogicalType => ({
  encode: (value) => toUnits(type, unit, value),
  decode: (json) => fromUnits(type, unit, json),
})

const base64: LogicalType = {
  encode: (value) => (typeof value === 'string' ? value : toBytes(value)),
  decode: (json) => Buffer.from(toText(json), 'base64'),
}

const connect = 'org.apache.kafka.connect.data'

/** The first row whose JSON type and annotation match applies. */
const rules: readonly [type: string, keyword: string, value: string, LogicalType][] = [
  ['number', 'title', `${connect}.Decimal`, symmetric(toDecimal)],
  ['integer', 'title', `${connect}.Timestamp`, count(instant, 'millisecond')],
  ['integer', 'title', `${connect}.Date`, count(plainDate, 'day')],
  ['integer', 'title', `${connect}.Time`, count(plainTime, 'millisecond')],
  ['integer', 'connect.type', 'int64', symmetric(toInt64)],
  ['number', 'connect.type', 'float64', symmetric(toDouble)],
  ['string', 'connect.type', 'bytes', base64],
  ['string', 'contentEncoding', 'base64', base64],
  ['integer', 'format', 'int64', symmetric(toInt64)],
  ['number', 'format', 'double', symmetric(toDouble)],
  ['number', 'format', 'decimal', symmetric(toDecimal)],
  ['string', 'format', 'date-time', isoText(instant)],
  ['string', 'format', 'date', isoText(plainDate)],
]

export function logicalTypeOf(schema: Struct): LogicalType | undefined {
  const types = [schema['type']].flat().filter((type) => type !== 'null')
  if (types.length !== 1) return undefined
  return rules.find(([type, keyword, value]) => type === types[0] && schema[keyword] === value)?.[3]
}
