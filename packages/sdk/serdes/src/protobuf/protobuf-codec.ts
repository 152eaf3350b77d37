import protobuf, { type Type } from 'protobufjs'
import protojson from 'protobufjs/ext/protojson.js'
import type { PayloadCodec } from '../format.ts'
import type { Traversal } from '../traversal.ts'
import { parseJsonWith, stringifyJson } from '../values/json.ts'
import { indexesOf, readMessageType, writeIndexes } from './message-indexes.ts'
import { checkRequired, fromMessage, toMessage } from './messages.ts'
import { allMessages, loadProtoFile, type ProtoFile } from './proto-file.ts'

/** Writes one message type of a file, and reads all of them. */
export class ProtobufCodec implements PayloadCodec {
  readonly #file: ProtoFile
  readonly #type: Type
  readonly #indexes: readonly number[]
  /** The current conversion, which is charged for the messages that protobufjs allocates. */
  #traversal: Traversal | undefined

  constructor(text: string, references: ReadonlyMap<string, string>, messageName?: string) {
    const file = loadProtoFile(text, references)
    const types = [...allMessages(file.root)]
    const type =
      messageName === undefined
        ? file.messages[0]
        : types.find(({ fullName }) => fullName === `.${messageName}`)
    const indexes = type && indexesOf(file, type)
    if (type === undefined || indexes === undefined) {
      throw new TypeError(`the file declares no message ${messageName ?? 'type'}`)
    }
    this.#file = file
    this.#type = type
    this.#indexes = indexes
    for (const declared of types) this.#meter(declared)
  }

  encode(value: unknown, traversal: Traversal): Uint8Array {
    return this.#write(toMessage(this.#type, value, traversal))
  }

  decode(payload: Buffer, traversal: Traversal): unknown {
    return this.decodeFrom(this, payload, traversal)
  }

  decodeFrom(writer: this, payload: Buffer, traversal: Traversal): unknown {
    this.#traversal = traversal
    const reader = protobuf.Reader.create(payload)
    const written = readMessageType(reader, writer.#file)
    const type = writer === this ? written : this.#file.root.lookupType(written.fullName)
    return fromMessage(type, type.decode(reader), traversal)
  }

  fromJson(text: string, traversal: Traversal): Uint8Array {
    this.#traversal = traversal
    // ProtoJSON accepts every number in quotes, and only then preserves 64 bits.
    const json = parseJsonWith(text, (number, source) =>
      Number.isSafeInteger(number) || !/^-?\d{1,20}$/.test(source) ? number : source,
    )
    const message = protojson.fromJson(this.#type, json)
    checkRequired(this.#type, message, traversal)
    return this.#write(message)
  }

  toJson(payload: Buffer, traversal: Traversal): string {
    this.#traversal = traversal
    const reader = protobuf.Reader.create(payload)
    const type = readMessageType(reader, this.#file)
    return stringifyJson(protojson.toJson(type, type.decode(reader)))
  }

  #write(message: object): Uint8Array {
    const writer = protobuf.Writer.create()
    writeIndexes(writer, this.#indexes)
    return this.#type.encode(message, writer).finish()
  }

  /** An empty message takes two bytes, but time and memory in proportion to its declared fields. */
  #meter(type: Type): void {
    const charge = () => this.#traversal?.count(type.fieldsArray.length + 1)
    type.ctor = class extends protobuf.Message {
      constructor(properties?: object) {
        super(properties)
        charge()
      }
    }
  }
}
