/**
 * Derives the binding of a Protobuf message (../binding.ts), for the values of the codec in
 * `@naru/serdes`.
 */
import {
  entryOf,
  isMessageType,
  type MessageField,
  type MessageType,
  type ScalarType,
} from '@naru/schemas/protobuf'
import type { Value } from '@naru/serdes'
import { getOwn, setOwn, toArray, toStruct } from '@naru/serdes/internal'
import { SchemaWalk } from '../../schema-walk.ts'
import {
  annotated,
  applyAt,
  arrayOf,
  type Binding,
  bind,
  entryMapOf,
  type Member,
  nullable,
  objectMapOf,
  type Struct,
  structOf,
  structSchemaOf,
} from '../binding.ts'
import { protobufNames } from '../names.ts'
import type { MappingOptions } from '../options.ts'
import { withDefault, withSemanticType } from './annotations.ts'
import { nullFlagsOf, withNullFlags } from './null-flags.ts'
import { bindEnum, bindScalar, bindWellKnown } from './scalars.ts'

export function bindMessage(type: MessageType, options: MappingOptions): Binding {
  return new ProtobufBinder(options).message(type)
}

interface Oneof extends Member {
  readonly members: readonly Member[]
}

class ProtobufBinder {
  readonly #walk = new SchemaWalk()
  readonly #options: MappingOptions

  constructor(options: MappingOptions) {
    this.#options = options
  }

  message(type: MessageType): Binding {
    const { fullName } = type
    const flags = nullFlagsOf(type.fields)
    const fields = type.fields.filter(({ name }) => !flags.has(name))
    return this.#walk.enter(type, fullName, () => {
      const flagged = new Set(flags.values())
      const bindField = (field: MessageField) =>
        this.#field(field, fullName, flagged.has(field.name))
      const declared = Map.groupBy(
        fields.filter(({ oneof }) => oneof !== undefined),
        ({ oneof }) => oneof,
      )
      const oneofs = [...declared].map(([name, alternatives], index): Oneof => {
        const members = alternatives.map(bindField)
        const schema = structSchemaOf(members)
        const attributes = { name: `${protobufNames.union}.${name}_${index}`, optional: true }
        return { name: `${name}_${index}`, members, schema: { ...schema, ...attributes } }
      })
      const plain = fields.filter(({ oneof }) => oneof === undefined).map(bindField)
      const name = this.#options.enhancedSchemaSupport ? fullName : type.name
      const struct = oneofs.length === 0 ? structOf(plain) : withOneofs(oneofs, plain)
      return annotated(withNullFlags(struct, flags), { name })
    })
  }

  #field(field: MessageField, owner: string, hasNullFlag = false): Member {
    return this.#walk.enter(field, `${owner}.${field.name}`, () => {
      const binding = withDefault(this.#container(field), field)
      const parameters = { ...binding.schema.parameters, [protobufNames.tag]: `${field.number}` }
      const isOptional = !this.#options.exactNulls || field.hasPresence || hasNullFlag
      const member = annotated(isOptional ? nullable(binding) : binding, { parameters })
      return { ...member, name: field.name }
    })
  }

  #container(field: MessageField): Binding {
    if (field.isMap) {
      const [key, value] = entryOf(field)
      return mapOf(key.type as ScalarType, this.#element(value, field), this.#options)
    }
    if (!field.isRepeated) return this.#element(field)
    const { type } = field
    if (!(isMessageType(type) && isEntry(type))) return arrayOf(this.#element(field))
    const parts = type.fields.map((part) => this.#field(part, type.fullName))
    return entryMapOf(...(parts as [Member, Member]))
  }

  /** The options of a map's values are those of the `declared` field. */
  #element(field: MessageField, declared = field): Binding {
    const { type } = field
    if (typeof type !== 'string' && type.kind === 'enum') return bindEnum(type)
    const binding =
      typeof type === 'string'
        ? bindScalar(type, this.#options, declared)
        : (bindWellKnown(type, declared, this.#options) ?? this.message(type))
    return withSemanticType(binding, declared)
  }
}

/** Confluent's converter writes a map as repeated messages of this shape. */
function isEntry({ name, fields }: MessageType): boolean {
  return name.endsWith('Entry') && fields.map((field) => field.name).join() === 'key,value'
}

/** The codec has the keys of every map as strings. */
function mapOf(keyType: string, values: Binding, options: MappingOptions): Binding {
  if (keyType === 'string') return objectMapOf(values)
  const keys = bindScalar(keyType, options)
  const parse = (key: string) => {
    if (keyType === 'bool') return key === 'true'
    return keyType.endsWith('64') ? BigInt(key) : Number(key)
  }
  return bind(
    { type: 'map', keys: keys.schema, values: values.schema },
    (map: Struct) =>
      Object.entries(map).map(([key, item]) => ({
        key: applyAt(key, keys.read, parse(key)),
        value: applyAt(key, values.read, item),
      })),
    (entries: Value) =>
      Object.fromEntries(
        toArray(entries).map((entry) => {
          const { key, value } = toStruct(entry)
          return [`${applyAt('key', keys.write, key)}`, applyAt('value', values.write, value)]
        }),
      ),
  )
}

/** The codec has the members of a oneof as fields of the message, and Connect in a struct. */
function withOneofs(oneofs: readonly Oneof[], plain: readonly Member[]): Binding {
  const flat = structOf([...oneofs.flatMap(({ members }) => members), ...plain])
  const { read = (value) => value, write = (value) => value } = flat
  const pick = (message: Struct, members: readonly Member[]) =>
    members.map(({ name }) => [name, message[name] ?? null] as const)
  return bind(
    structSchemaOf([...oneofs, ...plain]),
    (value: Value) => {
      const message = read(value) as Struct
      const nested = oneofs.map(({ name, members }) => {
        const entries = pick(message, members)
        return [
          name,
          entries.some(([, item]) => item !== null) ? Object.fromEntries(entries) : null,
        ]
      })
      return Object.fromEntries([...nested, ...pick(message, plain)])
    },
    (value: Value) => {
      const message = { ...toStruct(value) }
      for (const { name } of oneofs) {
        const members = toStruct(getOwn(message, name) ?? {})
        delete message[name]
        for (const [member, item] of Object.entries(members)) setOwn(message, member, item)
      }
      return write(message as Struct)
    },
  )
}
