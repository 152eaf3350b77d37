/** Encodes inter-broker requests and responses using Kafka protocol types. */
import { ByteWriter, DecodeError } from '@naru/base'
import { BoundedReader } from './bounded-reader.ts'
import type { Codec, Type } from './schema.ts'

export interface BufferCodec<T> {
  encode(value: T): Buffer
  /** Throws DecodeError. */
  decode(bytes: Buffer): T
  /** Returns undefined for malformed bytes, such as a response from another version. */
  tryDecode(bytes: Buffer): T | undefined
}

export function bufferCodec<T>(type: Type<T>): BufferCodec<T> {
  const codec = type.resolve({ version: 0, isFlexible: true }) as Codec<T>
  return {
    encode(value) {
      const writer = new ByteWriter(256)
      codec.write(writer, value)
      return Buffer.concat(writer.finishChunks())
    },
    decode: (bytes) => codec.read(BoundedReader.interBroker(bytes)),
    tryDecode(bytes) {
      try {
        return this.decode(bytes)
      } catch (error) {
        if (error instanceof DecodeError) return undefined
        throw error
      }
    },
  }
}
