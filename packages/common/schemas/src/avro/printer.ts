import { sortedBy } from '../collections.ts'
import { type Json, JsonNumber, type JsonObject, printJson } from '../json.ts'
import { Budget } from '../limits.ts'
import {
  type AvroField,
  type AvroType,
  elementKeys,
  type NamedType,
  namespaceOf,
  simpleName,
} from './model.ts'

interface PrintOptions {
  /** Types to print by name, because a reference defines them. */
  readonly imported?: readonly string[]
  readonly normalize?: boolean
}

/** Prints a schema like `Schema.toString()` of Avro's Java library. */
export function printAvro(root: AvroType, { imported, normalize }: PrintOptions = {}): string {
  const defined = new Set(imported)
  const budget = new Budget()
  const ordered = (properties: JsonObject) => (normalize ? sortProperties(properties) : properties)
  const listed = (aliases: ReadonlySet<string>) => {
    if (aliases.size === 0) return undefined
    return normalize ? [...aliases].sort() : [...aliases]
  }

  function print(type: AvroType, namespace: string): Json {
    const nested = (inner: AvroType) => budget.nested(() => print(inner, namespace))
    if (type.kind === 'union') return type.branches.map(nested)
    if ('name' in type) {
      if (defined.has(type.name)) return relativeName(type.name, namespace)
      return budget.nested(() => define(type, namespace))
    }
    const json = object({ type: type.kind })
    if ('element' in type) json.set(elementKeys[type.kind], nested(type.element))
    else if (type.properties.size === 0) return type.kind
    return new Map([...json, ...ordered(type.properties)])
  }

  function define(type: NamedType, enclosing: string): Json {
    defined.add(type.name)
    const namespace = namespaceOf(type.name)
    const attributes = object({
      type: type.kind === 'record' && type.isError ? 'error' : type.kind,
      name: simpleName(type.name),
      namespace: namespace === enclosing ? undefined : namespace,
      doc: normalize && type.doc === '' ? undefined : type.doc,
      ...structureOf(type, (field) => printField(field, namespace)),
      default: type.kind === 'enum' ? type.default : undefined,
    })
    const aliases = listed(type.aliases)?.map((alias) =>
      namespace !== '' && !alias.includes('.') ? `.${alias}` : relativeName(alias, namespace),
    )
    return new Map([...attributes, ...ordered(type.properties), ...object({ aliases })])
  }

  function printField(field: AvroField, namespace: string): Json {
    const attributes = object({
      name: field.name,
      type: print(field.type, namespace),
      doc: field.doc,
      default: field.default,
      order: field.order === 'ascending' ? undefined : field.order,
      aliases: listed(field.aliases),
    })
    return new Map([...attributes, ...ordered(field.properties)])
  }

  return printJson(print(root, ''), { number: javaNumber })
}

/** The Parsing Canonical Form of the Avro specification. */
export function printParsingCanonicalForm(root: AvroType): string {
  const defined = new Set<string>()
  const budget = new Budget()
  const nested = (type: AvroType) => budget.nested(() => print(type))
  function print(type: AvroType): Json {
    if (type.kind === 'union') return type.branches.map(nested)
    if ('element' in type)
      return object({ type: type.kind, [elementKeys[type.kind]]: nested(type.element) })
    if (!('name' in type)) return type.kind
    if (defined.has(type.name)) return type.name
    defined.add(type.name)
    const printField = (field: AvroField) => object({ name: field.name, type: nested(field.type) })
    return object({ name: type.name, type: type.kind, ...structureOf(type, printField) })
  }
  return printJson(print(root))
}

function structureOf(type: NamedType, print: (field: AvroField) => Json): Record<string, Json> {
  if (type.kind === 'record') return { fields: [...type.fields.values()].map(print) }
  if (type.kind === 'enum') return { symbols: [...type.symbols] }
  return { size: new JsonNumber(String(type.size)) }
}

function object(attributes: Record<string, Json | undefined>): JsonObject {
  const json: JsonObject = new Map()
  for (const [key, value] of Object.entries(attributes))
    if (value !== undefined) json.set(key, value)
  return json
}

function relativeName(name: string, namespace: string): string {
  const simple = simpleName(name)
  const isKeyword =
    /^(null|boolean|int|long|float|double|bytes|string|record|enum|fixed|array|map|union)$/.test(
      simple,
    )
  return namespaceOf(name) === namespace && !isKeyword ? simple : name
}

/** The attributes of a logical type come first, except for a scale of zero. */
function sortProperties(properties: JsonObject): JsonObject {
  const isDecimal = properties.get('logicalType') === 'decimal'
  const isLeadingKey = (key: string, value: Json) =>
    key === 'logicalType' ||
    (isDecimal && (key === 'precision' || (key === 'scale' && printJson(value) !== '0')))
  const sorted = sortedBy(properties, ([key]) => key)
  return new Map([...sorted.filter(([key, value]) => isLeadingKey(key, value)), ...sorted])
}

/** Integers stay exact. Other numbers follow Java's `Double.toString`. */
function javaNumber({ integer, text }: JsonNumber): string {
  if (integer !== undefined) return String(integer)
  const value = Number(text)
  if (!Number.isFinite(value)) return text
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0'
  const isPlain = Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7
  const digits = isPlain ? String(value) : value.toExponential().replace(/e\+?/, 'E')
  return digits.includes('.') ? digits : digits.replace(/\d+/, '$&.0')
}
