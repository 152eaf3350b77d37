import { Decimal, stringifyJson, Temporal, type Value } from '@naru/serdes'
import type { DataSchema, StructSchema } from '../schema.ts'

export function struct(fields: Record<string, DataSchema>, name?: string): StructSchema {
  const list = Object.entries(fields).map(([field, schema]) => ({ name: field, schema }))
  return name === undefined
    ? { type: 'struct', fields: list }
    : { type: 'struct', fields: list, name }
}

const row = { ...struct({ id: { type: 'int32' } }, 'shop.Row'), optional: true }

export const allTypes = struct(
  {
    flag: { type: 'boolean' },
    tiny: { type: 'int8' },
    small: { type: 'int16' },
    int: { type: 'int32' },
    long: { type: 'int64' },
    float: { type: 'float32' },
    double: { type: 'float64' },
    text: { type: 'string' },
    bytes: { type: 'bytes' },
    price: { type: 'decimal', scale: 2, precision: 30 },
    date: { type: 'date' },
    time: { type: 'time' },
    at: { type: 'timestamp' },
    list: { type: 'array', items: { type: 'int64' } },
    byName: { type: 'map', keys: { type: 'string' }, values: { type: 'date' } },
    byNullable: { type: 'map', keys: { type: 'string', optional: true }, values: { type: 'int8' } },
    byId: { type: 'map', keys: { type: 'int32' }, values: { type: 'string' } },
    before: row,
    after: row,
  },
  'shop.All',
)

export const allValues = {
  flag: true,
  tiny: -128,
  small: 32_767,
  int: -5,
  long: 9_007_199_254_740_993n,
  float: Math.fround(0.1),
  double: 1e10,
  text: 'a"é\n',
  bytes: Buffer.from([0, 255]),
  price: new Decimal('-1234567890123456789012.10'),
  date: new Temporal.PlainDate(1969, 12, 31),
  time: new Temporal.PlainTime(1, 2, 3, 4),
  at: Temporal.Instant.fromEpochMilliseconds(1_700_000_000_123),
  list: [1n, -2n],
  byName: { a: new Temporal.PlainDate(2024, 2, 29) },
  byNullable: { b: 1 },
  byId: [{ key: 1, value: 'one' }],
  before: null,
  after: { id: 1 },
} satisfies Value

/** Distinguishes bigints from numbers, and compares times and decimals by value. */
export function comparable(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(comparable)
  if (value === null || typeof value !== 'object' || Buffer.isBuffer(value)) return value
  if (Object.getPrototypeOf(value) !== Object.prototype) {
    return `${Object.prototype.toString.call(value)} ${stringifyJson(value)}`
  }
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, comparable(item)]))
}
