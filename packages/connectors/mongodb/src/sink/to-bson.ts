import {
  type DataSchema,
  Decimal,
  hasType,
  isStruct,
  parseJson,
  type SchemaAndValue,
  stringifyJson,
  Temporal,
  type Value,
} from '@naru/data'
import { formatDecimal, timeCounts } from '@naru/data/internal'
import { BSON } from 'mongodb'

type Struct = Record<string, Value>

/** Text that starts with a brace is Extended JSON, and bytes are BSON. */
export function toBson({ schema, value }: SchemaAndValue): unknown {
  if (Buffer.isBuffer(value))
    return BSON.deserialize(value, { promoteValues: false, bsonRegExp: true })
  if (typeof value === 'string' && /^\s*\{/.test(value)) return convert(null, parseJson(value))
  return convert(schema, value)
}

function convert(schema: DataSchema | null, value: Value): unknown {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return value
  if (typeof value === 'number') {
    if (schema?.type.startsWith('float') || !Number.isSafeInteger(value))
      return new BSON.Double(value)
    return hasType.int32(value) ? value : BigInt(value)
  }
  if (typeof value === 'bigint')
    return hasType.int64(value) ? value : new BSON.Decimal128(`${value}`)
  if (Buffer.isBuffer(value)) return value
  if (value instanceof Decimal) {
    return new BSON.Decimal128(
      schema?.type === 'decimal' ? formatDecimal(value, schema.scale) : `${value}`,
    )
  }
  if (Array.isArray(value)) return value.map((item) => convert(itemSchemaOf(schema), item))
  if (isStruct(value)) return convertObject(schema, value as Struct)
  return dateAt(epochMsOf(value))
}

function itemSchemaOf(schema: DataSchema | null): DataSchema | null {
  if (schema?.type !== 'map') return schema?.type === 'array' ? schema.items : null
  const key = { name: 'key', schema: schema.keys }
  return { type: 'struct', fields: [key, { name: 'value', schema: schema.values }] }
}

const extendedJsonKey =
  /^\$(oid|date|number(Int|Long|Double|Decimal)|binary|uuid|timestamp|regex|regularExpression|minKey|maxKey|code|symbol)$/

function convertObject(schema: DataSchema | null, struct: Struct): unknown {
  if (schema?.type === 'struct') {
    return Object.fromEntries(
      schema.fields.map(({ name, schema: field }) => [name, convert(field, struct[name] ?? null)]),
    )
  }
  const entries = Object.entries(struct)
  if (schema === null && extendedJsonKey.test(entries[0]?.[0] ?? '')) {
    const legacy = typeof struct['$binary'] === 'string' || typeof struct['$date'] === 'number'
    return BSON.EJSON.parse(stringifyJson(struct), { relaxed: false, legacy })
  }
  const values = schema?.type === 'map' ? schema.values : null
  return Object.fromEntries(entries.map(([name, item]) => [name, convert(values, item)]))
}

function epochMsOf(time: Value): number {
  if (time instanceof Temporal.PlainDate) return timeCounts.date.toCount(time) * 86_400_000
  return timeCounts[time instanceof Temporal.PlainTime ? 'time' : 'timestamp'].toCount(time)
}

const dateAt = (ms: number) => BSON.EJSON.deserialize({ $date: { $numberLong: `${ms}` } })
