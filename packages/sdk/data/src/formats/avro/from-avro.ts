/** Derives the binding of an Avro type (../binding.ts). */
import { type AvroField, type AvroRecord, type AvroType, typeName } from '@naru/schemas/avro'
import { SerializationError, type Value } from '@naru/serdes'
import { memoize, mismatch, tagOf } from '@naru/serdes/internal'
import {
  type AvroUnion,
  branchesOf,
  defaultValueOf,
  logicalTypeOf,
} from '@naru/serdes/internal/avro'
import { SchemaWalk } from '../../schema-walk.ts'
import { avroUnits } from '../../values/time-units.ts'
import {
  annotated,
  applyAt,
  arrayOf,
  type Binding,
  entryMapOf,
  type Member,
  nullable,
  objectMapOf,
  type Struct,
  structOf,
  unionOf,
  withParameter,
} from '../binding.ts'
import { avroNames, losslessNames, simpleName } from '../names.ts'
import type { MappingOptions } from '../options.ts'
import { attributesOf, bindScalar, ownParametersOf } from './scalars.ts'

export function bindAvro(root: AvroType, options: MappingOptions): Binding {
  return new AvroBinder(options).bind(root)
}

class AvroBinder {
  readonly #walk = new SchemaWalk()
  readonly #options: MappingOptions

  constructor(options: MappingOptions) {
    this.#options = options
  }

  bind(type: AvroType): Binding {
    return this.#walk.enter(type, typeName(type), () => {
      if (type.kind === 'union') return this.#union(type)
      const attributes = attributesOf(type)
      if (type.kind === 'record') return annotated(structOf(this.#fields(type)), attributes)
      if (!('element' in type)) {
        const name = String(type.properties.get('logicalType'))
        const isKept = this.#options.lossless || avroUnits.has(name)
        if (!isKept || logicalTypeOf(type) === undefined) return bindScalar(type)
        return withParameter(bindScalar(type), losslessNames.logicalType, name)
      }
      if (type.kind === 'map') return annotated(objectMapOf(this.bind(type.element)), attributes)
      const { element } = type
      if (!isMapEntry(element)) return annotated(arrayOf(this.bind(element)), attributes)
      const [key, value] = this.#fields(element) as [Member, Member]
      return annotated(entryMapOf(key, value), attributes)
    })
  }

  #fields(record: AvroRecord): Member[] {
    return [...record.fields.values()].map((field) => {
      const aliases = this.#options.lossless ? [...field.aliases].join() : ''
      const bound = withOwnParameters(field, this.bind(field.type))
      const binding = aliases ? withParameter(bound, losslessNames.aliases, aliases) : bound
      return { ...annotated(binding, { default: defaultOf(field, binding) }), name: field.name }
    })
  }

  #union(union: AvroUnion): Binding {
    const branches = union.branches.filter(({ kind }) => kind !== 'null')
    const [first = union.branches[0]] = branches
    const binding = branches.length <= 1 && first ? this.bind(first) : this.#choice(union, branches)
    return branches.length < union.branches.length ? nullable(binding) : binding
  }

  #choice(union: AvroUnion, branches: readonly AvroType[]): Binding {
    const { byTag, byName, isAmbiguous } = branchesOf(union)
    const names = branches.map(typeName)
    const isSimple =
      !this.#options.enhancedSchemaSupport && new Set(names.map(simpleName)).size === names.length
    const members = new Map(
      branches.map((type) => {
        const branch = typeName(type)
        return [type, { ...this.bind(type), branch, name: isSimple ? simpleName(branch) : branch }]
      }),
    )
    const binding = unionOf(
      [...members.values()],
      (value) => {
        const [name, item] = (isAmbiguous && Object.entries(value as Struct)[0]) || ['', value]
        const type = isAmbiguous ? byName.get(name) : byTag.get(tagOf(value))
        const member = type && members.get(type)
        if (member === undefined) throw mismatch(names.join(' or '), value)
        return [member, applyAt(member.name, member.read, item)]
      },
      ({ branch }, value) => (isAmbiguous ? { [branch]: value } : value),
    )
    return annotated(binding, { name: avroNames.union })
  }
}

function withOwnParameters(field: AvroField, binding: Binding): Binding {
  const own = ownParametersOf(field)
  if (own === undefined) return binding
  const { parameters: _, ...schema } = binding.schema
  return {
    ...binding,
    schema: Object.keys(own).length > 0 ? { ...schema, parameters: own } : schema,
  }
}

function isMapEntry(type: AvroType): type is AvroRecord {
  if (type.kind !== 'record' || [...type.fields.keys()].join() !== 'key,value') return false
  return (
    type.name === avroNames.mapEntry || type.properties.get('connect.internal.type') === 'MapEntry'
  )
}

const defaultValue = memoize((field: AvroField): Value => {
  if (field.default === undefined || field.default === null) return null
  try {
    return defaultValueOf(field) as Value
  } catch (error) {
    // Registries hold schemas with invalid defaults. Reading their data does not need them.
    if (error instanceof SerializationError) return null
    throw error
  }
})

function defaultOf(field: AvroField, { read = (value) => value }: Binding): Value | undefined {
  return read(defaultValue(field)) ?? undefined
}
