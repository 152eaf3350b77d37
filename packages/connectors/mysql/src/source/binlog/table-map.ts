/** Decodes table map events, which describe the table of the rows events that follow them. */
import { ByteReader } from './byte-reader.ts'

export const columnTypes = {
  tiny: 1,
  short: 2,
  long: 3,
  float: 4,
  double: 5,
  timestamp: 7,
  longLong: 8,
  int24: 9,
  date: 10,
  time: 11,
  datetime: 12,
  year: 13,
  varchar: 15,
  bit: 16,
  timestamp2: 17,
  datetime2: 18,
  time2: 19,
  json: 245,
  decimal: 246,
  enum: 247,
  set: 248,
  blob: 252,
  string: 254,
  geometry: 255,
} as const

const t = columnTypes

/** How a column's values are stored in a row image. */
export interface ColumnLayout {
  readonly type: number
  /** The size of the length before each value, or 0 if all values have `size` bytes. */
  readonly prefixSize: number
  readonly size: number
  /** Digits, fractional digits of a second, bits or the maximum bytes, depending on the type. */
  readonly precision: number
  readonly scale: number
}

/** What `binlog_row_metadata=FULL` adds to the layout. */
export interface LoggedColumn extends ColumnLayout {
  readonly name: string
  readonly optional: boolean
  readonly isUnsigned: boolean
  /** The collation of a string, ENUM or SET. */
  readonly collation: number | undefined
  /** The members of an ENUM or SET, in its character set. */
  readonly labels: readonly Buffer[]
  /** The WKB code of a geometry column's type. */
  readonly geometryType: number
}

export interface TableMap {
  readonly db: string
  readonly name: string
  /** Undefined if a column has an unknown type. */
  readonly layout: readonly ColumnLayout[] | undefined
  /** The null bitmap and the optional metadata. */
  readonly metadata: Buffer
}

export function decodeTableMap(body: Buffer): TableMap {
  const reader = new ByteReader(body)
  const readName = () => reader.bytes(reader.uint(1) + 1).subarray(0, -1)
  const db = readName().toString()
  const name = readName().toString()
  const types = [...reader.bytes(reader.packed())]
  const parameters = new ByteReader(reader.bytes(reader.packed()))
  const metadata = reader.rest()
  const layout: ColumnLayout[] = []
  for (const type of types) {
    const column = readLayout(type, parameters)
    if (column === undefined) return { db, name, layout: undefined, metadata }
    layout.push(column)
  }
  return { db, name, layout, metadata }
}

const fixedSizes: Readonly<Record<number, number>> = {
  [t.tiny]: 1,
  [t.short]: 2,
  [t.int24]: 3,
  [t.long]: 4,
  [t.longLong]: 8,
  [t.year]: 1,
  [t.date]: 3,
  [t.time2]: 3,
  [t.timestamp2]: 4,
  [t.datetime2]: 5,
}

/** The bytes that hold a number of decimal digits: four for every nine, and the rest packed. */
export function sizeOfDigits(digits: number): number {
  return Math.floor(digits / 9) * 4 + Math.ceil((digits % 9) / 2)
}

function readLayout(type: number, parameters: ByteReader): ColumnLayout | undefined {
  const fixed = (size: number, precision = 0, scale = 0) => {
    return { type, prefixSize: 0, size, precision, scale }
  }
  const prefixed = (prefixSize: number, precision = 0) => {
    return { type, prefixSize, size: 0, precision, scale: 0 }
  }
  const size = fixedSizes[type]
  switch (type) {
    case t.float:
    case t.double:
      return fixed(parameters.uint(1))
    case t.time2:
    case t.timestamp2:
    case t.datetime2: {
      const digits = parameters.uint(1)
      return fixed((size as number) + Math.ceil(digits / 2), digits)
    }
    case t.decimal: {
      const [precision, scale] = [parameters.uint(1), parameters.uint(1)]
      return fixed(sizeOfDigits(precision - scale) + sizeOfDigits(scale), precision, scale)
    }
    case t.bit: {
      const bits = parameters.uint(1) + 8 * parameters.uint(1)
      return fixed(Math.ceil(bits / 8), bits)
    }
    case t.varchar:
      return prefixed(parameters.uint(2) > 255 ? 2 : 1)
    case t.string: {
      const [realType, low] = [parameters.uint(1), parameters.uint(1)]
      if (realType === t.enum || realType === t.set) return { ...fixed(low), type: realType }
      // Two inverted bits of the type extend the length to ten bits.
      const length = ((~realType & 0x30) << 4) | low
      return prefixed(length > 255 ? 2 : 1, length)
    }
    case t.blob:
    case t.json:
    case t.geometry:
      return prefixed(parameters.uint(1))
    default:
      return size === undefined ? undefined : fixed(size)
  }
}

