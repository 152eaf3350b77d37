/** Both drivers decode geometries to nested arrays of points. This restores their WKB. */
import { DataError } from '@naru/connect-api'
import type { DataSchema, Value } from '@naru/data'
import { type ColumnType, pointSchema } from '@naru/relational'

type Shape = { readonly x: number; readonly y: number } | Shape[]

/** Indexed by WKB type code. */
const typeNames = [
  'geometry',
  'point',
  'linestring',
  'polygon',
  'multipoint',
  'multilinestring',
  'multipolygon',
  'geomcollection',
]

const wkb = { name: 'wkb', schema: { type: 'bytes' } } as const
const srid = { name: 'srid', schema: { type: 'int32', optional: true } } as const

const geometrySchema: DataSchema = {
  type: 'struct',
  name: 'io.debezium.data.geometry.Geometry',
  version: 1,
  doc: 'Geometry',
  fields: [wkb, srid],
}

export function geometryType(
  name: string,
  columnSrid: number | null,
): ColumnType<Shape> | undefined {
  const code = typeNames.indexOf(name.replace('geometrycollection', 'geomcollection'))
  if (code < 0) return undefined
  if (code !== 1) {
    return {
      schema: geometrySchema,
      convert: (shape) => ({ wkb: encode(code, shape), srid: columnSrid }),
    }
  }
  return {
    schema: pointSchema,
    convert: (shape) => ({ ...shape, wkb: encode(code, shape), srid: columnSrid }) as Value,
  }
}

function encode(declared: number, shape: Shape): Buffer {
  const code = Array.isArray(shape) ? declared : 1
  if (code === 0) {
    throw new DataError('the type of a geometry other than a point is unknown', {
      hint: 'Declare the column with a specific type, such as POLYGON, or omit it with column.exclude.list.',
    })
  }
  const header = Buffer.of(1, code, 0, 0, 0)
  if (code <= 3 || !Array.isArray(shape)) return Buffer.concat([header, coordinates(shape)])
  const members = shape.map((member) => encode(code === 7 ? 0 : code - 3, member))
  return Buffer.concat([header, count(shape), ...members])
}

function coordinates(shape: Shape): Buffer {
  if (Array.isArray(shape)) return Buffer.concat([count(shape), ...shape.map(coordinates)])
  return Buffer.from(Float64Array.of(shape.x, shape.y).buffer)
}

function count({ length }: Shape[]): Buffer {
  return Buffer.from(Uint32Array.of(length).buffer)
}
