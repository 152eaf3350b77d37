/** Generates the Avro schema for a Kafka Connect schema, as Confluent's converter does. */
import { type Decimal, SchemaError, stringifyJson, type Value } from '@naru/serdes'
import type { DataSchema, Field, MapSchema, StructSchema } from '../../schema.ts'
import { defaultOf, defined, physicalOf, schemasEqual } from '../../schemas.ts'
import { toUnscaledBytes } from '../../values/numbers.ts'
import { timeCounts } from '../../values/time.ts'
import { avroUnits, nanosPerUnit, temporalNanosOf } from '../../values/time-units.ts'
import { enumSymbols, type Struct } from '../binding.ts'
import {
  avroNames,
  checkIdentifier,
  fieldParametersName,
  losslessNames,
  splitName,
} from '../names.ts'
import type { MappingOptions } from '../options.ts'

type AvroObject = { readonly type: unknown } & Record<string, unknown>

/** Confluent's precision for a decimal that declares none. */
const defaultPrecision = 64

const scalarTypes = {
  boolean: { type: 'boolean' },
  int8: { type: 'int', 'connect.type': 'int8' },
  int16: { type: 'int', 'connect.type': 'int16' },
  int32: { type: 'int' },
  int64: { type: 'long' },
  float32: { type: 'float' },
  float64: { type: 'double' },
  string: { type: 'string' },
  bytes: { type: 'bytes' },
  date: { type: 'int', logicalType: 'date' },
  time: { type: 'int', logicalType: 'time-millis' },
  timestamp: { type: 'long', logicalType: 'timestamp-millis' },
} as const

export function toAvroSchema(schema: DataSchema, options: MappingOptions): string {
  // A null is a tombstone, so the root needs no null branch.
  return stringifyJson(new AvroGenerator(options).type({ ...schema, optional: false }))
}

class AvroGenerator {
  readonly #options: MappingOptions
  readonly #defined = new Map<string, DataSchema>()
  /** The types that have a generated name, by its prefix. */
  readonly #anonymous = new Map<string, DataSchema[]>()

  constructor(options: MappingOptions) {
    this.#options = options
  }

  type(schema: DataSchema): unknown {
    const branches = isUnion(schema)
      ? schema.fields.map((field) => this.#required(field.schema))
      : [this.#required(schema)]
    if (!schema.optional) return isUnion(schema) ? branches : branches[0]
    // A default must have the type of the first branch.
    return defaultOf(schema) === null ? ['null', ...branches] : [...branches, 'null']
  }

  #required(schema: DataSchema): unknown {
    const content = this.#content(schema)
    if (typeof content === 'string') return content
    // A time in microseconds must not get Connect's logical name, which implies milliseconds.
    const { name, version, doc, parameters } = isSubMillis(schema) ? schema : physicalOf(schema)
    const annotations = (this.#options.connectMetaData ?? true) && {
      'connect.doc': doc,
      'connect.version': version,
      'connect.parameters': parameters,
      'connect.default': defaultJson(schema),
      'connect.name': name,
    }
    const { logicalType, 'connect.type': connectType, ...base } = content
    const type = defined({ ...base, ...annotations, 'connect.type': connectType, logicalType })
    return Object.keys(type).length === 1 ? type.type : type
  }

  /** A string refers to a named type that is already defined. */
  #content(schema: DataSchema): AvroObject | string {
    if (schema.type === 'struct') {
      const name = schema.name ?? this.#generateName('ConnectDefault', schema)
      return this.#record(name, schema, schema.fields)
    }
    if (schema.type === 'array') return { type: 'array', items: this.type(schema.items) }
    if (schema.type === 'map') return this.#map(schema)
    if (schema.type === 'decimal') {
      const { scale, precision = Math.max(defaultPrecision, scale) } = schema
      if (scale < 0)
        throw new SchemaError(`The scale of an Avro decimal must be >= 0, got ${scale}`)
      return { type: 'bytes', scale, precision, logicalType: 'decimal' }
    }
    const { [avroNames.enum]: enumName, [avroNames.fixedSize]: size } = schema.parameters ?? {}
    if (schema.type === 'string' && enumName !== undefined && this.#options.enhancedSchemaSupport) {
      const symbols = enumSymbols(avroNames.enum, schema).map(([symbol]) => symbol)
      return this.#named('enum', enumName, schema, () => ({ symbols }))
    }
    if (schema.type === 'bytes' && size !== undefined && schema.name !== undefined) {
      return this.#named('fixed', schema.name, schema, () => ({ size: Number(size) }))
    }
    if (isSubMillis(schema)) return { type: 'long', logicalType: `${schema.type}-micros` }
    const logicalType = schema.parameters?.[losslessNames.logicalType]
    if (schema.type === 'int64' && avroUnits.has(logicalType)) return { type: 'long', logicalType }
    return scalarTypes[schema.type]
  }

