import { EvaluationError } from '../errors.ts'
import type { Semantics } from '../semantics.ts'
import { fingerprint } from './compare.ts'
import { type DecimalType, type SqlType, type StructType, sameType } from './sql-type.ts'
import * as text from './text.ts'
import {
  Decimal,
  fitBigint,
  fitDecimal,
  fitInteger,
  millisPerDay,
  type Row,
  type SqlMap,
  type SqlValue,
} from './value.ts'

/** Maps NULL to NULL, and throws an `EvaluationError` for a value that it cannot convert. */
export type Converter = (value: SqlValue) => SqlValue

type Conversion = (value: never) => SqlValue

export const identity: Converter = (value) => value

const truncate = (value: Decimal) => BigInt(value.toFixed(0, Decimal.ROUND_DOWN))

function truncateDouble(value: number): bigint {
  if (Number.isFinite(value)) return BigInt(Math.trunc(value))
  throw new EvaluationError(`${value} is not an integer`)
}

function toBoolean(value: string): boolean {
  const parsed = text.parseBoolean(value)
  if (parsed === undefined) throw text.invalid(value, 'a BOOLEAN')
  return parsed
}

/** Narrowing cuts off a fraction, and fails if the integer part does not fit. */
const conversions: Readonly<Record<string, Conversion>> = {
  'INTEGER BIGINT': (value: number) => BigInt(value),
  'INTEGER DOUBLE': identity,
  'BIGINT INTEGER': fitInteger,
  'BIGINT DOUBLE': (value: bigint) => Number(value),
  'DECIMAL INTEGER': (value: Decimal) => fitInteger(truncate(value)),
  'DECIMAL BIGINT': (value: Decimal) => fitBigint(truncate(value)),
  'DECIMAL DOUBLE': (value: Decimal) => value.toNumber(),
  'DOUBLE INTEGER': (value: number) => fitInteger(truncateDouble(value)),
  'DOUBLE BIGINT': (value: number) => fitBigint(truncateDouble(value)),
  'STRING BOOLEAN': toBoolean,
  'STRING INTEGER': text.parseInteger,
  'STRING BIGINT': text.parseBigint,
  'STRING DOUBLE': text.parseDouble,
  'STRING DATE': text.parseDate,
  'STRING TIME': text.parseTime,
  'STRING TIMESTAMP': text.parseTimestamp,
  'DATE TIMESTAMP': (days: number) => days * millisPerDay,
  'TIMESTAMP DATE': (millis: number) => Math.floor(millis / millisPerDay),
  'TIMESTAMP TIME': (millis: number) => ((millis % millisPerDay) + millisPerDay) % millisPerDay,
}

/** The implementation of `CAST`, or undefined if there is none between the types. */
export function castBetween(
  from: SqlType,
  to: SqlType,
  semantics?: Semantics,
): Converter | undefined {
  if (from.kind === 'NULL' || sameType(from, to)) return identity
  const convert = conversionBetween(from, to, semantics)
  return convert && ((value) => (value === null ? null : convert(value as never)))
}

function conversionBetween(
  from: SqlType,
  to: SqlType,
  semantics?: Semantics,
): Conversion | undefined {
  if (to.kind === 'STRING') {
    return from.kind === 'BYTES' ? undefined : (value) => text.formatValue(value, from, semantics)
  }
  if (to.kind === 'DECIMAL') return toDecimal(from, to)
  if (from.kind === 'ARRAY' && to.kind === 'ARRAY') {
    const item = castBetween(from.item, to.item, semantics)
    return item && ((items: Row) => items.map(item))
  }
  if (from.kind === 'MAP' && to.kind === 'MAP') {
    const key = castBetween(from.key, to.key, semantics)
    const value = castBetween(from.value, to.value, semantics)
    return key && value && toMap(key, value, semantics)
  }
  if (from.kind === 'STRUCT' && to.kind === 'STRUCT') return toStruct(from, to, semantics)
  return conversions[`${from.kind} ${to.kind}`]
}

function toMap(key: Converter, value: Converter, semantics?: Semantics): Conversion {
  return (map: SqlMap) => {
    const entries = [...map].map(([k, v]) => [key(k), value(v)] as const)
    const mayMerge = key !== identity && semantics !== 'ksqldb'
    if (mayMerge && new Set(entries.map(([k]) => fingerprint(k))).size < entries.length)
      throw new EvaluationError('Different keys of the map become equal')
    return new Map(entries)
  }
}

function toDecimal({ kind }: SqlType, to: DecimalType): Conversion | undefined {
  if (kind === 'DECIMAL') return (value: Decimal) => fitDecimal(value, to)
  if (kind === 'STRING') return (value: string) => fitDecimal(text.parseDecimal(value), to)
  if (kind !== 'INTEGER' && kind !== 'BIGINT' && kind !== 'DOUBLE') return undefined
  return (value: number | bigint) => {
    if (!Number.isFinite(Number(value))) throw new EvaluationError(`${value} is not a DECIMAL`)
    return fitDecimal(new Decimal(String(value)), to)
  }
}

/** Fields are matched by name. Those that the source lacks become NULL. */
function toStruct(from: StructType, to: StructType, semantics?: Semantics): Conversion | undefined {
  const readers: ((struct: Row) => SqlValue)[] = []
  for (const { name, type } of to.fields) {
    const index = from.fields.findIndex((field) => field.name === name)
    const source = from.fields[index]
    const convert = source === undefined ? identity : castBetween(source.type, type, semantics)
    if (convert === undefined) return undefined
    readers.push((struct) => convert(struct[index] ?? null))
  }
  return (struct: Row) => readers.map((read) => read(struct))
}
