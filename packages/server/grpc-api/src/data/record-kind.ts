/** Decodes the `naru.v1.Record` messages of a producer. Per-record hot path. */
import { DecodeError } from '@naru/base'
import type { RecordHeader } from '@naru/records'
import type { Kind, WireReader } from '@naru/rpc'

/** A record as sent by a producer. */
export interface ProducerRecord {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
  readonly timestamp: bigint | undefined
}

const delimited = 2
/** Protobuf tags (field number and wire type), one byte each. */
export const tags = {
  offset: 1 << 3,
  timestamp: 2 << 3,
  key: 0x1a,
  value: 0x22,
  header: 0x2a,
} as const
export const headerTags = { name: 0x0a, value: 0x12 } as const

export const recordKind: Kind<never, ProducerRecord> = {
  wireType: delimited,
  size: (never) => never,
  write() {},
  read: (reader) => reader.delimited(() => readRecord(reader)),
}

function readRecord(reader: WireReader): ProducerRecord {
  let key: Buffer | null = null
  let value: Buffer | null = null
  let timestamp: bigint | undefined
  const headers: RecordHeader[] = []
  while (reader.position < reader.end) {
    const tag = reader.uint32()
    if (tag === tags.value) value = reader.bytes()
    else if (tag === tags.key) key = reader.bytes()
    else if (tag === tags.timestamp) timestamp = reader.int64()
    else if (tag === tags.header) headers.push(reader.delimited(() => readHeader(reader)))
    else skip(reader, tag, 5)
  }
  return { key, value, headers, timestamp }
}

function readHeader(reader: WireReader): RecordHeader {
  let key = ''
  let value: Buffer | null = null
  while (reader.position < reader.end) {
    const tag = reader.uint32()
    if (tag === headerTags.name) key = reader.text()
    else if (tag === headerTags.value) value = reader.bytes()
    else skip(reader, tag, 2)
  }
  return { key, value }
}

/**
 * Skips an unknown field. A known field (up to `maxKnownField`) gets here only if its wire type is
 * wrong.
 */
function skip(reader: WireReader, tag: number, maxKnownField: number): void {
  const field = tag >>> 3
  if (field > 1 && field <= maxKnownField)
    throw new DecodeError(`Field ${field} has unexpected wire type ${tag & 7}`)
  reader.skip(tag)
}