const fieldIds = {
  signedness: 1,
  defaultCharset: 2,
  columnCharsets: 3,
  names: 4,
  setLabels: 5,
  enumLabels: 6,
  geometryTypes: 7,
  primaryKey: 8,
  primaryKeyWithPrefixes: 9,
  labelDefaultCharset: 10,
  labelColumnCharsets: 11,
}

const numericTypes = [t.tiny, t.short, t.int24, t.long, t.longLong, t.year]
const signedTypes = [...numericTypes, t.float, t.double, t.decimal]

/** Returns the columns and the key's column names, or undefined if the metadata is not FULL. */
export function describeColumns(
  layout: readonly ColumnLayout[],
  metadata: Buffer,
  isMariaDb = false,
): { columns: LoggedColumn[]; primaryKey: string[] } | undefined {
  const reader = new ByteReader(metadata)
  const nullable = reader.bytes(Math.ceil(layout.length / 8))
  const fields = new Map(reader.all(() => [reader.uint(1), reader.bytes(reader.packed())] as const))
  const list = <T>(id: number, read: (reader: ByteReader) => T) =>
    new ByteReader(fields.get(id) ?? Buffer.alloc(0)).all(read)
  const number = (field: ByteReader) => field.packed()
  const string = (field: ByteReader) => field.bytes(field.packed())
  const strings = (field: ByteReader) => Array.from({ length: number(field) }, () => string(field))
  const pair = (field: ByteReader) => [number(field), number(field)] as const

  /** Most fields have an item for each column of certain types. */
  const assign = <T>(types: readonly number[], itemAt: (index: number) => T) => {
    const columns = layout.filter(({ type }) => types.includes(type))
    return new Map(columns.map((column, index) => [column, itemAt(index)]))
  }
  const assignList = <T>(types: readonly number[], items: readonly T[]) =>
    assign(types, (index) => items[index])
  /** The server writes either all collations, or the most frequent one and the exceptions. */
  const assignCollations = (types: readonly number[], defaultId: number, columnsId: number) => {
    const compact = fields.get(defaultId)
    if (compact === undefined) return assignList(types, list(columnsId, number))
    const field = new ByteReader(compact)
    const usual = number(field)
    const exceptions = new Map(field.all(pair))
    return assign(types, (index) => exceptions.get(index) ?? usual)
  }

  const names = list(fieldIds.names, string).map(String)
  if (names.length !== layout.length) return undefined
  const signs = fields.get(fieldIds.signedness)
  const unsigned = assign(signedTypes, (at) => ((signs?.[at >> 3] ?? 0) << (at & 7)) & 0x80)
  const collations = new Map([
    ...assignCollations(
      [t.varchar, t.string, t.blob, ...(isMariaDb ? [t.geometry] : [])],
      fieldIds.defaultCharset,
      fieldIds.columnCharsets,
    ),
    ...assignCollations(
      [t.enum, t.set],
      fieldIds.labelDefaultCharset,
      fieldIds.labelColumnCharsets,
    ),
  ])
  const labels = new Map([
    ...assignList([t.enum], list(fieldIds.enumLabels, strings)),
    ...assignList([t.set], list(fieldIds.setLabels, strings)),
  ])
  const geometryTypes = assignList([t.geometry], list(fieldIds.geometryTypes, number))
  const key = [
    ...list(fieldIds.primaryKey, number),
    ...list(fieldIds.primaryKeyWithPrefixes, pair).map(([index]) => index),
  ]
  return {
    columns: layout.map((column, index) => ({
      ...column,
      name: names[index] as string,
      optional: isBitSet(nullable, 0, index),
      isUnsigned: Boolean(unsigned.get(column)),
      collation: collations.get(column),
      labels: labels.get(column) ?? [],
      geometryType: geometryTypes.get(column) ?? 0,
    })),
    primaryKey: key.map((index) => names[index] as string),
  }
}

/** Tests a bit of the bitmap at `start`, whose first bit is the lowest of its first byte. */
export function isBitSet(buffer: Buffer, start: number, bit: number): boolean {
  return (((buffer[start + (bit >> 3)] as number) >> (bit & 7)) & 1) === 1
}
