/**
 * Derives the binding of a JSON Schema (../binding.ts). A part without a definite type becomes JSON
 * text.
 */
import type { JsonSchema } from '@naru/schemas'
import { SerializationError, type Value } from '@naru/serdes'
import { getOwn, isStruct, mismatch, setOwn, toStruct } from '@naru/serdes/internal'
import { checkDeclared } from '../../json/reader.ts'
import type { DataSchema } from '../../schema.ts'
import { SchemaWalk } from '../../schema-walk.ts'
import { defaultOf } from '../../schemas.ts'
import { typeMismatch } from '../../values/validate.ts'
import {
  annotated,
  applyAt,
  arrayOf,
  type Binding,
  bind,
  entryMapOf,
  jsonText,
  type Member,
  nullable,
  objectMapOf,
  type Struct,
  structSchemaOf,
  unionOf,
} from '../binding.ts'
import { jsonSchemaNames } from '../names.ts'
import type { MappingOptions } from '../options.ts'
import {
  branchesOf,
  isNullType,
  type Keywords,
  listOf,
  plainSchema,
  target,
  typeOf,
} from './nodes.ts'
import { attributesOf, bindScalar } from './scalars.ts'

export function bindJsonSchema({ document, links }: JsonSchema, options: MappingOptions): Binding {
  return new JsonSchemaBinder(options).bind(plainSchema(document, links))
}

interface Property extends Member {
  /** Whether the property is left out rather than written as null. */
  readonly omitsNull?: boolean
}

class JsonSchemaBinder {
  readonly #walk = new SchemaWalk()
  /** The properties of the bindings of objects, for `allOf` to merge. */
  readonly #properties = new WeakMap<Binding, readonly Property[]>()
  readonly #options: MappingOptions

  constructor(options: MappingOptions) {
    this.#options = options
  }

  bind(json: unknown): Binding {
    if (!isStruct(json)) return jsonText
    const { $ref, title } = json
    return this.#walk.enter(json, String($ref ?? title ?? 'a schema'), () => {
      const referenced = (json as Keywords)[target]
      if (referenced && json['properties'] === undefined) return this.bind(referenced())
      const branches = branchesOf(json)
      const binding = branches ? this.#union(branches) : this.#typed(json)
      return withDefault(binding, json['default'])
    })
  }

  #typed(json: Keywords): Binding {
    const type = typeOf(json)
    const parts = [...listOf(json['allOf']), ...(json[target] ? [json[target]()] : [])]
    if (type === 'array') return annotated(this.#array(json), attributesOf(json))
    if (type !== 'object' && type !== undefined) return bindScalar(type, json, this.#options)
    const bound = parts.map((part) => this.bind(part))
    const inherited = bound.flatMap((part) => this.#properties.get(part) ?? [])
    if (json['properties'] === undefined && inherited.length === 0) {
      if (type === undefined) return bound.find((part) => part !== jsonText) ?? jsonText
      const values = this.bind(json['additionalProperties'])
      return annotated(objectMapOf(values), attributesOf(json))
    }
    const all = [...inherited, ...this.#ownProperties(json)]
    const properties = [...new Map(all.map((property) => [property.name, property])).values()]
    const binding = annotated(objectOf(properties, this.#options), attributesOf(json))
    this.#properties.set(binding, properties)
    return binding
  }

  #array(json: Keywords): Binding {
    const items = this.bind('prefixItems' in json ? true : json['items'])
    const entry = json['connect.type'] === 'map' ? this.#properties.get(items) : undefined
    const [key, value] = ['key', 'value'].map((part) => entry?.find(({ name }) => name === part))
    return key && value ? entryMapOf(key, value) : arrayOf(items)
  }

  #ownProperties(json: Keywords): Property[] {
    const required = new Set(listOf(json['required']))
    return Object.entries(json['properties'] ?? {})
      .map(([name, child]) => ({ name, child, index: Object(child)['connect.index'] }))
      .sort((a, b) => Number(a.index ?? 0) - Number(b.index ?? 0))
      .map(({ name, child, index }) => {
        const binding = this.bind(child)
        // Connect's own schemas mark optional fields with a null branch instead of `required`.
        if (required.has(name) || index !== undefined) return { ...binding, name }
        return { ...nullable(binding), name, omitsNull: !binding.schema.optional }
      })
  }

  #union(branches: readonly unknown[]): Binding {
    const members = branches
      .filter((branch) => !isNullType(branch))
      .map((branch, index) => ({
        ...this.bind(branch),
        name: `${jsonSchemaNames.union}.field.${index}`,
      }))
    const choice = () => unionOf(members, (value) => readBranch(members, value))
    const binding =
      members.length > 1
        ? annotated(choice(), { name: jsonSchemaNames.union })
        : (members[0] ?? jsonText)
    return members.length < branches.length ? nullable(binding) : binding
  }
}

function objectOf(properties: readonly Property[], { rejectUndeclared }: MappingOptions): Binding {
  const declared = rejectUndeclared ? new Set(properties.map(({ name }) => name)) : undefined
  const read = (json: Value) => {
    const members = toStruct(json)
    if (declared !== undefined) checkDeclared(members, declared)
    const struct: Struct = {}
    for (const { name, schema, read: convert } of properties) {
      const item = getOwn(members, name)
      const value = item === undefined ? defaultOf(schema) : applyAt(name, convert, item)
      if (value === null && !schema.optional) {
        throw new SerializationError(typeMismatch(schema, item).message, [name])
      }
      setOwn(struct, name, value)
    }
    return struct
  }
  const write = (value: Value) => {
    const json = { ...toStruct(value) } as Struct
    for (const { name, omitsNull, write: convert } of properties) {
      const item = applyAt(name, convert, getOwn(json, name))
      if (item === null && omitsNull) delete json[name]
      else setOwn(json, name, item)
    }
    return json
  }
  return bind(structSchemaOf(properties), read, write)
}

/** The first branch that can read the value. Among objects, the one that drops the least. */
function readBranch(members: readonly Member[], value: Value): [Member, Value] {
  const coverage = ({ schema }: { schema: DataSchema }) =>
    schema.type === 'struct' && isStruct(value)
      ? schema.fields.filter(({ name }) => Object.hasOwn(value, name)).length
      : 0
  for (const member of members.toSorted((a, b) => coverage(b) - coverage(a))) {
    const result = attempt(member, value)
    if (result !== undefined) return [member, result]
  }
  throw mismatch('a value of one of the alternatives', value)
}

function attempt({ read = (value) => value }: Binding, json: unknown): Value | undefined {
  try {
    return read(json as Value)
  } catch {
    return undefined
  }
}

/** JSON Schema does not require a default to be valid. An invalid one is ignored. */
function withDefault(binding: Binding, json: unknown): Binding {
  const value = json === undefined ? null : (attempt(binding, json) ?? null)
  return value === null ? binding : annotated(binding, { default: value })
}
