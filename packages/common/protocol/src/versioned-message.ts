import { ByteReader, ByteWriter, DecodeError } from '@naru/base'
import { BoundedReader } from './bounded-reader.ts'
import type { Codec, Type } from './schema.ts'

export interface VersionedDefinition<T> {
  /** Kafka's name for the message. */
  readonly name: string
  readonly versions: readonly [number, number]
  readonly flexibleSince?: number
  /** Newer versions only append fields, so the known prefix is decoded and the rest ignored. */
  readonly isForwardCompatible?: boolean
  /** Written by clients: see `Version.isClientInput`. */
  readonly isClientInput?: boolean
  readonly type: Type<T>
}

/** A standalone struct prefixed with its version as an int16. */
export class VersionedMessage<T> {
  readonly definition: VersionedDefinition<T>
  readonly #codecs: Codec<T>[] = []

  constructor(definition: VersionedDefinition<T>) {
    this.definition = definition
  }

  encode(version: number, value: T): Buffer {
    const codec = this.#codec(version)
    if (codec === undefined)
      throw new RangeError(`${this.definition.name} has no version ${version}`)
    const writer = new ByteWriter()
    writer.int16(version)
    codec.write(writer, value)
    return Buffer.concat(writer.finishChunks())
  }

  decode(bytes: Buffer): T {
    const { name, versions, isForwardCompatible = false } = this.definition
    const reader = this.definition.isClientInput ? new BoundedReader(bytes) : new ByteReader(bytes)
    const version = reader.int16()
    const codec = this.#codec(isForwardCompatible ? Math.min(version, versions[1]) : version)
    if (codec === undefined) throw new DecodeError(`${name} has unsupported version ${version}`)
    const value = codec.read(reader)
    if (reader.remaining > 0 && !isForwardCompatible) {
      throw new DecodeError(`${name} has ${reader.remaining} trailing bytes`)
    }
    return value
  }

  /** Undefined for empty or malformed bytes, which another client is free to have written. */
  tryDecode(bytes: Buffer): T | undefined {
    try {
      return this.decode(bytes)
    } catch (error) {
      if (error instanceof DecodeError) return undefined
      throw error
    }
  }

  #codec(version: number): Codec<T> | undefined {
    const { name, versions, flexibleSince = Number.POSITIVE_INFINITY, type } = this.definition
    if (version < versions[0] || version > versions[1]) return undefined
    const cached = this.#codecs[version]
    if (cached !== undefined) return cached
    const { isClientInput = false } = this.definition
    const codec = type.resolve({ version, isFlexible: version >= flexibleSince, isClientInput })
    if ('absent' in codec) throw new TypeError(`${name} has no body in version ${version}`)
    this.#codecs[version] = codec
    return codec
  }
}
