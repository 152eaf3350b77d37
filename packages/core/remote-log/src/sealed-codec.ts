import { crc32c, DecodeError } from '@naru/base'
import { bufferCodec, type Type } from '@naru/protocol'

const formatVersion = 0
const crcBytes = 4
const headerBytes = crcBytes + 2

export interface SealedCodec<T> {
  encode(value: T): Buffer
  /** Throws DecodeError. */
  decode(bytes: Buffer): T
}

/** Stores a value as a CRC-32C of the remainder, a format version, and the value's fields. */
export function sealedCodec<T>(type: Type<T>): SealedCodec<T> {
  const codec = bufferCodec(type)
  return {
    encode(value) {
      const bytes = Buffer.concat([Buffer.alloc(headerBytes), codec.encode(value)])
      bytes.writeInt16BE(formatVersion, crcBytes)
      bytes.writeUInt32BE(crc32c(bytes.subarray(crcBytes)))
      return bytes
    },
    decode(bytes) {
      if (bytes.length < headerBytes || bytes.readUInt32BE() !== crc32c(bytes.subarray(crcBytes)))
        throw new DecodeError(`The checksum of ${bytes.length} bytes does not match`)
      const version = bytes.readInt16BE(crcBytes)
      if (version !== formatVersion)
        throw new DecodeError(`The format version must be ${formatVersion}, got ${version}`)
      return codec.decode(bytes.subarray(headerBytes))
    },
  }
}
