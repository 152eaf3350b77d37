import type { Value } from '@naru/serdes'
import { getOwn, setOwn, toArray, toStruct } from '@naru/serdes/internal'
import protobuf, { type FieldBase, type Type } from 'protobufjs'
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
import { bindEnum, bindScalar, bindWellKnown } from './scalars.ts'

export function bindMessage(type: Type, options: MappingOptions): Binding {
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

  message(type: Type): Binding {
    const fullName = type.fullName.slice(1)
    return this.#walk.enter(type, fullName, () => {
      // proto3's `optional` is a oneof of one field.
      const declared = type.oneofsArray.filter(({ fieldsArray }) => !isOptional(fieldsArray[0]))
      const oneofs = declared.map(({ name, fieldsArray }, index): Oneof => {
        const members = fieldsArray.map((field) => this.#field(field))
        const schema = structSchemaOf(members)
        const attributes = { name: `${protobufNames.union}.${name}_${index}`, optional: true }
        return { name: `${name}_${index}`, members, schema: { ...schema, ...attributes } }
      })
      const plain = type.fieldsArray
        .filter(({ partOf }) => partOf === null || !declared.includes(partOf))
        .map((field) => this.#field(field))
      const name = this.#options.enhancedSchemaSupport ? fullName : type.name
      return annotated(oneofs.length === 0 ? structOf(plain) : withOneofs(oneofs, plain), { name })
    })
  }

  #field(field: FieldBase): Member {
    return this.#walk.enter(field, field.fullName.slice(1), () => {
      const binding = this.#container(field)
      const parameters = { ...binding.schema.parameters, [protobufNames.tag]: `${field.id}` }
      return { ...annotated(nullable(binding), { parameters }), name: field.name }
    })
  }

  #container(field: FieldBase): Binding {
    if (field instanceof protobuf.MapField) return mapOf(field.keyType, this.#element(field))
    if (!field.repeated) return this.#element(field)
    const { resolvedType: type } = field
    if (!(type instanceof protobuf.Type && isEntry(type))) return arrayOf(this.#element(field))
    const [key, value] = type.fieldsArray.map((part) => this.#field(part)) as [Member, Member]
    return entryMapOf(key, value)
  }

  #element(field: FieldBase): Binding {
    const { resolvedType: type } = field
    if (type === null) return bindScalar(field.type, field)
    if (type instanceof protobuf.Enum) return bindEnum(type)
    return bindWellKnown(type, field, this.#options) ?? this.message(type)
  }
}

const isOptional = (field: FieldBase | undefined) => field?.getOption('proto3_optional') === true

/** Confluent's converter writes a map as repeated messages of this shape. */
function isEntry({ name, fieldsArray }: Type): boolean {
  return name.endsWith('Entry') && fieldsArray.map((field) => field.name).join() === 'key,value'
}

/** The codec has the keys of every map as strings. */
function mapOf(keyType: string, values: Binding): Binding {
  if (keyType === 'string') return objectMapOf(values)
  const keys = bindScalar(keyType)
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
