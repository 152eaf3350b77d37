/** Debezium's mapping of PostgreSQL's types, from the text format of the source's sessions. */
import { DataError } from '@naru/connect-api'
import {
  binaryType,
  bitsType,
  type ColumnType,
  dateType,
  decimalType,
  enumType,
  namedString,
  pointSchema,
  primitiveTypes,
  timestampType,
  timeType,
  zonedTimestampType,
} from '@naru/relational'
import { parse as parseArray } from 'postgres-array'
import { parseMoney } from '../money.ts'
import type { SourceConfig } from './source-config.ts'
import {
  formatZonedTimestamp,
  intervalType,
  microDuration,
  offsetTime,
  zonedTime,
} from './time-types.ts'

/** A row of `pg_type`. */
export interface PostgresType {
  readonly name: string
  /** `b` for a base type or an array, `d` for a domain, `e` for an enum, `r` for a range. */
  readonly kind: string
  /** A domain's modifier of its base type. */
  readonly modifier: number
  readonly labels: readonly string[]
  /** The element type of an array, or the base type of a domain. */
  readonly inner?: PostgresType | undefined
}

/** What the events of a column must stay compatible with. */
export interface Usage {
  readonly isKey: boolean
  /** Whether its topic already has it with a semantic type (kept-types.ts). */
  hasHad(type: string): boolean
}

const { string } = primitiveTypes
const json = namedString('io.debezium.data.Json')
const boolean: ColumnType = {
  schema: { type: 'boolean' },
  convert: (text) => text[0] === 't' || text === '1',
}
const textTypes = 'bpchar char varchar text name citext inet cidr macaddr macaddr8'.split(' ')

const point: ColumnType = {
  schema: pointSchema,
  convert(text) {
    const [x = 0, y = 0] = text.slice(1, -1).split(',').map(Number)
    const coordinates = new Uint8Array(Float64Array.of(x, y).buffer)
    return { x, y, wkb: Buffer.concat([Buffer.of(1, 1, 0, 0, 0), coordinates]), srid: null }
  },
}

function hstoreToJson(text: string): string {
  const unquote = (quoted = '') => quoted.slice(1, -1).replace(/\\(.)/gs, '$1')
  const pairs = text.matchAll(/("(?:[^"\\]|\\.)*")=>("(?:[^"\\]|\\.)*"|NULL)/gs)
  const quote = (quoted?: string) => JSON.stringify(unquote(quoted))
  const members = pairs.map(
    ([, key, value]) => `${quote(key)}:${value === 'NULL' ? 'null' : quote(value)}`,
  )
  return `{${[...members].join(',')}}`
}

const fixedTypes = new Map<string, ColumnType>([
  ...textTypes.map((name) => [name, string] as const),
  ['bool', boolean],
  ['int2', primitiveTypes.int16],
  ['int4', primitiveTypes.int32],
  ['int8', primitiveTypes.int64],
  ['oid', primitiveTypes.int64],
  ['float4', primitiveTypes.float32],
  ['float8', primitiveTypes.float64],
  ['json', json],
  ['jsonb', json],
  ['hstore', { ...json, convert: hstoreToJson }],
  ['xml', namedString('io.debezium.data.Xml')],
  ['uuid', namedString('io.debezium.data.Uuid')],
  ['ltree', namedString('io.debezium.data.Ltree')],
  ['tsvector', namedString('io.debezium.data.Tsvector')],
  ['point', point],
])

/** Whether `columnType` asks what the topic has had. */
export function dependsOnTopic({ name, inner }: PostgresType): boolean {
  return inner === undefined ? name === 'interval' || name === 'varbit' : dependsOnTopic(inner)
}

/** Returns undefined if the type is not supported. `modifier` is -1 if the column has none. */
export function columnType(
  config: SourceConfig,
  type: PostgresType,
  modifier: number,
  usage: Usage,
): ColumnType | undefined {
  const known = knownType(config, type, modifier, usage)
  const mode = config['include.unknown.datatypes']
  if (known !== undefined || mode === 'false') return known
  return mode === '' ? string : from(binaryType(config), (text) => Buffer.from(text))
}

function knownType(
  config: SourceConfig,
  type: PostgresType,
  modifier: number,
  usage: Usage,
): ColumnType | undefined {
  if (type.kind === 'e') return enumType(type.labels)
  if (type.kind === 'r') return string
  if (type.inner !== undefined) {
    if (type.kind === 'd') return knownType(config, type.inner, type.modifier, usage)
    const items = knownType(config, type.inner, modifier, usage)
    return items && arrayType(items)
  }
  const precision = modifier < 0 ? 6 : modifier
  switch (type.name) {
    case 'numeric':
      return numericType(config, modifier)
    case 'money':
      return from(decimalType(config, undefined, 2), parseMoney)
    case 'bytea':
      return from(binaryType(config), (text) => Buffer.from(text.slice(2), 'hex'))
    case 'bit':
    case 'varbit': {
      if (modifier === 1) return boolean
      const bits = from(bitsType(modifier < 0 ? 2 ** 31 - 1 : modifier), parseBits)
      // Debezium's type does not have the length of each value.
      return type.name === 'bit' || usage.hasHad(bits.schema.name as string) ? bits : string
    }
    case 'date':
      return dateType(config)
    case 'time':
      return timeType(config, precision)
    case 'timestamp':
      return timestampType(config, precision)
    case 'timestamptz':
      return zonedTimestampType((text) => formatZonedTimestamp(text, precision))
    case 'timetz':
      return usage.isKey ? zonedTime : offsetTime
    case 'interval':
      return intervalType(config, usage.hasHad(microDuration))
    default:
      return fixedTypes.get(type.name)
  }
}

function from<Raw>(
  { convert, ...type }: ColumnType<Raw>,
  parse: (text: string) => Raw,
): ColumnType {
  return { ...type, convert: (text) => convert(parse(text)) }
}

function numericType(config: SourceConfig, modifier: number): ColumnType {
  if (modifier < 0) return decimalType(config)
  // After a 4-byte header length, the modifier packs the precision and a signed 11-bit scale.
  const scale = ((modifier - 4) << 21) >> 21
  return scale < 0 ? decimalType(config) : decimalType(config, (modifier - 4) >> 16, scale)
}

function parseBits(text: string): Buffer {
  const value = BigInt(`0b0${text}`)
  const hex = value === 0n ? '' : value.toString(16)
  return Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex')
}

function arrayType({ schema, convert }: ColumnType): ColumnType {
  return {
    schema: { type: 'array', items: { ...schema, optional: true } },
    convert(text) {
      if (text.startsWith('[')) throw new DataError('an array must start at index 1')
      return parseArray(text).map((item) => {
        if (Array.isArray(item)) throw new DataError('multidimensional arrays are not supported')
        return item === null ? null : convert(item)
      })
    },
  }
}