  #map(schema: MapSchema): AvroObject {
    if (isAvroMap(schema)) return { type: 'map', values: this.type(schema.values) }
    const name = schema.name ?? this.#generateName('MapEntry', schema)
    const entry = this.#record(name, schema, [
      { name: 'key', schema: schema.keys },
      { name: 'value', schema: schema.values },
    ])
    const needsMark = typeof entry !== 'string' && name !== avroNames.mapEntry
    const items = needsMark ? { ...entry, 'connect.internal.type': 'MapEntry' } : entry
    return { type: 'array', items }
  }

  #record(name: string, schema: DataSchema, fields: readonly Field[]): AvroObject | string {
    return this.#named('record', name, schema, () => ({
      fields: fields.map((field) => this.#field(field)),
    }))
  }

  /**
   * Avro defines a named record only once, but two fields of that type can have different Connect
   * parameters. A later field then carries its own parameters in a property.
   */
  #field({ name, schema }: Field): object {
    const first = schema.type === 'struct' ? this.#defined.get(schema.name ?? '') : undefined
    const shared = first ? { ...schema, parameters: first.parameters } : schema
    const hasOwn = (this.#options.connectMetaData ?? true) && !schemasEqual(shared, schema)
    return {
      name: checkIdentifier(name),
      type: this.type(shared),
      default: defaultJson(schema) ?? (schema.optional ? null : undefined),
      [fieldParametersName]: hasOwn ? (schema.parameters ?? {}) : undefined,
    }
  }

  #named(type: string, fullName: string, schema: DataSchema, body: () => object) {
    const existing = this.#defined.get(fullName)
    if (existing !== undefined) {
      if (isSameType(existing, schema)) return fullName
      throw new SchemaError(`Avro names must be unique, but two different types are ${fullName}`)
    }
    this.#defined.set(fullName, schema)
    const { name, namespace } = splitName(fullName)
    return { type, name, namespace, ...body() }
  }

  #generateName(prefix: string, schema: DataSchema): string {
    const known = this.#anonymous.get(prefix) ?? []
    this.#anonymous.set(prefix, known)
    const position = known.findIndex((other) => isSameType(other, schema)) + 1 || known.push(schema)
    return `${avroNames.namespace}.${prefix}${position === 1 ? '' : position}`
  }
}

const isSubMillis = (schema: DataSchema) => 'subMillis' in schema && schema.subMillis === true

function isUnion(schema: DataSchema): schema is StructSchema {
  return schema.type === 'struct' && schema.name === avroNames.union
}

function isAvroMap({ keys }: MapSchema): boolean {
  return keys.type === 'string' && !keys.optional
}

function isSameType(a: DataSchema, b: DataSchema): boolean {
  const usage = { optional: false, default: undefined }
  return schemasEqual({ ...a, ...usage }, { ...b, ...usage })
}

function defaultJson(schema: DataSchema): unknown {
  return toAvroJson(schema, defaultOf(schema)) ?? undefined
}

function toAvroJson(schema: DataSchema, value: Value): unknown {
  if (value === null) return null
  if (Buffer.isBuffer(value)) return value.toString('latin1')
  if (typeof value === 'number') return Number.isFinite(value) ? value : String(value)
  const { type } = schema
  if (type === 'decimal') return toUnscaledBytes(value as Decimal, schema.scale).toString('latin1')
  if (isSubMillis(schema)) return (temporalNanosOf(value) as bigint) / nanosPerUnit.micros
  if (type === 'date' || type === 'time' || type === 'timestamp') {
    return timeCounts[type].toCount(value)
  }
  if (type === 'array') return (value as Value[]).map((item) => toAvroJson(schema.items, item))
  if (type === 'map') return mapJson(schema, value)
  if (type !== 'struct') return value
  const members = schema.fields.map(
    ({ name, schema: field }) =>
      [name, toAvroJson(field, (value as Struct)[name] ?? null)] as const,
  )
  return isUnion(schema)
    ? members.find(([, item]) => item !== null)?.[1]
    : Object.fromEntries(members)
}

function mapJson(schema: MapSchema, map: Value): unknown {
  const pairs = Array.isArray(map)
    ? (map as Struct[]).map(({ key = null, value = null }) => [key, value] as const)
    : Object.entries(map as Struct)
  const entries = pairs.map(([key, value]) => [
    toAvroJson(schema.keys, key),
    toAvroJson(schema.values, value),
  ])
  return isAvroMap(schema)
    ? Object.fromEntries(entries)
    : entries.map(([key, value]) => ({ key, value }))
}
