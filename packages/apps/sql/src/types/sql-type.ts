import { SqlError } from '../errors.ts'

export type PrimitiveKind =
  | 'BOOLEAN'
  | 'INTEGER'
  | 'BIGINT'
  | 'DOUBLE'
  | 'STRING'
  | 'BYTES'
  | 'DATE'
  | 'TIME'
  | 'TIMESTAMP'
  /** The type of a bare NULL literal, which converts to every other type. No column has it. */
  | 'NULL'

/** Types are plain JSON, so plans that contain them can be stored. */
export type SqlType = PrimitiveType | DecimalType | ArrayType | MapType | StructType

export interface PrimitiveType {
  readonly kind: PrimitiveKind
}

export interface DecimalType {
  readonly kind: 'DECIMAL'
  readonly precision: number
  readonly scale: number
}

export interface ArrayType {
  readonly kind: 'ARRAY'
  readonly item: SqlType
}

export interface MapType {
  readonly kind: 'MAP'
  readonly key: SqlType
  readonly value: SqlType
}

export interface StructType {
  readonly kind: 'STRUCT'
  readonly fields: readonly Field[]
}

export interface Field {
  readonly name: string
  readonly type: SqlType
}

export const BOOLEAN: PrimitiveType = { kind: 'BOOLEAN' }
export const INTEGER: PrimitiveType = { kind: 'INTEGER' }
export const BIGINT: PrimitiveType = { kind: 'BIGINT' }
export const DOUBLE: PrimitiveType = { kind: 'DOUBLE' }
export const STRING: PrimitiveType = { kind: 'STRING' }
export const BYTES: PrimitiveType = { kind: 'BYTES' }
export const DATE: PrimitiveType = { kind: 'DATE' }
export const TIME: PrimitiveType = { kind: 'TIME' }
export const TIMESTAMP: PrimitiveType = { kind: 'TIMESTAMP' }
export const NULL: PrimitiveType = { kind: 'NULL' }

/** Only in the state of an aggregate: a DOUBLE, or an array of them that stands for its sum. */
export const PARTIAL_SUMS: PrimitiveType = { kind: 'DOUBLE' }

export const maxPrecision = 500
/** The least precision of a sum: the widest DECIMAL of Iceberg, DuckDB and many databases. */
export const sumPrecision = 38

export function decimalOf(precision: number, scale: number): DecimalType {
  if (precision < 1 || precision > maxPrecision) {
    const message = `DECIMAL precision must be between 1 and ${maxPrecision}, got ${precision}`
    throw new SqlError('INVALID_TYPE', message)
  }
  if (scale < 0 || scale > precision) {
    const message = `DECIMAL scale must be between 0 and the precision ${precision}, got ${scale}`
    throw new SqlError('INVALID_TYPE', message)
  }
  return { kind: 'DECIMAL', precision, scale }
}

export const arrayOf = (item: SqlType): ArrayType => ({ kind: 'ARRAY', item })
export const mapOf = (key: SqlType, value: SqlType): MapType => ({ kind: 'MAP', key, value })
export const structOf = (fields: readonly Field[]): StructType => ({ kind: 'STRUCT', fields })

/** Numeric kinds, from narrowest to widest. */
export const numericKinds: readonly SqlType['kind'][] = ['INTEGER', 'BIGINT', 'DECIMAL', 'DOUBLE']

export const isNumeric = ({ kind }: SqlType) => numericKinds.includes(kind)
export const isTemporal = ({ kind }: SqlType) => ['DATE', 'TIME', 'TIMESTAMP'].includes(kind)

/** The digits of a second that a TIME or TIMESTAMP has. Further ones are cut off. */
export const timePrecision = 3
export const hasTimePrecision = ({ kind }: SqlType) => kind === 'TIME' || kind === 'TIMESTAMP'

/** The types directly inside a container type. */
export function childTypes(type: SqlType): SqlType[] {
  if (type.kind === 'ARRAY') return [type.item]
  if (type.kind === 'MAP') return [type.key, type.value]
  return type.kind === 'STRUCT' ? type.fields.map((field) => field.type) : []
}

export const isContainer = ({ kind }: SqlType) => ['ARRAY', 'MAP', 'STRUCT'].includes(kind)

/** Whether `type` or a type within it satisfies `matches`. */
export function containsType(type: SqlType, matches: (type: SqlType) => boolean): boolean {
  return matches(type) || childTypes(type).some((child) => containsType(child, matches))
}

export const sameType = (a: SqlType, b: SqlType) => a === b || formatType(a) === formatType(b)

/** An identifier as it must be written in a statement. */
export function formatName(name: string): string {
  return /^[A-Z_][A-Z0-9_]*$/.test(name) ? name : quoteName(name)
}

export const quoteName = (name: string) => `\`${name.replaceAll('`', '``')}\``

/** How types are written. */
export interface Notation {
  nameOf(name: string): string
  /** What follows TIME and TIMESTAMP. */
  readonly timeSuffix: string
}

export const sqlNotation: Notation = { nameOf: formatName, timeSuffix: `(${timePrecision})` }
/** That of ksqlDB's HTTP API, whose clients parse the types of a result. */
export const httpNotation: Notation = { nameOf: quoteName, timeSuffix: '' }

/** The SQL text of a type. */
export function formatType(type: SqlType, notation = sqlNotation): string {
  const format = (child: SqlType) => formatType(child, notation)
  if (hasTimePrecision(type)) return type.kind + notation.timeSuffix
  if (type.kind === 'DECIMAL') return `DECIMAL(${type.precision}, ${type.scale})`
  if (type.kind === 'ARRAY') return `ARRAY<${format(type.item)}>`
  if (type.kind === 'MAP') return `MAP<${format(type.key)}, ${format(type.value)}>`
  if (type.kind !== 'STRUCT') return type.kind
  const fields = type.fields.map((field) => `${notation.nameOf(field.name)} ${format(field.type)}`)
  return `STRUCT<${fields.join(', ')}>`
}

const maxTypeDepth = 100
const maxTypeSize = 10_000
const nameCharactersPerPart = 100
const extents = new WeakMap<SqlType, { depth: number; size: number }>()

/**
 * Custom types and lambdas can repeat a type, so a short statement can describe a huge one. A long
 * field name counts as several parts.
 */
export function checkTypeSize(type: SqlType): { depth: number; size: number } {
  const known = extents.get(type)
  if (known !== undefined) return known
  const extent = { depth: 1, size: 1 }
  for (const { name } of type.kind === 'STRUCT' ? type.fields : [])
    extent.size += Math.floor(name.length / nameCharactersPerPart)
  for (const { depth, size } of childTypes(type).map(checkTypeSize)) {
    extent.depth = Math.max(extent.depth, depth + 1)
    extent.size += size
  }
  if (extent.depth > maxTypeDepth || extent.size > maxTypeSize) {
    const message = `A type must have at most ${maxTypeDepth} levels and ${maxTypeSize} parts`
    throw new SqlError('LIMIT_EXCEEDED', message)
  }
  extents.set(type, extent)
  return extent
}
