import { type ByteReader, type ByteWriter, DecodeError } from '@naru/base'
import type { Api } from './api.ts'
import { BoundedReader } from './bounded-reader.ts'
import { readClientString } from './schema.ts'

const apiVersionsKey = 18
/** A field that only brokers of Naru know: the answer may overtake others, and holds up none. Everybody else skips it, and answers in order. */
const unorderedTag = 0x6e61

export interface RequestHeader {
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string | null
}

/** The part that every version has; what follows depends on whether the API's version is flexible. */
export function readRequestHeader(reader: ByteReader): RequestHeader {
  const apiKey = reader.int16()
  const apiVersion = reader.int16()
  const correlationId = reader.int32()
  // An int16 length even in flexible versions (KIP-482): old brokers must be able to read it.
  const length = reader.int16()
  if (length < -1) throw new DecodeError(`Client id of ${length} bytes`)
  const clientId = length < 0 ? null : readClientString(reader, length)
  return { apiKey, apiVersion, correlationId, clientId }
}

/** Moves past the tagged fields of header version 2; gives whether the answer is wanted as soon as it is there, in whatever order. */
export function skipHeaderTags(reader: ByteReader): boolean {
  let isUnordered = false
  const count = reader.unsignedVarint()
  BoundedReader.countElements(reader, count)
  for (let i = 0; i < count; i++) {
    if (reader.unsignedVarint() === unorderedTag) isUnordered = true
    reader.take(reader.unsignedVarint())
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
  // Of no fields, or of no bytes in the one that there is.
  writer.unsignedVarint(0)
}

/** Whether the response header ends with tagged fields. ApiVersions never has them: its client may not know the version yet. */
export function hasResponseHeaderTags<Q, R>(api: Api<Q, R>, version: number): boolean {
  return api.key !== apiVersionsKey && api.isFlexible(version)
}
