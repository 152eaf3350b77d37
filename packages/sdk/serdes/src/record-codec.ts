import type { SchemaType } from '@naru/schemas'
import type { CompiledSchema } from './compile.ts'
import { SerializationError } from './errors.ts'
import type { DecimalStyle, PayloadCodec } from './format.ts'
import { Traversal } from './traversal.ts'
import type { Value } from './values/value.ts'

/** Confluent's wire format: a magic byte, a big-endian int32 schema id, and the payload. */
const magicByte = 0
export const headerSize = 5

/** The schema id of a key or value, or undefined if it is not in the wire format. */
export function schemaIdOf(data: Buffer): number | undefined {
  const id = data.length >= headerSize && data[0] === magicByte ? data.readInt32BE(1) : -1
  return id >= 0 ? id : undefined
}

/**
 * Converts keys or values of one registered schema. All methods throw `SerializationError`.
 * They throw `SchemaError` if they would skip a rule, unless the client has `skipRules`.
 *
 * @example
 * ```ts
 * import { SchemaRegistryClient } from '@naru/serdes'
 *
 * const registry = new SchemaRegistryClient({ urls: 'http://localhost:8081' })
 * const codec = await registry.codec(await registry.register('notes', { schema: '"string"' }))
 * console.log(codec.decode(codec.encode('hello')))
 * ```
 */
export class RecordCodec {
  /** The schema's id in the registry. */
  readonly id: number
  /** The format of the schema. */
  readonly schemaType: SchemaType
  /** The Avro full name, the JSON Schema title, or the Protobuf message that is written. */
  readonly name: string | undefined
  /** The length of the schema's text and its references. */
  readonly size: number
  readonly #codec: PayloadCodec
  readonly #maxValues: number
  readonly #writeError: Error | undefined
  readonly #readError: Error | undefined

  /** @internal */
  constructor(id: number, schema: CompiledSchema, writeError?: Error, readError?: Error) {
    const { schemaType, name, size, codec, limits } = schema
    this.#writeError = writeError
    this.#readError = readError
    this.id = id
    this.schemaType = schemaType
    this.name = name
    this.size = size
    this.#codec = codec
    this.#maxValues = limits.maxValues
  }

  /** Validates a value, and encodes it with the magic byte and this schema's id. */
  encode(value: unknown): Buffer {
    return this.#frame(
      Traversal.run(Infinity, this.#maxValues, (traversal) => this.#codec.encode(value, traversal)),
    )
  }

  /**
   * Decodes data that has this schema's id. With `reader`, which must have the same format, the
   * value is read by that schema under the format's evolution rules.
   */
  decode(data: Buffer, reader?: CompiledSchema): Value {
    const payload = this.#payloadOf(data)
    return Traversal.run(data.length, this.#maxValues, (traversal) => {
      if (reader === undefined) return this.#codec.decode(payload, traversal)
      if (reader.schemaType !== this.schemaType) {
        throw new TypeError(`expected ${reader.schemaType} data, got ${this.schemaType}`)
      }
      return reader.codec.decodeFrom(this.#codec, payload, traversal)
    }) as Value
  }

  /** Encodes text in the format's own JSON encoding: Avro JSON, ProtoJSON or plain JSON. */
  fromJson(text: string): Buffer {
    return this.#frame(
      Traversal.run(text.length, this.#maxValues, (traversal) =>
        this.#codec.fromJson(text, traversal),
      ),
    )
  }

  /** The inverse of `fromJson`. The result is a single line. */
  toJson(data: Buffer): string {
    return this.render(data, 'encoded')
  }

  /** @internal */
  render(data: Buffer, decimals: DecimalStyle): string {
    const payload = this.#payloadOf(data)
    return Traversal.run(data.length, this.#maxValues, (traversal) =>
      this.#codec.toJson(payload, traversal, decimals),
    )
  }

  /** @internal */
  checkWritable(): void {
    if (this.#writeError !== undefined) throw this.#writeError
  }

  #frame(payload: Uint8Array): Buffer {
    this.checkWritable()
    const data = Buffer.allocUnsafe(headerSize + payload.length)
    data[0] = magicByte
    data.writeInt32BE(this.id, 1)
    data.set(payload, headerSize)
    return data
  }

  #payloadOf(data: Buffer): Buffer {
    if (this.#readError !== undefined) throw this.#readError
    const id = schemaIdOf(data)
    if (id === this.id) return data.subarray(headerSize)
    throw new SerializationError(`expected schema id ${this.id}, got ${id ?? 'none'}`)
  }
}
