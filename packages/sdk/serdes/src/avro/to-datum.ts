/**
 * Validates input against an Avro schema, and converts it to a datum. The *dialect* says what the
 * input is: an application's value, parsed Avro JSON, or a field's default. They differ in how they
 * represent unions, bytes and logical types.
 */
import {
  type AvroField,
  type AvroRecord,
  type AvroType,
  printJson,
  typeName,
} from '@naru/schemas/avro'
import { mismatch } from '../errors.ts'
import type { Dialect as InputDialect } from '../format.ts'
import { memoize } from '../memoize.ts'
import type { Traversal } from '../traversal.ts'
import { parseFloat32 } from '../values/float32.ts'
import { parseJson } from '../values/json.ts'
import {
  getOwn,
  isStruct,
  type Struct,
  tagOf,
  toArray,
  toBoolean,
  toBytes,
  toFloat32,
  toFloat64,
  toInt32,
  toInt64,
  toStruct,
  toText,
} from '../values/primitives.ts'
import { logicalTypeOf, readsAsText } from './logical-types.ts'
import { type AvroUnion, branchesOf } from './unions.ts'
import type { MapEntry, UnionDatum } from './wire.ts'

/** A `default` is in Avro's JSON encoding, but does not name union branches. */
type Dialect = InputDialect | 'default'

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
    case 'map':
      return Object.entries(toStruct(input)).map(([key, item]) =>
        traversal.at(
          key,
          (): MapEntry => [toText(key), toDatum(type.element, item, dialect, traversal)],
        ),
      )
    case 'union': {
      if (dialect === 'default') return unionDefault(type, input, traversal)
      const [branch, item] = selectBranch(type, input, dialect)
      if (branch === undefined) throw mismatch(describeUnion(type, dialect), input)
      return { branch, datum: toDatum(branch, item, dialect, traversal) } satisfies UnionDatum
    }
    default:
      if (dialect === 'value') return scalarDatum(type, underlying(type, input))
      return scalarDatum(type, (dialect === 'json' ? fromJson : fromDefault)(type, input))
  }
}

function recordDatum(
  type: AvroRecord,
  struct: Struct,
  dialect: Dialect,
  traversal: Traversal,
): unknown[] {
  for (const name of dialect === 'default' ? [] : Object.keys(struct)) {
    if (type.fields.has(name) || struct[name] === undefined) continue
    traversal.fail(name, `${type.name} has no such field`)
  }
  return [...type.fields.values()].map((field) => {
    const item = getOwn(struct, field.name)
    return traversal.at(field.name, () =>
      item === undefined
        ? defaultDatum(field, traversal)
        : toDatum(field.type, item, dialect, traversal),
    )
  })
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

/** A default belongs to the first branch that it matches. */
function unionDefault(type: AvroUnion, json: unknown, traversal: Traversal): UnionDatum {
  const rank = (branch: AvroType) => Number(isLogicalValue(branch, json))
  for (const branch of type.branches.toSorted((a, b) => rank(a) - rank(b))) {
    if ((branch.kind === 'null') !== (json === null)) continue
    const datum = traversal.attempt(() => toDatum(branch, json, 'default', traversal))
    if (datum !== undefined) return { branch, datum }
  }
  throw mismatch(`a default of type ${describeUnion(type, 'default')}`, json)
}

function selectBranch(
  type: AvroUnion,
  input: unknown,
  dialect: Dialect,
): [AvroType | undefined, unknown] {
  const { byName, byTag, sole, isAmbiguous } = branchesOf(type)
  if (input === null) return [byName.get('null'), null]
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

const isBinary = ({ kind }: AvroType) => kind === 'bytes' || kind === 'fixed'
const isFloating = ({ kind }: AvroType) => kind === 'float' || kind === 'double'

function latin1Bytes(text: string): Buffer {
  if (/[\u0100-\uffff]/.test(text)) throw mismatch('bytes as code points up to 255', text)
  return Buffer.from(text, 'latin1')
}

/**
 * Whether a default is a number for a decimal, or text for a time. The specification allows
 * neither, but stored schemas have them.
 */
function isLogicalValue(type: AvroType, json: unknown): boolean {
  if (logicalTypeOf(type) === undefined) return false
  return (typeof json === 'string') === (type.kind === 'int' || type.kind === 'long')
}

/** Like Avro's Java library, reads the underlying type, and rounds numbers, also in quotes. */
function fromDefault(type: AvroType, json: unknown): unknown {
  if (isLogicalValue(type, json)) return underlying(type, json)
  if (typeof json === 'string' && isBinary(type)) return latin1Bytes(json)
  if (!isFloating(type) || Array.isArray(json)) return json
  if (!/^(NaN|-?Infinity|-?\d+(\.\d+)?([eE][+-]?\d+)?)$/.test(String(json))) return json
  return type.kind === 'float' ? parseFloat32(String(json)) : Number(json)
}

/** Beyond the specification, accepts a number for a decimal and ISO 8601 text for a time. */
function fromJson(type: AvroType, json: unknown): unknown {
  if (type.kind === 'float' && typeof json === 'number') {
    // Any other number stays unrounded, so that `toFloat32` can check its range.
    const float = parseFloat32(json)
    return float === Math.fround(json) ? json : float
  }
  if (typeof json !== 'string') return underlying(type, json)
  if (isFloating(type)) return `${Number(json)}` === json ? fromJson(type, Number(json)) : json
  if (!isBinary(type)) return underlying(type, json)
  const bytes = latin1Bytes(json)
  const logicalType = logicalTypeOf(type)
  if (logicalType === undefined || (type.kind === 'fixed' && bytes.length !== type.size))
    return bytes
  try {
    logicalType.encode(logicalType.decode(bytes))
    // `toJson` puts a zero before bytes that would look like a number. Removing it restores the
    // original bytes, which matters because Kafka compares keys as bytes.
    const isEscaped =
      type.kind === 'bytes' &&
      bytes.length > 1 &&
      bytes[0] === 0 &&
      readsAsText(type, json.slice(1))
    if (!readsAsText(type, json)) return isEscaped ? bytes.subarray(1) : bytes
  } catch {
    // This error would quote the number that the bytes encode, which the sender never wrote.
  }
  const expectation =
    logicalType.tag === 'Decimal'
      ? 'a number without quotes, or bytes within the precision that do not read as a number or base64'
      : `the bytes of a ${logicalType.tag}`
  throw mismatch(expectation, json)
}

function scalarDatum(type: AvroType, value: unknown): unknown {
  switch (type.kind) {
    case 'boolean':
      return toBoolean(value)
    case 'int':
      return toInt32(value)
    case 'long':
      return toInt64(value)
    case 'float':
      return toFloat32(value)
    case 'double':
      return toFloat64(value)
    case 'string':
      return toText(value)
    case 'bytes':
      return toBytes(value)
    case 'fixed':
      if (toBytes(value).length === type.size) return toBytes(value)
      throw mismatch(`${type.size} bytes`, value)
    case 'enum':
      if (type.symbols.has(value as string)) return value
      throw mismatch(`one of ${[...type.symbols].join(', ')}`, value)
    default:
      if (value === null) return null
      throw mismatch('null', value)
  }
}
