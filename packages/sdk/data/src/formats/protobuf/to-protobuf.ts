import { SchemaError } from '@naru/serdes'
import { jsonWriter } from '../../json/writer.ts'
import type { DataSchema, Field, StructSchema } from '../../schema.ts'
import { defaultOf } from '../../schemas.ts'
import { enumSymbols } from '../binding.ts'
import { checkIdentifier, losslessNames, protobufNames, splitName } from '../names.ts'
import type { MappingOptions } from '../options.ts'

/** The type of each scalar, and its well-known wrapper. */
const scalarTypes = {
  boolean: ['bool', 'BoolValue'],
  int8: ['int32', 'Int32Value'],
  int16: ['int32', 'Int32Value'],
  int32: ['int32', 'Int32Value'],
  int64: ['int64', 'Int64Value'],
  float32: ['float', 'FloatValue'],
  float64: ['double', 'DoubleValue'],
  string: ['string', 'StringValue'],
  bytes: ['bytes', 'BytesValue'],
} as const

const messageTypes = {
  decimal: 'confluent.type.Decimal',
  date: 'google.type.Date',
  time: 'google.type.TimeOfDay',
  timestamp: 'google.protobuf.Timestamp',
} as const

/** Protobuf reserves the numbers from 19,000 to 19,999. */
const firstFlagNumber = 20_001

export function toProtobufSchema(schema: DataSchema, options: MappingOptions): string {
  if (schema.type !== 'struct') {
    throw new SchemaError(`The root of a Protobuf schema must be a struct, got ${schema.type}`)
  }
  const generator = new ProtobufGenerator(options)
  const { name, namespace } = splitName(schema.name ?? generator.generateName())
  const message = block(`message ${name}`, generator.body(generator.fieldsOf(schema)))
  const header = ['syntax = "proto3";', ...(namespace === '' ? [] : [`package ${namespace};`])]
  const imports = [...generator.imports].sort().map((path) => `import "${path}";`)
  const sections = [header, imports, message].filter((lines) => lines.length > 0)
  return `${sections.map((lines) => lines.join('\n')).join('\n\n')}\n`
}

function block(head: string, lines: readonly string[]): string[] {
  return [`${head} {`, ...lines.map((line) => (line === '' ? '' : `  ${line}`)), '}']
}

const isDebeziumStruct = ({ name = '' }: StructSchema) => name.startsWith('io.debezium.')

/** The nested types of one message, by name. */
type Scope = Map<string, { readonly kind: string; readonly body: readonly string[] }>

class ProtobufGenerator {
  readonly imports = new Set<string>()
  readonly #options: MappingOptions
  #generatedNames = 0

  constructor(options: MappingOptions) {
    this.#options = options
  }

  generateName(): string {
    return `ConnectDefault${++this.#generatedNames}`
  }

  /** The flags of null-flags.ts come last, so that they change the number of no other field. */
  fieldsOf(struct: StructSchema): readonly Field[] {
    const { nullArrays, exactNulls } = this.#options
    if (!(nullArrays || exactNulls) || isDebeziumStruct(struct)) return struct.fields
    const flags = struct.fields.flatMap(({ name, schema }, index): Field[] => {
      const isRepeated = schema.type === 'array' || (exactNulls && schema.type === 'map')
      if (!isRepeated || !schema.optional) return []
      const parameters = {
        [protobufNames.nullFlag]: name,
        ...(exactNulls && { [protobufNames.tag]: `${firstFlagNumber + index}` }),
      }
      return [{ name: `__${name}_is_null`, schema: { type: 'boolean', parameters } }]
    })
    return [...struct.fields, ...flags]
  }

  /** @param isRow False for Debezium's own structs, which need no annotations. */
  body(fields: readonly Field[], isRow = true): string[] {
    const scope: Scope = new Map()
    const oneofs = oneofsOf(fields)
    const numbers = numbersOf(fields.flatMap((field) => oneofs.get(field)?.fields ?? field))
    const declare = (field: Field, isInOneof: boolean) =>
      `${this.#fieldType(field, scope, isInOneof)} ${checkIdentifier(field.name)} = ` +
      `${numbers.get(field)}${this.#fieldMeta(field.schema, isRow)};`
    const lines = fields.flatMap((field) => {
      const oneof = oneofs.get(field)
      if (oneof === undefined) return declare(field, false)
      const members = oneof.fields.map((member) => declare(member, true))
      return block(`oneof ${oneof.name}`, members)
    })
    const nested = [...scope].flatMap(([name, { kind, body }]) => block(`${kind} ${name}`, body))
    return nested.length === 0 ? lines : [...lines, '', ...nested]
  }

