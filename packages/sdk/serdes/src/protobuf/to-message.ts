import {
  type EnumType,
  entryOf,
  type MessageField,
  type MessageType,
  type ResolvedFile,
  type ScalarType,
} from '@naru/schemas/protobuf'
import { mismatch } from '../errors.ts'
import type { Dialect } from '../format.ts'
import type { Traversal } from '../traversal.ts'
import { isNumeric, toDecimal } from '../values/decimal.ts'
import {
  fromBase64,
  isStruct,
  type Struct,
  toArray,
  toBoolean,
  toBytes,
  toFloat32,
  toFloat64,
  toInt32,
  toInt64,
  toStruct,
  toText,
  toUint32,
  toUint64,
} from '../values/primitives.ts'
import { anyName, bytesKey, isNested, packedType, typeKey } from './any.ts'
import { dynamicForms, jsonForms } from './json-forms.ts'
import { logicalTypes } from './logical-types.ts'
import { fieldsOf, fieldValue, isLong, isUnsigned, type Message } from './message.ts'
import { writeMessage } from './wire.ts'

/** Validates a value or ProtoJSON, by the same rules, and converts it to a message. */
export class MessageBuilder {
  readonly #file: ResolvedFile
  readonly #isJson: boolean
  readonly #traversal: Traversal

  constructor(file: ResolvedFile, dialect: Dialect, traversal: Traversal) {
    this.#file = file
    this.#isJson = dialect === 'json'
    this.#traversal = traversal
  }

  build(type: MessageType, input: unknown): Message {
    const { byName, byJsonKey, required } = fieldsOf(type)
    const message: Message = new Map()
    const oneofs = new Map<string, string>()
    for (const [key, item] of Object.entries(this.#fieldsIn(type, input))) {
      if (item === undefined) continue
      const field =
        (this.#isJson ? byJsonKey : byName).get(key) ??
        this.#traversal.fail(key, `${type.name} has no such field`)
      if (item === null && !(this.#isJson && acceptsNull(field))) continue
      if (message.has(field)) this.#traversal.fail(key, `field ${field.name} is given twice`)
      const { oneof } = field
      if (oneof !== undefined) {
        const other = oneofs.get(oneof)
        if (other !== undefined) throw mismatch(`at most one field of oneof ${oneof}`, [other, key])
        oneofs.set(oneof, key)
      }
      const convert = () => this.#field(field, item)
      // The fields of a `Struct` or `Value` are not steps of the input.
      const isHidden = dynamicForms.has(type.wellKnownName)
      message.set(field, isHidden ? convert() : this.#traversal.at(key, convert))
    }
    const missing = required.find((field) => !message.has(field))
    if (missing !== undefined) this.#traversal.fail(missing.name, 'required field is missing')
    // Fields that are valid one by one may still not be a timestamp or a decimal.
    logicalTypes
      .get(type.wellKnownName)
      ?.check?.(
        Object.fromEntries(type.fields.map((part) => [part.name, fieldValue(message, part)])),
      )
    return message
  }

  #fieldsIn({ wellKnownName: name }: MessageType, input: unknown): Struct {
    const form = (this.#isJson ? jsonForms : dynamicForms).get(name)
    if (form !== undefined) return form.parse(input)
    if (this.#isJson) return name === anyName ? this.#pack(toStruct(input)) : toStruct(input)
    return isStruct(input) ? input : toStruct(logicalTypes.get(name)?.encode(input) ?? input)
  }

  #pack({ [typeKey]: url, ...members }: Struct): Struct {
    const keys = Object.keys(members)
    if (url === undefined && keys.length === 0) return {}
    if (typeof url !== 'string') throw mismatch(`a type URL in "${typeKey}"`, url)
    if (keys.length === 1 && keys[0] === bytesKey)
      return { type_url: url, value: members[bytesKey] }
    const type = packedType(this.#file, url)
    if (type === undefined) throw mismatch('the URL of a type in the schema or its imports', url)
    const unknown = keys.find((key) => isNested(type) && key !== 'value')
    if (unknown !== undefined) this.#traversal.fail(unknown, `${type.name} has no such field`)
    const message = isNested(type)
      ? this.#traversal.at('value', () => this.build(type, members['value']))
      : this.build(type, members)
    return { type_url: url, value: writeMessage(message).toString('base64') }
  }

  #field(field: MessageField, input: unknown): unknown {
    if (!field.isRepeated) return this.#item(field, input)
    if (!field.isMap)
      return this.#traversal.items(toArray(input), (item) => this.#item(field, item))
    const [key, value] = entryOf(field)
    return Object.entries(toStruct(input)).map(([name, item]) =>
      this.#traversal.at(name, () =>
        new Map()
          .set(key, toScalar(key.type as ScalarType, key.type === 'string' ? name : parseKey(name)))
          .set(value, this.#item(value, item)),
      ),
    )
  }

  #item({ type }: MessageField, input: unknown): unknown {
    if (typeof type !== 'string') {
      return type.kind === 'message' ? this.build(type, input) : toEnum(type, input)
    }
    if (!this.#isJson) return toScalar(type, input)
    const value = fromJson(type, input)
    // Java's JsonFormat reads a float through a double, although that rounds twice.
    return toScalar(type, type === 'float' ? toFloat64(value) : value)
  }
}

const nullName = 'google.protobuf.NullValue'

/** For every other field, null means that it is not set. */
function acceptsNull({ type, isRepeated }: MessageField): boolean {
  if (isRepeated || typeof type === 'string') return false
  return type.kind === 'enum'
    ? type.fullName === nullName
    : type.wellKnownName === 'google.protobuf.Value'
}

function parseKey(key: string): unknown {
  if (key === 'true' || key === 'false') return key === 'true'
  return /^(0|-?[1-9]\d{0,19})$/.test(key) ? BigInt(key) : key
}

function toEnum(type: EnumType, input: unknown): number {
  if (input === null && type.fullName === nullName) return 0
  const number = typeof input === 'number' ? toInt32(input) : type.numbers.get(toText(input))
  if (number !== undefined && (!type.isClosed || type.names.has(number))) return number
  throw mismatch(`a value of enum ${type.name}`, input)
}

const numberSyntax = /^[+-]?\d+(\.\d+)?(e[+-]?\d+)?$/i

/** ProtoJSON has bytes as base64, and allows any number in quotes or with an exponent. */
function fromJson(type: ScalarType, json: unknown): unknown {
  if (type === 'bytes') return fromBase64(toText(json))
  if (type === 'string' || type === 'bool' || Number.isSafeInteger(json)) return json
  const isFloating = type === 'float' || type === 'double'
  if (isFloating && typeof json !== 'string') return json
  if (isFloating && /^(NaN|-?Infinity)$/.test(json as string)) return Number(json)
  if (typeof json === 'string' ? !numberSyntax.test(json) : !isNumeric(json)) return json
  const number = toDecimal(json)
  if (isFloating && !/^-?[1-9]\d*$/.test(json as string)) return number
  return number.isInteger() ? BigInt(number.toFixed()) : json
}

function toScalar(type: ScalarType, value: unknown): unknown {
  if (type === 'string') return toText(value)
  if (type === 'bytes') return toBytes(value)
  if (type === 'bool') return toBoolean(value)
  if (type === 'double') return toFloat64(value)
  if (type === 'float') return toFloat32(value)
  if (isLong(type)) return isUnsigned(type) ? toUint64(value) : toInt64(value)
  return isUnsigned(type) ? toUint32(value) : toInt32(value)
}
