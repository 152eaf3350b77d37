import { type ByteReader, type ByteWriter, DecodeError } from '@naru/base'
import type { Api } from './api.ts'
import { BoundedReader } from './bounded-reader.ts'
import { readClientString } from './schema.ts'

const apiVersionsKey = 18
/**
 * A Naru extension: the response may be sent out of order and does not block later responses. Other
 * brokers skip the tag and respond in order.
 */
const unorderedTag = 0x6e61

export interface RequestHeader {
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string | null
}

/** Reads the fields common to all header versions. Tagged fields follow in flexible versions. */
export function readRequestHeader(reader: ByteReader): RequestHeader {
  const apiKey = reader.int16()
  const apiVersion = reader.int16()
  const correlationId = reader.int32()
  // An int16 length even in flexible versions (KIP-482): old brokers must be able to read it.
  const length = reader.int16()
  if (length < -1) throw new DecodeError(`Client id length must be >= -1, got ${length}`)
  const clientId = length < 0 ? null : readClientString(reader, length)
  return { apiKey, apiVersion, correlationId, clientId }
}

/** Skips the tagged fields of header v2. Returns whether the response may be sent out of order. */
export function skipHeaderTags(reader: ByteReader): boolean {
  let isUnordered = false
  const count = reader.unsignedVarint()
  BoundedReader.countElements(reader, count)
  for (let i = 0; i < count; i++) {
    if (reader.unsignedVarint() === unorderedTag) isUnordered = true
    reader.advance(reader.unsignedVarint())
  }
  return isUnordered
}

export function writeRequestHeader<Q, R>(
  writer: ByteWriter,
  api: Api<Q, R>,
  header: { apiVersion: number; correlationId: number; clientId: string; isUnordered?: boolean },
): void {
  writer.int16(api.key)
  writer.int16(header.apiVersion)
  writer.int32(header.correlationId)
  writer.int16(Buffer.byteLength(header.clientId))
  writer.utf8(header.clientId)
  if (!api.isFlexible(header.apiVersion)) return
  if (header.isUnordered === true) {
    writer.unsignedVarint(1)
    writer.unsignedVarint(unorderedTag)
  }
  // Either the tag count, or the size of the unordered tag's empty payload.
  writer.unsignedVarint(0)
}

/**
 * Whether the response header has tagged fields. ApiVersions never does, because the client must
 * parse it before versions are negotiated.
 */
export function hasResponseHeaderTags<Q, R>(api: Api<Q, R>, version: number): boolean {
  return api.key !== apiVersionsKey && api.isFlexible(version)
}
