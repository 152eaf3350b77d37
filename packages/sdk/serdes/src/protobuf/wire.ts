/** The binary encoding of messages (https://protobuf.dev/programming-guides/encoding). */
import { isMessageType, type MessageField, type MessageType } from '@naru/schemas/protobuf'
import protobuf, { type Long, type Reader, type Writer } from 'protobufjs/minimal.js'
import type { Traversal } from '../traversal.ts'
import { defaultOf, fieldsOf, isLong, isUnsigned, type Message } from './message.ts'

const wireTypes = { varint: 0, fixed64: 1, length: 2, startGroup: 3, endGroup: 4, fixed32: 5 }
/** Google's parsers have the same limit. */
const maxDepth = 100

function wireTypeOf({ type, isDelimited }: MessageField): number {
  if (isDelimited) return wireTypes.startGroup
  if (isMessageType(type) || type === 'string' || type === 'bytes') return wireTypes.length
  if (type === 'double' || type === 'fixed64' || type === 'sfixed64') return wireTypes.fixed64
  if (type === 'float' || type === 'fixed32' || type === 'sfixed32') return wireTypes.fixed32
  return wireTypes.varint
}

const tagOf = ({ number }: MessageField, wireType: number) => number * 8 + wireType

function checkDepth(depth: number): void {
  if (depth > maxDepth)
    throw new RangeError(`messages are nested more than ${maxDepth} levels deep`)
}

export function writeMessage(message: Message): Buffer {
  const writer = protobuf.Writer.create()
  writeFields(writer, message, 1)
  const bytes = writer.finish()
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

function writeFields(writer: Writer, message: Message, depth: number): void {
  checkDepth(depth)
  for (const [field, value] of [...message].sort(([a], [b]) => a.number - b.number)) {
    if (!field.isRepeated) {
      if (field.hasPresence || !isZero(field, value)) writeField(writer, field, value, depth)
    } else if (!field.isPacked) {
      for (const item of value as unknown[]) writeField(writer, field, item, depth)
    } else if ((value as unknown[]).length > 0) {
      writer.uint32(tagOf(field, wireTypes.length)).fork()
      for (const item of value as unknown[]) writeScalar(writer, field, item)
      writer.ldelim()
    }
  }
}

function isZero(field: MessageField, value: unknown): boolean {
  if (Buffer.isBuffer(value)) return value.length === 0
  const isFloating = field.type === 'float' || field.type === 'double'
  return isFloating ? Object.is(value, 0) : value === defaultOf(field)
}

function writeField(writer: Writer, field: MessageField, value: unknown, depth: number): void {
  writer.uint32(tagOf(field, wireTypeOf(field)))
  if (!isMessageType(field.type)) {
    writeScalar(writer, field, value)
  } else if (field.isDelimited) {
    writeFields(writer, value as Message, depth + 1)
    writer.uint32(tagOf(field, wireTypes.endGroup))
  } else {
    writeFields(writer.fork(), value as Message, depth + 1)
    writer.ldelim()
  }
}

function writeScalar(writer: Writer, { type }: MessageField, value: unknown): void {
  const half = (bits: bigint) => Number(BigInt.asIntN(32, bits))
  const written = typeof value === 'bigint' ? { low: half(value), high: half(value >> 32n) } : value
  writer[typeof type === 'string' ? type : 'int32'](written as never)
}

/** Unknown fields are skipped. The bytes of the result are views of `bytes`. */
export function readMessage(type: MessageType, bytes: Buffer, traversal: Traversal): Message {
  return new MessageReader(traversal).read(type, protobuf.Reader.create(bytes), new Map())
}

class MessageReader {
  readonly #traversal: Traversal
  /** The member that is set, for each oneof of a message. */
  readonly #cases = new Map<Message, Map<string, MessageField>>()
  /** The messages in which a value of a closed enum was skipped. */
  readonly #incomplete = new Set<Message>()
  #depth = 0

  constructor(traversal: Traversal) {
    this.#traversal = traversal
  }

  /** Merges fields into `message`, up to the end of the input or the `endTag` of a group. */
  read(type: MessageType, reader: Reader, message: Message, endTag?: number): Message {
    checkDepth(++this.#depth)
    const { byNumber } = fieldsOf(type)
    while (endTag !== undefined || reader.pos < reader.len) {
      const tag = reader.tag()
      if (tag === endTag) break
      const field = byNumber.get(tag >>> 3)
      const wireType = tag & 7
      if (field !== undefined && wireType === wireTypeOf(field)) {
        this.#traversal.at(field.name, () => this.#field(field, reader, message))
      } else if (field?.isRepeated && wireType === wireTypes.length && !field.isDelimited) {
        this.#traversal.at(field.name, () => this.#packed(field, reader, message))
      } else {
        reader.skipType(wireType, this.#depth, tag >>> 3)
      }
    }
    this.#depth--
    return message
  }

  #field(field: MessageField, reader: Reader, message: Message): void {
    const value = this.#value(field, reader, field.isRepeated ? undefined : message.get(field))
    if (isUnknownValue(field, value)) {
      this.#incomplete.add(message)
      return
    }
    // An entry without its value would read as having the enum's default.
    if (field.isMap && this.#incomplete.has(value as Message)) return
    if (field.oneof !== undefined) this.#select(field.oneof, field, message)
    if (field.isRepeated) itemsOf(message, field).push(value)
    else message.set(field, value)
  }

  #packed(field: MessageField, reader: Reader, message: Message): void {
    const items = itemsOf(message, field)
    for (const packed = protobuf.Reader.create(reader.bytes()); packed.pos < packed.len;) {
      this.#traversal.count(1)
      const value = this.#value(field, packed)
      if (!isUnknownValue(field, value)) items.push(value)
    }
  }

  /** The last member of a oneof on the wire replaces the others. */
  #select(oneof: string, field: MessageField, message: Message): void {
    const cases = this.#cases.get(message) ?? new Map<string, MessageField>()
    const previous = cases.get(oneof)
    if (previous !== undefined && previous !== field) message.delete(previous)
    this.#cases.set(message, cases.set(oneof, field))
  }

  #value(field: MessageField, reader: Reader, previous?: unknown): unknown {
    const { type } = field
    if (isMessageType(type)) {
      const message = (previous as Message | undefined) ?? new Map()
      return field.isDelimited
        ? this.read(type, reader, message, tagOf(field, wireTypes.endGroup))
        : this.read(type, protobuf.Reader.create(reader.bytes()), message)
    }
    if (typeof type !== 'string') return reader.int32()
    // Java reads invalid UTF-8 in a string of proto2 as U+FFFD, which would change the text.
    if (type === 'string') return reader.stringVerify()
    if (!isLong(type)) return reader[type]()
    const { low, high } = reader[type]() as Long
    return (BigInt(isUnsigned(type) ? high >>> 0 : high | 0) << 32n) | BigInt(low >>> 0)
  }
}

/** A number that a closed enum lacks is an unknown field (protobuf.dev/programming-guides/enum). */
function isUnknownValue({ type }: MessageField, value: unknown): boolean {
  if (typeof type === 'string' || type.kind !== 'enum') return false
  return type.isClosed && !type.names.has(value as number)
}

function itemsOf(message: Message, field: MessageField): unknown[] {
  if (!message.has(field)) message.set(field, [])
  return message.get(field) as unknown[]
}
