import {
  entryOf,
  isMessageType,
  type MessageField,
  type MessageType,
  type ResolvedFile,
} from '@naru/schemas/protobuf'
import { mismatch } from '../errors.ts'
import type { DecimalStyle, Dialect } from '../format.ts'
import type { Traversal } from '../traversal.ts'
import { shortestFloat32 } from '../values/float32.ts'
import { type Struct, setOwn } from '../values/primitives.ts'
import { anyName, bytesKey, isNested, packedType, typeKey } from './any.ts'
import { dynamicForms, jsonForms } from './json-forms.ts'
import { logicalTypes } from './logical-types.ts'
import { fieldsOf, fieldValue, type Message } from './message.ts'
import { readMessage } from './wire.ts'

/** Converts a message to a value or to ProtoJSON. */
export class MessagePrinter {
  readonly #file: ResolvedFile
  readonly #isJson: boolean
  readonly #decimals: DecimalStyle
  readonly #traversal: Traversal

  constructor(
    file: ResolvedFile,
    dialect: Dialect,
    traversal: Traversal,
    decimals: DecimalStyle = 'encoded',
  ) {
    this.#decimals = decimals
    this.#file = file
    this.#isJson = dialect === 'json'
    this.#traversal = traversal
  }

  print(type: MessageType, message: Message): unknown {
    const name = type.wellKnownName
    const missing = fieldsOf(type).required.find((field) => !message.has(field))
    if (missing !== undefined) this.#traversal.fail(missing.name, 'required field is missing')
    if (this.#decimals === 'number' && name?.endsWith('.Decimal'))
      return new MessagePrinter(this.#file, 'value', this.#traversal).print(type, message)
    const form = (this.#isJson ? jsonForms : dynamicForms).get(name)
    if (form !== undefined) return form.print(this.#formFields(type, message))
    if (this.#isJson)
      return name === anyName ? this.#unpack(type, message) : this.#json(type, message)
    const struct: Struct = {}
    for (const field of type.fields) {
      const isAbsent = field.hasPresence && !message.has(field) && !logicalTypes.has(name)
      const convert = () => (isAbsent ? null : this.#field(field, message))
      setOwn(struct, field.name, this.#traversal.at(field.name, convert))
    }
    return logicalTypes.get(name)?.decode(struct) ?? struct
  }

  /**
   * Follows Java's `JsonFormat.printer().includingDefaultValueFields()`, as Confluent's REST proxy
   * does: a reader of the JSON has no schema to supply the defaults.
   */
  #json(type: MessageType, message: Message): Struct {
    const json: Struct = {}
    for (const [key, field] of fieldsOf(type).printed) {
      if (!message.has(field) && omitsDefault(field)) this.#traversal.count(1)
      else
        setOwn(
          json,
          key,
          this.#traversal.at(key, () => this.#field(field, message)),
        )
    }
    return json
  }

  #formFields(type: MessageType, message: Message): Struct {
    const present = type.fields.filter((field) => field.oneof === undefined || message.has(field))
    const fields = Object.fromEntries(
      present.map((field) => [field.name, this.#field(field, message)]),
    )
    if (dynamicForms.has(type.wellKnownName)) {
      const [[field, value] = []] = message
      if (field?.type === 'double' && !Number.isFinite(value)) throw mismatch('a JSON value', value)
      if ('null_value' in fields) return {}
    }
    if ('seconds' in fields) fields['seconds'] = BigInt(fields['seconds'] as string)
    logicalTypes.get(type.wellKnownName)?.check?.(fields)
    return fields
  }

  #unpack(any: MessageType, message: Message): Struct {
    const values = fieldsOf(any).printed.map(([, field]) => fieldValue(message, field))
    const [url, bytes] = values as [string, Buffer]
    if (url === '' && bytes.length === 0) return {}
    const type = packedType(this.#file, url)
    if (type === undefined) return { [typeKey]: url, [bytesKey]: bytes.toString('base64') }
    const packed = readMessage(type, bytes, this.#traversal)
    const print = () => this.print(type, packed)
    const members = isNested(type) ? { value: this.#traversal.at('value', print) } : print()
    return { [typeKey]: url, ...(members as Struct) }
  }

  #field(field: MessageField, message: Message): unknown {
    const value = fieldValue(message, field)
    if (!field.isRepeated) return this.#item(field, value)
    if (!field.isMap)
      return this.#traversal.items(value as unknown[], (item) => this.#item(field, item))
    const [keyField, valueField] = entryOf(field)
    const map: Struct = {}
    for (const entry of value as Message[]) {
      const key = String(fieldValue(entry, keyField))
      setOwn(
        map,
        key,
        this.#traversal.at(key, () => this.#field(valueField, entry)),
      )
    }
    return map
  }

  #item({ type, default: declared }: MessageField, item: unknown): unknown {
    if (isMessageType(type)) return this.print(type, item as Message)
    // A default takes no space in the record.
    if (Buffer.isBuffer(declared)) this.#traversal.count(declared.length >> 5)
    if (typeof type !== 'string') {
      if (this.#isJson && type.fullName === 'google.protobuf.NullValue') return null
      const name = type.names.get(item as number)
      this.#traversal.countName(name ?? '')
      return name ?? item
    }
    if (type === 'bytes') {
      const bytes = Buffer.from(item as Uint8Array)
      return this.#isJson ? bytes.toString('base64') : bytes
    }
    if (!this.#isJson) return item
    if (typeof item === 'bigint' || (typeof item === 'number' && !Number.isFinite(item))) {
      return String(item)
    }
    return type === 'float' ? shortestFloat32(item as number) : item
  }
}

function omitsDefault(field: MessageField): boolean {
  if (field.isExtension || field.isProto3Optional || field.oneof !== undefined) return true
  return !field.isRepeated && isMessageType(field.type)
}
