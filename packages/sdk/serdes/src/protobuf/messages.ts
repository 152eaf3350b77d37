/** Converts between values and protobufjs messages, whose encoder does not validate its input. */
import protobuf, { type Enum, type FieldBase, type Long, type Type } from 'protobufjs'
import protojson from 'protobufjs/ext/protojson.js'
import { mismatch } from '../errors.ts'
import type { Traversal } from '../traversal.ts'
import {
  getOwn,
  isStruct,
  type Struct,
  setOwn,
  toArray,
  toBoolean,
  toBytes,
  toDouble,
  toFloat,
  toInt32,
  toInt64,
  toStruct,
  toText,
  toUint32,
  toUint64,
} from '../values/primitives.ts'
import { logicalTypes } from './logical-types.ts'

/** Messages that hold arbitrary JSON. */
const jsonTypes = new Set(
  ['Struct', 'Value', 'ListValue'].map((name) => `.google.protobuf.${name}`),
)

export function toMessage(type: Type, value: unknown, traversal: Traversal): object {
  if (jsonTypes.has(type.fullName)) return protojson.fromJson(type, value)
  const struct = isStruct(value)
    ? value
    : toStruct(logicalTypes.get(type.fullName)?.encode(value) ?? value)
  const message: Struct = Object.create(null)
  for (const name of Object.keys(struct)) {
    if (Object.hasOwn(type.fields, name) || struct[name] === undefined) continue
    traversal.fail(name, `${type.name} has no such field`)
  }
  for (const field of type.fieldsArray) {
    const item = getOwn(struct, field.name) ?? null
    if (item === null && !field.required) continue
    message[field.name] = traversal.at(field.name, () => encodeField(field, item, traversal))
  }
  for (const { name, oneof } of type.oneofsArray) {
    const present = oneof.filter((field) => field in message)
    if (present.length > 1) throw mismatch(`at most one field of oneof ${name}`, present)
  }
  return message
}

function encodeField(field: FieldBase, value: unknown, traversal: Traversal): unknown {
  const { resolvedType: type } = field
  const encode = (item: unknown) => {
    if (type instanceof protobuf.Type) return toMessage(type, item, traversal)
    return type === null ? encodeScalar(field.type, item) : encodeEnum(type, item)
  }
  if (field.repeated) return traversal.items(toArray(value), encode)
  if (!(field instanceof protobuf.MapField)) return encode(value)
  return traversal.properties(toStruct(value), (item, key) => {
    encodeScalar(field.keyType, field.keyType === 'string' ? key : parseKey(key))
    return encode(item)
  })
}

function parseKey(key: string): unknown {
  if (key === 'true' || key === 'false') return key === 'true'
  return /^(0|-?[1-9]\d{0,19})$/.test(key) ? BigInt(key) : key
}

function encodeEnum(type: Enum, value: unknown): unknown {
  if (typeof value === 'number') return toInt32(value)
  const number = getOwn(type.values, toText(value))
  if (number === undefined) throw mismatch(`a value of enum ${type.name}`, value)
  return number
}

const isLong = (type: string) => type.endsWith('64')
const isUnsigned = (type: string) => type.startsWith('uint') || type.startsWith('fixed')

function encodeScalar(type: string, value: unknown): unknown {
  if (type === 'string') return toText(value)
  if (type === 'bytes') return toBytes(value)
  if (type === 'bool') return toBoolean(value)
  if (type === 'double') return toDouble(value)
  if (type === 'float') return toFloat(value)
  if (!isLong(type)) return isUnsigned(type) ? toUint32(value) : toInt32(value)
  const long = isUnsigned(type) ? toUint64(value) : toInt64(value)
  return { low: Number(BigInt.asIntN(32, long)), high: Number(BigInt.asIntN(32, long >> 32n)) }
}

/** An absent field is null if it tracks presence, and has its zero value otherwise. */
export function fromMessage(type: Type, message: object, traversal: Traversal): unknown {
  if (jsonTypes.has(type.fullName)) return protojson.toJson(type, message)
  const struct: Struct = {}
  for (const field of type.fieldsArray) {
    const item = getOwn(message as Struct, field.name)
    struct[field.name] = traversal.at(field.name, () => decodeField(field, item, traversal))
  }
  return logicalTypes.get(type.fullName)?.decode(struct) ?? struct
}

function decodeField(field: protobuf.Field, raw: unknown, traversal: Traversal): unknown {
  const { resolvedType: type } = field
  const decode = (item: unknown) => {
    if (type instanceof protobuf.Type) return item ? fromMessage(type, item, traversal) : null
    if (type !== null) return type.valuesById[item as number] ?? item
    if (field.bytes) return Buffer.from(item as Uint8Array)
    return isLong(field.type) ? decodeLong(field.type, item as Long) : item
  }
  if (field.repeated) return traversal.items(toArray(raw ?? []), decode)
  if (field instanceof protobuf.MapField) {
    const map: Struct = {}
    for (const [rawKey, item] of Object.entries(raw ?? {})) {
      const key = decodeKey(field.keyType, rawKey)
      setOwn(
        map,
        key,
        traversal.at(key, () => decode(item)),
      )
    }
    return map
  }
  return raw === undefined && field.hasPresence ? null : decode(raw ?? field.typeDefault)
}

function decodeKey(type: string, key: string): string {
  // protobufjs packs a 64-bit key into eight characters, unless the entry omits it.
  if (!isLong(type) || key === '0') return key
  return String(decodeLong(type, protobuf.util.longFromHash(key) as Long))
}

function decodeLong(type: string, { low, high }: Long): bigint {
  return (BigInt(isUnsigned(type) ? high >>> 0 : high | 0) << 32n) | BigInt(low >>> 0)
}

/** The ProtoJSON parser accepts a message without its required fields. */
export function checkRequired(type: Type, message: object, traversal: Traversal): void {
  for (const { name, required, repeated, map, resolvedType } of type.fieldsArray) {
    const value = getOwn(message as Struct, name)
    if (value === undefined && required) traversal.fail(name, 'required field is missing')
    if (!value || !(resolvedType instanceof protobuf.Type)) continue
    const check = (item: unknown) => checkRequired(resolvedType, item as object, traversal)
    traversal.at(name, () => {
      if (repeated) traversal.items(toArray(value), check)
      else if (map) traversal.properties(value, check)
      else check(value)
    })
  }
}
