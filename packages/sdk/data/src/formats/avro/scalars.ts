/**
 * Maps Avro's scalar types to Kafka Connect's, with the conversions of their values. What Avro
 * cannot express, such as an `int8`, is in the `connect.*` properties that converters add.
 */
import { type AvroType, printJson } from '@naru/schemas/avro'
import { parseJson, type Value } from '@naru/serdes'
import { memoize } from '@naru/serdes/internal'
import { type AvroUnion, logicalTypeOf } from '@naru/serdes/internal/avro'
import { jsonReader } from '../../json/reader.ts'
import type { PrimitiveType, SchemaAttributes } from '../../schema.ts'
import { attributesFrom, logicalTypes, scalarSchema } from '../../schemas.ts'
import { toUnscaledBytes } from '../../values/numbers.ts'
import { exactCount } from '../../values/time.ts'
import { temporalNanosOf } from '../../values/time-units.ts'
import { type Binding, bind, enumParameters } from '../binding.ts'
import { avroNames, fieldParametersName } from '../names.ts'

type Annotated = Exclude<AvroType, AvroUnion>

const property = ({ properties }: Pick<Annotated, 'properties'>, name: string) =>
  parseJson(printJson(properties.get(name) ?? null))

export const attributesOf = memoize((type: Annotated): SchemaAttributes => {
  const declared = 'name' in type ? type : undefined
  const isGenerated = declared?.name.startsWith(`${avroNames.namespace}.ConnectDefault`)
  return attributesFrom({
    name: property(type, 'connect.name') ?? (isGenerated ? undefined : declared?.name),
    version: property(type, 'connect.version'),
    doc: property(type, 'connect.doc') ?? declared?.doc,
    parameters: property(type, 'connect.parameters'),
  })
})

/** The Connect parameters that a field has in place of those of its record type, if any. */
export function ownParametersOf(
  field: Pick<Annotated, 'properties'>,
): SchemaAttributes['parameters'] {
  const parameters = property(field, fieldParametersName)
  return attributesFrom({ name: undefined, version: undefined, doc: undefined, parameters })
    .parameters
}

const physicalTypes: Partial<Record<AvroType['kind'], PrimitiveType>> = {
  boolean: 'boolean',
  int: 'int32',
  long: 'int64',
  float: 'float32',
  double: 'float64',
  bytes: 'bytes',
  fixed: 'bytes',
}

/** The logical types that Connect has too. */
const sharedTypes = new Map<Value, { readonly name: string }>([
  ['decimal', logicalTypes.decimal],
  ['date', logicalTypes.date],
  ['time-millis', logicalTypes.time],
  ['timestamp-millis', logicalTypes.timestamp],
])

export const bindScalar = memoize((type: Annotated): Binding => {
  if (type.kind === 'null') return { schema: { type: 'string', optional: true } }
  const narrowed = type.kind === 'int' && property(type, 'connect.type')
  const physical =
    narrowed === 'int8' || narrowed === 'int16' ? narrowed : (physicalTypes[type.kind] ?? 'string')
  const attributes = attributesOf(type)
  const logical = logicalTypeOf(type)
  const shared = logical && sharedTypes.get(property(type, 'logicalType'))
  const extra = parametersOf(type, shared)
  const schema = scalarSchema(physical, {
    ...attributes,
    name: shared?.name ?? attributes.name,
    parameters: extra ? { ...attributes.parameters, ...extra } : attributes.parameters,
  })
  if (shared !== undefined) return { schema }
  // Other logical types, such as timestamp-micros, keep their underlying type.
  if (logical !== undefined) {
    // The value is normally an integer. A Temporal object, as from a schema with `subMillis`, is
    // already what the Avro codec expects.
    const write = (value: Value) =>
      temporalNanosOf(value) === undefined ? (logical.decode(value) as Value) : value
    return bind(schema, logical.encode as (value: Value) => Value, write)
  }
  // Early versions of Confluent's converter wrote only `connect.name`.
  const read = jsonReader(schema)
  if (schema.type === 'decimal') {
    return bind(
      schema,
      (bytes: Buffer) => read(bytes.toString('base64')),
      (value: never) => toUnscaledBytes(value, schema.scale),
    )
  }
  if (schema.type === 'date' || schema.type === 'time' || schema.type === 'timestamp') {
    return bind(schema, (count) => read(Number(count)), exactCount(schema.type))
  }
  return { schema }
})

function parametersOf(type: Annotated, shared: object | undefined) {
  if (shared === logicalTypes.decimal) {
    const scale = `${property(type, 'scale') ?? 0}`
    const precision = `${property(type, 'precision')}`
    // Confluent's converter writes 64 for a decimal without a precision.
    return precision === '64' ? { scale } : { scale, 'connect.decimal.precision': precision }
  }
  if (type.kind === 'fixed') return { [avroNames.fixedSize]: `${type.size}` }
  if (type.kind !== 'enum') return undefined
  const symbols = type.symbols.values().map((symbol) => [symbol, symbol] as const)
  return enumParameters(avroNames.enum, type.name, symbols)
}
