/** Validates input and converts it to a datum. */
import {
  type AvroEnum,
  type AvroField,
  type AvroRecord,
  type AvroType,
  printJson,
  typeName,
} from '@naru/schemas/avro'
import { mismatch } from '../errors.ts'
import { memoize } from '../memoize.ts'
import type { Traversal } from '../traversal.ts'
import { parseJson } from '../values/json.ts'
import {
  getOwn,
  isStruct,
  type Struct,
  tagOf,
  toArray,
  toBoolean,
  toBytes,
  toDouble,
  toFloat,
  toInt32,
  toInt64,
  toStruct,
  toText,
} from '../values/primitives.ts'
import { logicalTypeOf } from './logical-types.ts'
import { type AvroUnion, branchesOf } from './unions.ts'
import { type MapDatum, memberKey, typeKey } from './wire.ts'

/** `json` is Avro's JSON encoding. A `default` is the same, but does not name union branches. */
type Dialect = 'value' | 'json' | 'default'

export function toDatum(
  type: AvroType,
  input: unknown,
  dialect: Dialect,
  traversal: Traversal,
): unknown {
  switch (type.kind) {
    case 'record':
      return recordDatum(type, toStruct(input), dialect, traversal)
    case 'array':
      return traversal.items(toArray(input), (item) =>
        toDatum(type.element, item, dialect, traversal),
      )
    case 'map': {
      const entries = Object.entries(toStruct(input)).map(([key, item]) => ({
        key: toText(key),
        value: traversal.at(key, () => toDatum(type.element, item, dialect, traversal)),
      }))
      return { entries } satisfies MapDatum
    }
    case 'union': {
      const [branch, item] = selectBranch(type, input, dialect)
      if (branch === undefined) throw mismatch(describeUnion(type, dialect), input)
      if (branch.kind === 'null') return scalarDatum(branch, item)
      return { [typeKey(branch)]: toDatum(branch, item, dialect, traversal) }
    }
    default:
      return scalarDatum(
        type,
        dialect === 'value' ? underlying(type, input) : fromJson(type, input),
      )
  }
}

function recordDatum(
  type: AvroRecord,
  struct: Struct,
  dialect: Dialect,
  traversal: Traversal,
): Struct {
  for (const name of dialect === 'default' ? [] : Object.keys(struct)) {
    if (type.fields.has(name) || struct[name] === undefined) continue
    traversal.fail(name, `${type.name} has no such field`)
  }
  const datum: Struct = {}
  let index = 0
  for (const field of type.fields.values()) {
    const item = getOwn(struct, field.name)
    datum[memberKey(index++)] = traversal.at(field.name, () =>
      item === undefined
        ? defaultDatum(field, traversal)
        : toDatum(field.type, item, dialect, traversal),
    )
  }
  return datum
}

const defaultOf = memoize((field: AvroField) => {
  if (field.default === undefined) throw new TypeError('field is missing and has no default')
  const text = printJson(field.default)
  return { json: parseJson(text), cost: text.length >> 3 }
})

export function defaultDatum(field: AvroField, traversal: Traversal): unknown {
  const { json, cost } = defaultOf(field)
  traversal.count(cost)
  return toDatum(field.type, json, 'default', traversal)
}

/** The kinds of types that a default can have, by its `tagOf`. */
const defaultKinds: Readonly<Record<string, readonly string[]>> = {
  Boolean: ['boolean'],
  Number: ['int', 'long', 'float', 'double'],
  BigInt: ['long', 'float', 'double'],
  Decimal: ['float', 'double'],
  String: ['string', 'bytes', 'fixed', 'enum'],
  Array: ['array'],
  Object: ['record', 'map'],
}

function selectBranch(
  type: AvroUnion,
  input: unknown,
  dialect: Dialect,
): [AvroType | undefined, unknown] {
  const { byName, byTag, sole, isAmbiguous } = branchesOf(type)
  if (input === null) return [byName.get('null'), null]
  if (dialect === 'default') {
    const kinds = defaultKinds[tagOf(input)]
    return [sole ?? type.branches.find(({ kind }) => kinds?.includes(kind)), input]
  }
  if (dialect === 'json' || isAmbiguous) {
    const [entry, ...others] = isStruct(input) ? Object.entries(input) : []
    return entry && others.length === 0 ? [byName.get(entry[0]), entry[1]] : [undefined, input]
  }
  const long = typeof input === 'number' ? byTag.get('BigInt') : undefined
  return [sole ?? byTag.get(tagOf(input)) ?? long, input]
}

function describeUnion(type: AvroUnion, dialect: Dialect): string {
  const isWrapped = dialect === 'json' || (dialect === 'value' && branchesOf(type).isAmbiguous)
  const describe = (name: string) => (isWrapped && name !== 'null' ? `{"${name}": ...}` : name)
  return type.branches.map(typeName).map(describe).join(' or ')
}

function underlying(type: AvroType, value: unknown): unknown {
  return logicalTypeOf(type)?.encode(value) ?? value
}

/** Beyond the specification, accepts a number for a decimal and ISO 8601 text for a time. */
function fromJson(type: AvroType, json: unknown): unknown {
  const { kind } = type
  const isBinary = kind === 'bytes' || kind === 'fixed'
  if (typeof json !== 'string') return isBinary ? underlying(type, json) : json
  if (isBinary) {
    if (/[\u0100-\uffff]/.test(json)) throw mismatch('bytes as code points up to 255', json)
    return Buffer.from(json, 'latin1')
  }
  if (kind === 'float' || kind === 'double') return `${Number(json)}` === json ? Number(json) : json
  return kind === 'string' ? json : underlying(type, json)
}

const symbolKeys = memoize(
  ({ symbols }: AvroEnum) => new Map([...symbols].map((name, index) => [name, memberKey(index)])),
)

function scalarDatum(type: AvroType, value: unknown): unknown {
  switch (type.kind) {
    case 'boolean':
      return toBoolean(value)
    case 'int':
      return toInt32(value)
    case 'long':
      return toInt64(value)
    case 'float':
      return toFloat(value)
    case 'double':
      return toDouble(value)
    case 'string':
      return toText(value)
    case 'bytes':
      return toBytes(value)
    case 'fixed':
      if (toBytes(value).length === type.size) return toBytes(value)
      throw mismatch(`${type.size} bytes`, value)
    case 'enum':
      if (type.symbols.has(value as string)) return symbolKeys(type).get(value as string)
      throw mismatch(`one of ${[...type.symbols].join(', ')}`, value)
    default:
      if (value === null) return null
      throw mismatch('null', value)
  }
}