  #fieldType({ name, schema }: Field, scope: Scope, isInOneof: boolean): string {
    if (schema.type === 'array') return `repeated ${this.#type(name, schema.items, scope, false)}`
    if (schema.type === 'map') {
      const entryName = `${splitName(schema.name ?? this.generateName()).name}Entry`
      const entry = this.body([
        { name: 'key', schema: { ...schema.keys, optional: false } },
        { name: 'value', schema: schema.values },
      ])
      return `repeated ${declareType(scope, 'message', entryName.replace(/(Entry)+$/, 'Entry'), entry)}`
    }
    return this.#type(name, schema, scope, !isInOneof && schema.optional === true)
  }

  #type(fieldName: string, schema: DataSchema, scope: Scope, isNullable: boolean): string {
    const { type } = schema
    if (type === 'array' || type === 'map') {
      throw new SchemaError(
        `Protobuf cannot express an array of ${type}s, as in field ${fieldName}`,
      )
    }
    if (type === 'struct') {
      const { name } = splitName(schema.name ?? this.generateName())
      const body = this.body(this.fieldsOf(schema), !isDebeziumStruct(schema))
      return declareType(scope, 'message', name, body)
    }
    if (type === 'decimal' || type === 'date' || type === 'time' || type === 'timestamp') {
      this.imports.add(`${messageTypes[type].toLowerCase().replaceAll('.', '/')}.proto`)
      return messageTypes[type]
    }
    const nullables = isNullable ? this.#options.nullables : undefined
    const label = nullables === 'optional' ? 'optional ' : ''
    const enumName = schema.parameters?.[protobufNames.enum]
    if (type === 'string' && enumName !== undefined) {
      const values = enumSymbols(protobufNames.enum, schema).map(
        ([symbol, number]) => `${checkIdentifier(symbol)} = ${Number(number)};`,
      )
      return label + declareType(scope, 'enum', splitName(enumName).name, values)
    }
    const [scalar, wrapper] = scalarTypes[type]
    if (nullables !== 'wrapper') return label + scalar
    this.imports.add('google/protobuf/wrappers.proto')
    return `google.protobuf.${wrapper}`
  }

  /** Confluent's field option for what the Protobuf type does not say. */
  #fieldMeta(field: DataSchema, isRow: boolean): string {
    const schema = field.type === 'array' ? field.items : field
    const params = Object.entries({
      'connect.type': schema.type === 'int8' || schema.type === 'int16' ? schema.type : undefined,
      precision: schema.type === 'decimal' ? schema.precision : undefined,
      scale: schema.type === 'decimal' ? schema.scale : undefined,
      [protobufNames.nullFlag]: schema.parameters?.[protobufNames.nullFlag],
      ...(isRow && this.#options.exactTypes && annotationsOf(field, schema)),
    }).flatMap(([key, value]) =>
      value === undefined ? [] : `{ key: "${key}", value: "${escapeText(`${value}`)}" }`,
    )
    if (params.length === 0) return ''
    this.imports.add('confluent/meta.proto')
    return ` [(confluent.field_meta) = { params: [${params.join(', ')}] }]`
  }
}

/** The inverse is in annotations.ts. `element` is the field's schema, or that of its items. */
function annotationsOf(field: DataSchema, element: DataSchema): Record<string, string | undefined> {
  const isSemantic = /^io\.debezium\.(time|data)\.(?!Enum)/.test(element.name ?? '')
  const fallback = defaultOf(field)
  return {
    [protobufNames.name]: isSemantic ? element.name : undefined,
    [losslessNames.logicalType]: element.parameters?.[losslessNames.logicalType],
    [protobufNames.default]: fallback === null ? undefined : jsonWriter(field)(fallback),
    [protobufNames.initialValue]: field.parameters?.[protobufNames.initialValue],
  }
}

function escapeText(text: string): string {
  const octal = (byte: number) => `\\${byte.toString(8).padStart(3, '0')}`
  return text.replace(/[^ -~]+|["\\]/g, (match) => Array.from(Buffer.from(match), octal).join(''))
}

/** Returns the name under which the type is declared, numbered if another type has `name`. */
function declareType(scope: Scope, kind: string, name: string, body: readonly string[]): string {
  for (let count = 1; ; count++) {
    const candidate = count === 1 ? name : name.replace(/(Entry)?$/, `${count}$1`)
    const existing = scope.get(candidate) ?? { kind, body }
    if (existing.kind !== kind || existing.body.join('\n') !== body.join('\n')) continue
    scope.set(candidate, existing)
    return candidate
  }
}

/** The fields that stand for a oneof. Each is named after it and its position: `choice_0`. */
function oneofsOf(fields: readonly Field[]): Map<Field, Pick<StructSchema, 'name' | 'fields'>> {
  const oneofs = new Map<Field, Pick<StructSchema, 'name' | 'fields'>>()
  for (const field of fields) {
    const { name, schema } = field
    const suffix = `_${oneofs.size}`
    if (schema.type !== 'struct' || schema.name !== `${protobufNames.union}.${name}`) continue
    if (!name.endsWith(suffix)) continue
    oneofs.set(field, {
      name: checkIdentifier(name.slice(0, -suffix.length)),
      fields: schema.fields,
    })
  }
  return oneofs
}

/** A field that came from Protobuf keeps its number. The others take the lowest free ones. */
function numbersOf(fields: readonly Field[]): Map<Field, number> {
  const numbers = new Map<Field, number>()
  const taken = new Set<number>()
  for (const field of fields) {
    const tag = Number(field.schema.parameters?.[protobufNames.tag])
    if (!Number.isInteger(tag) || taken.has(tag)) continue
    numbers.set(field, tag)
    taken.add(tag)
  }
  let next = 1
  for (const field of fields.filter((candidate) => !numbers.has(candidate))) {
    while (taken.has(next)) next++
    numbers.set(field, next++)
  }
  return numbers
}
