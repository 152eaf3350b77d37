/**
 * The format of repartition topics. A *block* is one Kafka record with consecutive rows that one
 * channel (progress.ts) has for one partition. Producers, brokers and consumers then pay for each
 * block what they would otherwise pay for each row. See decision 0026.
 *
 * A block has no key. Its only header has its channel and its number of rows, as two int32. Each
 * row in its value consists of:
 *
 * - Its timestamp, merge time and time, and the topic, partition and offset of its origin. Each is
 *   a difference from a number that it usually equals or just follows, and so takes one byte.
 * - Its key, its value and its headers, as in a Kafka record.
 */
import { ByteReader, ByteWriter, DecodeError } from '@naru/base'
import { headerNameOf, type RecordHeader, readHeaders } from '@naru/records'
import type { InputRecord, OutputRecord } from './ports.ts'

const headerKey = 'naru.rows'
const headerBytes = 8
/** The channel of a topic without watermarks. */
export const noChannel = -1
/** Precedes a number that is written as a double. Every difference is doubled, and so is even. */
const escapeCode = 1
const maxDifference = 2 ** 28
/** At least what the numbers and the lengths of a row take. */
const maxFramingBytes = 72

/** What a repartition topic carries for one record of a stream. */
export interface Row {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
  /** The `Input.mergeTime` and `Input.time` that had reached the sink. Unset without watermarks. */
  readonly mergeTime: number | undefined
  readonly time: number | undefined
  /** The input record that caused the row. The topic is an ID (origins.ts), or -1 for none. */
  readonly originTopic: number
  readonly originPartition: number
  readonly originOffset: number
}

/** A row that has been read. */
export interface StoredRow extends Row {
  /** The offset of its block, and its place in that block. */
  readonly offset: bigint
  readonly index: number
}

export interface Block {
  readonly offset: bigint
  readonly channel: number
  readonly length: number
  readonly bytes: Buffer
}

/** At least the size of a row in a block. */
export function rowSizeOf({ key, value, headers }: Pick<Row, 'key' | 'value' | 'headers'>): number {
  let bytes = maxFramingBytes + (key?.length ?? 0) + (value?.length ?? 0)
  // Most rows share a frozen empty array, which V8 is slow to iterate.
  if (headers.length === 0) return bytes
  for (const header of headers) bytes += 10 + 3 * header.key.length + (header.value?.length ?? 0)
  return bytes
}

/** `rows` must not be empty. The record has the first one's timestamp, which its topic accepts. */
export function encodeBlock(
  topic: string,
  partition: number,
  channel: number,
  rows: readonly Row[],
): OutputRecord {
  const writer = new ByteWriter(rows.reduce((bytes, row) => bytes + rowSizeOf(row), 0))
  let previous: Row | undefined
  for (const row of rows) {
    const { timestamp, mergeTime = timestamp, time = mergeTime } = row
    writeNumber(writer, timestamp, previous?.timestamp ?? 0)
    writeNumber(writer, mergeTime, timestamp)
    writeNumber(writer, time, mergeTime)
    writeNumber(writer, row.originTopic, previous?.originTopic ?? 0)
    writeNumber(writer, row.originPartition, previous?.originPartition ?? 0)
    writeNumber(writer, row.originOffset, previous?.originOffset ?? 0)
    writeBytes(writer, row.key)
    writeBytes(writer, row.value)
    writeHeaders(writer, row.headers)
    previous = row
  }
  const summary = Buffer.allocUnsafe(headerBytes)
  summary.writeInt32BE(rows.length, summary.writeInt32BE(channel))
  const headers = [{ key: headerKey, value: summary }]
  const { timestamp } = rows[0] as Row
  return { topic, partition, key: null, value: writer.finish(), timestamp, headers }
}

/** Undefined for a progress record, and for a row that an earlier release has written alone. */
export function blockOf({ offset, key, value, headers }: InputRecord): Block | undefined {
  const [header] = headers
  const summary = headers.length === 1 && header?.key === headerKey ? header.value : null
  if (key !== null || value === null || summary?.length !== headerBytes) return undefined
  return { offset, channel: summary.readInt32BE(0), length: summary.readInt32BE(4), bytes: value }
}

/** The keys and values are views of the block. @throws DecodeError if the block is malformed. */
export function* rowsOf({ offset, channel, length, bytes }: Block): Generator<StoredRow> {
  const reader = new ByteReader(bytes)
  const isTimed = channel !== noChannel
  let previous: Row | undefined
  for (let index = 0; index < length; index++) {
    const timestamp = readNumber(reader, previous?.timestamp ?? 0)
    const mergeTime = readNumber(reader, timestamp)
    const time = readNumber(reader, mergeTime)
    const row: StoredRow = {
      offset,
      index,
      timestamp,
      mergeTime: isTimed ? mergeTime : undefined,
      time: isTimed ? time : undefined,
      originTopic: readNumber(reader, previous?.originTopic ?? 0),
      originPartition: readNumber(reader, previous?.originPartition ?? 0),
      originOffset: readNumber(reader, previous?.originOffset ?? 0),
      key: readBytes(reader),
      value: readBytes(reader),
      headers: readHeaders(reader),
    }
    yield row
    previous = row
  }
  if (length > 0 && reader.remaining === 0) return
  throw new DecodeError(
    `The block at offset ${offset} must consist of its ${length} rows, got ${reader.remaining} more bytes`,
  )
}

function writeNumber(writer: ByteWriter, value: number, base: number): void {
  const difference = value - base
  const isSmall = Math.abs(difference) < maxDifference && Number.isInteger(difference)
  if (isSmall && base + difference === value) writer.varint(2 * difference)
  else {
    writer.varint(escapeCode)
    writer.float64(value)
  }
}

function readNumber(reader: ByteReader, base: number): number {
  const code = reader.varint()
  return code === escapeCode ? reader.float64() : base + (code >> 1)
}

function writeBytes(writer: ByteWriter, bytes: Buffer | null): void {
  writer.varint(bytes === null ? -1 : bytes.length)
  if (bytes !== null) writer.bytes(bytes)
}

function readBytes(reader: ByteReader): Buffer | null {
  const length = reader.varint()
  return length < 0 ? null : reader.bytes(length)
}

function writeHeaders(writer: ByteWriter, headers: readonly RecordHeader[]): void {
  writer.varint(headers.length)
  if (headers.length === 0) return
  for (const header of headers) {
    const name = headerNameOf(header)
    writeBytes(writer, typeof name === 'string' ? Buffer.from(name) : name)
    writeBytes(writer, header.value)
  }
}
