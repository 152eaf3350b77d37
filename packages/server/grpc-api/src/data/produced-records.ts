/** Decodes the `naru.v1.Record` messages of a producer. Per-record hot path. */
import { DecodeError } from '@naru/base'
import type { RecordHeader, RecordRanges } from '@naru/records'
import { bytes, type Field, type WireReader } from '@naru/rpc'
import { headerTags, tags } from './record-messages.ts'

/** A record as sent by a producer. */
export interface ProducerRecord {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
  readonly timestamp: bigint | undefined
}

const noHeaders: readonly RecordHeader[] = []

/** The records of a request. Their keys and values stay in its buffer. */
export class ProducedRecords implements RecordRanges {
  bytes: Buffer = Buffer.alloc(0)
  readonly ranges: number[] = []
  readonly headers: (readonly RecordHeader[])[] = []
  readonly timestamps: (bigint | undefined)[] = []
  /** The total size of the encoded records. */
  sizeBytes = 0
  hasKeys = false

  get length(): number {
    return this.timestamps.length
  }

  at(index: number): ProducerRecord {
    return {
      key: this.#range(4 * index),
      value: this.#range(4 * index + 2),
      headers: this.headers[index] ?? noHeaders,
      timestamp: this.timestamps[index],
    }
  }

  /** Appends the length-prefixed record at the position of `reader`. */
  read(reader: WireReader): void {
    const start = reader.range()
    const { position: end, end: outerEnd } = reader
    let keyStart = -1
    let keyEnd = -1
    let valueStart = -1
    let valueEnd = -1
    let timestamp: bigint | undefined
    let headers: RecordHeader[] | undefined
    reader.position = start
    reader.end = end
    while (reader.position < end) {
      const tag = reader.uint32()
      if (tag === tags.value) {
        valueStart = reader.range()
        valueEnd = reader.position
      } else if (tag === tags.key) {
        keyStart = reader.range()
        keyEnd = reader.position
      } else if (tag === tags.timestamp) timestamp = reader.int64()
      else if (tag === tags.header) {
        headers ??= []
        headers.push(readHeader(reader))
      } else skip(reader, tag, 5)
    }
    reader.end = outerEnd
    this.bytes = reader.buffer
    this.ranges.push(keyStart, keyEnd, valueStart, valueEnd)
    this.headers.push(headers ?? noHeaders)
    this.timestamps.push(timestamp)
    this.sizeBytes += end - start
    this.hasKeys ||= keyStart >= 0
  }

  #range(position: number): Buffer | null {
    const start = this.ranges[position] as number
    return start < 0 ? null : this.bytes.subarray(start, this.ranges[position + 1])
  }
}

/** The codec of a `repeated Record` field in a request. `number` must be below 16. */
export function producedRecords(number: number): Field<never, ProducedRecords> {
  const field = bytes(number)
  const tag = (number << 3) | field.wireType
  return {
    ...field,
    initial: () => new ProducedRecords(),
    read(reader, records) {
      records.read(reader)
      // Adjacent records skip the generic lookup of their field.
      while (reader.position < reader.end && reader.buffer[reader.position] === tag) {
        reader.uint32()
        records.read(reader)
      }
      return records
    },
  }
}

function readHeader(reader: WireReader): RecordHeader {
  return reader.delimited(() => {
    let key = ''
    let value: Buffer | null = null
    while (reader.position < reader.end) {
      const tag = reader.uint32()
      if (tag === headerTags.name) key = reader.text()
      else if (tag === headerTags.value) value = reader.bytes()
      else skip(reader, tag, 2)
    }
    return { key, value }
  })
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
