import { Decimal, type Value } from '@naru/serdes'
import { memoize, shortestFloat32 } from '@naru/serdes/internal'
import { jsonReader } from '../../json/reader.ts'
import type { DataSchema, PrimitiveType, SchemaAttributes } from '../../schema.ts'
import { attributesFrom, logicalTypes, scalarSchema } from '../../schemas.ts'
import { exactCount } from '../../values/time.ts'
import { type Binding, bind, enumParameters, jsonText } from '../binding.ts'
import { jsonSchemaNames } from '../names.ts'
import type { MappingOptions } from '../options.ts'
import { type Keywords, listOf } from './nodes.ts'

export const attributesOf = memoize(
  (json: Keywords): SchemaAttributes =>
    attributesFrom({
      name: json['title'],
      version: json['connect.version'],
      doc: json['description'],
      parameters: json['connect.parameters'],
    }),
)

/** The values of `connect.type` that each JSON type allows. The first is the default. */
const connectTypes = new Map<unknown, readonly PrimitiveType[]>([
  ['boolean', ['boolean']],
  ['integer', ['int64', 'int32', 'int16', 'int8']],
  ['number', ['float64', 'float32', 'int64', 'int32', 'int16', 'int8']],
  ['string', ['string', 'bytes']],
])

export function bindScalar(
  jsonType: unknown,
  json: Keywords,
  { lossless }: MappingOptions,
): Binding {
  const allowed = connectTypes.get(jsonType)
  if (allowed === undefined) return jsonText
  const attributes = attributesOf(json)
  const logical = Object.values(logicalTypes).find(({ name }) => name === attributes.name)
  const type = logical?.type ?? allowed.find((name) => name === json['connect.type']) ?? allowed[0]
  const values = listOf(json['enum'])
  const symbols = values.flatMap((value) =>
    typeof value === 'string' ? [[value, value] as const] : [],
  )
  const schema = scalarSchema(type as PrimitiveType, {
    ...attributes,
    optional: values.includes(null) || undefined,
    parameters:
      symbols.length > 0
        ? enumParameters(jsonSchemaNames.enum, '', symbols)
        : attributes.parameters,
  })
  const read = jsonReader(schema)
  const unrounded = (value: Value) =>
    typeof value === 'bigint' || value instanceof Decimal ? value : read(value)
  return bind(schema, lossless && type === 'float64' ? unrounded : read, writerOf(schema))
}

function writerOf({ type }: DataSchema): ((value: never) => number) | undefined {
  if (type === 'date' || type === 'time' || type === 'timestamp') return exactCount(type)
  return type === 'float32' ? shortestFloat32 : undefined
}
