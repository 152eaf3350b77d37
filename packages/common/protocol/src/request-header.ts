import { ByteReader, ByteWriter, DecodeError } from '@naru/base'
import type { Api } from './api.ts'
import { BoundedReader } from './bounded-reader.ts'
import { readClientString } from './schema.ts'

const apiVersionsKey = 18
/**
 * A Naru extension: the response may be sent out of order and does not block later responses. Other
 * brokers skip the tag and respond in order.
 */
const unorderedTag = 0x6e61
/**
 * A Naru extension of ApiVersions: the connection's later requests are sent on behalf of a caller.
 * It applies to the connection because some APIs, such as OffsetDelete, have no tagged fields.
 */
const forwardedForTag = 0x6e62
const maxForwardedGroups = 1_024

/** The caller for whom a broker forwards requests, as in the Envelope request of KIP-590. */
export interface ForwardedIdentity {
  readonly principal: string
  /** The principals of the caller's groups. */
  readonly groups?: readonly string[] | undefined
  readonly clientAddress: string
}

export interface HeaderTags {
  isUnordered?: boolean
  forwardedFor?: ForwardedIdentity | undefined
}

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

/** Reads the tagged fields of a flexible header, skipping unknown ones. */
export function readHeaderTags(reader: ByteReader): HeaderTags {
  const tags: HeaderTags = { isUnordered: false, forwardedFor: undefined }
  const count = reader.unsignedVarint()
  BoundedReader.countElements(reader, count)
  for (let i = 0; i < count; i++) {
    const tag = reader.unsignedVarint()
    const size = reader.unsignedVarint()
    if (tag === unorderedTag) tags.isUnordered = true
    if (tag === forwardedForTag) tags.forwardedFor = decodeIdentity(reader.bytes(size))
    else reader.advance(size)
  }
  return tags
}

function decodeIdentity(bytes: Buffer): ForwardedIdentity {
  const reader = new ByteReader(bytes)
  const principal = readClientString(reader, reader.uint16())
  const clientAddress = readClientString(reader, reader.uint16())
  const groups: string[] = []
  while (reader.remaining > 0) {
    if (groups.length === maxForwardedGroups)
      throw new DecodeError(`A forwarded identity must have at most ${maxForwardedGroups} groups`)
    groups.push(readClientString(reader, reader.uint16()))
  }
  return { principal, clientAddress, ...(groups.length > 0 && { groups }) }
}

function encodeIdentity({ principal, clientAddress, groups = [] }: ForwardedIdentity): Buffer {
  const writer = new ByteWriter(64)
  for (const text of [principal, clientAddress, ...groups]) {
    writer.uint16(Buffer.byteLength(text))
    writer.utf8(text)
  }
  return writer.finish()
}

export function writeRequestHeader<Q, R>(
  writer: ByteWriter,
  api: Api<Q, R>,
  header: { apiVersion: number; correlationId: number; clientId: string } & HeaderTags,
): void {
  writer.int16(api.key)
  writer.int16(header.apiVersion)
  writer.int32(header.correlationId)
  writer.int16(Buffer.byteLength(header.clientId))
  writer.utf8(header.clientId)
  if (!api.isFlexible(header.apiVersion)) return
  const { isUnordered = false, forwardedFor } = header
  writer.unsignedVarint(Number(isUnordered) + Number(forwardedFor !== undefined))
  if (isUnordered) {
    writer.unsignedVarint(unorderedTag)
    writer.unsignedVarint(0)
  }
  if (forwardedFor !== undefined) {
    const identity = encodeIdentity(forwardedFor)
    writer.unsignedVarint(forwardedForTag)
    writer.unsignedVarint(identity.length)
    writer.bytes(identity)
  }
}

/**
 * Whether the response header has tagged fields. ApiVersions never does, because the client must
 * parse it before versions are negotiated.
 */
export function hasResponseHeaderTags<Q, R>(api: Api<Q, R>, version: number): boolean {
  return api.key !== apiVersionsKey && api.isFlexible(version)
}
