/**
 * The encoding of state stores and repartition topics: a JSON array without names. It is exact for
 * every type, canonical except for maps, and needs no schema registry.
 */
import type { Serde } from '@naru/client'
import { type TextFormat, textSerde } from '@naru/streams/internal'
import { EvaluationError } from '../errors.ts'
import { PARTIAL_SUMS, type SqlType, structOf } from '../types/sql-type.ts'
import { Decimal, exactDouble, type Row, type SqlMap, type SqlValue } from '../types/value.ts'

interface Mapping {
  encode(value: never): unknown
  decode(json: never): SqlValue
}

const same: Mapping = { encode: (value) => value, decode: (json) => json }

const encode = (mapping: Mapping, value: SqlValue = null) =>
  value === null ? null : mapping.encode(value as never)
const decode = (mapping: Mapping, json: unknown = null) =>
  json === null ? null : mapping.decode(json as never)

/** Text is not finite, or was stored as a BIGINT or DECIMAL before its column was widened. */
function doubleOf(text: string): number {
  const double = exactDouble(text)
  if (double !== undefined) return double
  throw new EvaluationError(`The stored value ${text} is not exact as a DOUBLE`)
}

const doubles: Mapping = {
  encode: (value: number) => (Number.isFinite(value) ? value : String(value)),
  decode: (json: number | string) => (typeof json === 'number' ? json : doubleOf(json)),
}

/** An array of partial sums has only finite numbers. */
const partialSums: Mapping = {
  encode: (value) => (Array.isArray(value) ? value : doubles.encode(value)),
  decode: (json) => (Array.isArray(json) ? json : doubles.decode(json)),
}

function mappingOf(type: SqlType): Mapping {
  switch (type.kind) {
    case 'BIGINT':
      return {
        encode: (value: bigint) =>
          Number.isSafeInteger(Number(value)) ? Number(value) : String(value),
        decode: BigInt,
      }
    case 'DOUBLE':
      return type === PARTIAL_SUMS ? partialSums : doubles
    case 'DECIMAL':
      return { encode: String, decode: (text: string) => new Decimal(text) }
    case 'BYTES':
      return {
        encode: (value: Buffer) => value.toString('base64'),
        decode: (text: string) => Buffer.from(text, 'base64'),
      }
    case 'ARRAY': {
      const item = mappingOf(type.item)
      if (item === same) return same
      return {
        encode: (items: Row) => items.map((value) => encode(item, value)),
        decode: (items: unknown[]) => items.map((json) => decode(item, json)),
      }
    }
    case 'MAP': {
      const [key, item] = [mappingOf(type.key), mappingOf(type.value)]
      return {
        encode: (map: SqlMap) => [...map].map(([k, v]) => [encode(key, k), encode(item, v)]),
        decode: (pairs: unknown[][]) =>
          new Map(pairs.map(([k, v]) => [decode(key, k), decode(item, v)])),
      }
    }
    case 'STRUCT': {
      // A row that was stored before a column was added reads as NULL in that column.
      const fields = type.fields.map((field) => mappingOf(field.type))
      return {
        encode: (struct: Row) => fields.map((field, index) => encode(field, struct[index])),
        decode: (items: unknown[]) => fields.map((field, index) => decode(field, items[index])),
      }
    }
    default:
      return same
  }
}

export const internalSerde = (types: readonly SqlType[]): Serde<Row> =>
  textSerde(internalText(types))

export function internalText(types: readonly SqlType[]): TextFormat<Row> {
  const row = mappingOf(structOf(types.map((type) => ({ name: '', type }))))
  return {
    format: (values) => JSON.stringify(encode(row, values)),
    parse: (text) => decode(row, JSON.parse(text)) as Row,
  }
}
