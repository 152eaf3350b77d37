/**
 * Avro, Protobuf and JSON Schema each have types that Kafka Connect's data model lacks, such as
 * unions and enums. A binding bridges the difference for one type. The functions here build the
 * bindings of arrays, maps, structs and unions from those of their parts.
 */
import { parseJson, stringifyJson, type Value } from '@naru/serdes'
import { getOwn, mismatch, setOwn, toArray, toStruct, toText } from '@naru/serdes/internal'
import type { DataSchema, SchemaAttributes } from '../schema.ts'
import { defined, optional } from '../schemas.ts'
import { convertAt } from '../values/paths.ts'

export type Convert = (value: Value) => Value
export type Struct = Record<string, Value>

/** A type of a format as a `DataSchema`. An absent conversion is the identity. */
export interface Binding {
  readonly schema: DataSchema
  /** Converts a value of `@naru/serdes` to one of `schema`. `write` is the inverse. */
  readonly read?: Convert | undefined
  readonly write?: Convert | undefined
}

export interface Member extends Binding {
  readonly name: string
}

type Direction = 'read' | 'write'

/** The conversions never receive null. */
export function bind<F, D>(
  schema: DataSchema,
  read: ((value: F) => Value) | undefined,
  write: ((value: D) => Value) | undefined,
): Binding {
  const nullSafe = <T>(convert: ((value: T) => Value) | undefined) =>
    convert && ((value: Value) => (value === null ? null : convert(value as T)))
  return { schema, read: nullSafe(read), write: nullSafe(write) }
}

function bindEach(schema: DataSchema, compile: (direction: Direction) => Convert | undefined) {
  return bind(schema, compile('read'), compile('write'))
}

export function annotated<B extends Binding>(binding: B, attributes: SchemaAttributes): B {
  return { ...binding, schema: { ...binding.schema, ...defined(attributes) } }
}

export function withParameter<B extends Binding>(binding: B, name: string, value: string): B {
  return annotated(binding, { parameters: { ...binding.schema.parameters, [name]: value } })
}

export function nullable<B extends Binding>(binding: B): B {
  return { ...binding, schema: optional(binding.schema) }
}

export function applyAt(step: string, convert: Convert | undefined, value: unknown): Value {
  const present = (value ?? null) as Value
  return convert === undefined ? present : convertAt(step, convert, present)
}

export function arrayOf(items: Binding): Binding {
  return bindEach({ type: 'array', items: items.schema }, (direction) => {
    const convert = items[direction]
    return (
      convert &&
      ((value) => toArray(value).map((item, index) => convertAt(index, convert, item as Value)))
    )
  })
}

/** A map that both sides hold as an object. */
export function objectMapOf(values: Binding, keys: DataSchema = { type: 'string' }): Binding {
  return bindEach({ type: 'map', keys, values: values.schema }, (direction) => {
    const convert = values[direction]
    return (
      convert &&
      ((value) =>
        Object.fromEntries(
          Object.entries(toStruct(value)).map(([key, item]) => [key, applyAt(key, convert, item)]),
        ))
    )
  })
}

/** A map that the format holds as an array of `{ key, value }`. */
export function entryMapOf(keys: Binding, values: Binding): Binding {
  const schema: DataSchema = { type: 'map', keys: keys.schema, values: values.schema }
  const entries = arrayOf(
    structOf([
      { ...keys, name: 'key' },
      { ...values, name: 'value' },
    ]),
  )
  if (keys.schema.type !== 'string') return { ...entries, schema }
  const { read = (value) => value, write = (value) => value } = entries
  return bind(
    schema,
    (list: Value) =>
      Object.fromEntries(
        (read(list) as Struct[]).map(({ key, value }) => [toText(key), value as Value]),
      ),
    // An array of structs that merely look like entries is written as it is.
    (map: Value) =>
      write(
        Array.isArray(map)
          ? map
          : Object.entries(toStruct(map) as Struct).map(([key, value]) => ({ key, value })),
      ),
  )
}

export function structSchemaOf(members: readonly Member[]): DataSchema {
  return { type: 'struct', fields: members.map(({ name, schema }) => ({ name, schema })) }
}

/** Undeclared and absent fields pass through, so the codec rejects or defaults them. */
export function structOf(members: readonly Member[]): Binding {
  return bindEach(structSchemaOf(members), (direction) => {
    const converted = members.filter((member) => member[direction] !== undefined)
    if (converted.length === 0) return undefined
    return (value) => {
      const struct = { ...toStruct(value) } as Struct
      for (const member of converted) {
        const item = getOwn(struct, member.name)
        if (item === undefined) continue
        setOwn(struct, member.name, applyAt(member.name, member[direction], item))
      }
      return struct
    }
  })
}

/** A union, as a struct in which exactly one of the optional fields is set. */
export function unionOf<M extends Member>(
  members: readonly M[],
  /** Finds the branch of a format's value, and reads the value with it. */
  readBranch: (value: Value) => readonly [M, Value],
  wrap: (member: M, value: Value) => Value = (_, value) => value,
): Binding {
  const unset = Object.fromEntries(members.map(({ name }) => [name, null]))
  return bind(
    structSchemaOf(members.map(nullable)),
    (value: Value) => {
      const [member, item] = readBranch(value)
      return { ...unset, [member.name]: item }
    },
    (value: Value) => {
      const struct = toStruct(value)
      const [member, ...others] = members.filter(
        ({ name }) => (getOwn(struct, name) ?? null) !== null,
      )
      if (member === undefined || others.length > 0) throw mismatch('one member of a union', value)
      return wrap(member, applyAt(member.name, member.write, struct[member.name]))
    },
  )
}

/** JSON of any shape, as its text. */
export const jsonText: Binding = bind(
  { type: 'string', name: 'naru.Json', optional: true },
  stringifyJson,
  parseJson,
)

/** Confluent's converters keep the symbols of an enum in the parameters of a string. */
export function enumParameters(
  prefix: string,
  name: string,
  symbols: Iterable<readonly [symbol: string, value: string]>,
): Record<string, string> {
  const entries = Array.from(symbols, ([symbol, value]) => [`${prefix}.${symbol}`, value])
  return { [prefix]: name, ...Object.fromEntries(entries) }
}

/** The inverse of `enumParameters`. */
export function enumSymbols(prefix: string, { parameters = {} }: DataSchema): [string, string][] {
  return Object.entries(parameters)
    .filter(([key]) => key.startsWith(`${prefix}.`))
    .map(([key, value]) => [key.slice(prefix.length + 1), value])
}
