/** Whole batches as objects: for clients and tests. The broker's hot path reads headers only. */
import { ByteReader, DecodeError } from '@naru/base'
import { attributeBits, compressionOf, hasLogAppendTime } from './attributes.ts'
import {
  assembleBatch,
  type BatchHeader,
  batchHeaderBytes,
  batchSizeAt,
  completeBatch,
  lastOffsetAt,
  noProducerId,
  noSequence,
  readBatchHeader,
} from './batch-header.ts'
import { type CompressionType, compress, compressionTypes } from './compression.ts'
import type { Record, RecordHeader } from './record.ts'
import { contentOf, RecordReader } from './record-reader.ts'
import { sizeRecords, writeRecords } from './record-writer.ts'

export interface StoredRecord extends Record {
  readonly offset: bigint
}

export interface BatchOptions {
  /** The offset of the first record. A leader overwrites it on append. Default: 0. */
  readonly baseOffset?: bigint
  /** The partition leader epoch. A leader overwrites it on append. Default: -1. */
  readonly leaderEpoch?: number
  /** Default: `none`. */
  readonly compression?: CompressionType
  /** The id of an idempotent producer (KIP-98). Default: -1, for none, as for `producerEpoch`. */
  readonly producerId?: bigint
  readonly producerEpoch?: number
  /** The sequence number of the first record. Default: -1, for none. */
  readonly baseSequence?: number
  /** Whether the batch belongs to a transaction, which requires a `producerId`. Default: false. */
  readonly isTransactional?: boolean
}

/**
 * Encodes records as one batch of format v2, with consecutive offsets, CreateTime timestamps and a
 * CRC. Compresses synchronously. `records` must not be empty; neither that nor the options are
 * validated.
 */
export function encodeBatch(records: readonly Record[], options: BatchOptions = {}): Buffer {
  const baseTimestamp = records[0]?.timestamp ?? -1n
  let maxTimestamp = baseTimestamp
  for (const { timestamp } of records) if (timestamp > maxTimestamp) maxTimestamp = timestamp
  const { bytes: totalBytes, sizes } = sizeRecords(records, baseTimestamp)
  const summary = { baseTimestamp, maxTimestamp, recordCount: records.length, totalBytes }
  return batchOf(summary, options, (target, from) =>
    writeRecords(target, from, records, { sizes, baseTimestamp }),
  )
}

type RecordsSummary = Pick<BatchHeader, 'baseTimestamp' | 'maxTimestamp' | 'recordCount'> & {
  readonly totalBytes: number
}

/** A batch of the records that `write` encodes. */
export function batchOf(
  { baseTimestamp, maxTimestamp, recordCount, totalBytes }: RecordsSummary,
  options: BatchOptions,
  write: (target: Buffer, from: number) => void,
): Buffer {
  const compression = options.compression ?? 'none'
  const transactional = options.isTransactional === true ? attributeBits.transactional : 0
  const fields = {
    baseOffset: options.baseOffset ?? 0n,
    leaderEpoch: options.leaderEpoch ?? -1,
    attributes: compressionTypes.indexOf(compression) | transactional,
    lastOffsetDelta: recordCount - 1,
    baseTimestamp,
    maxTimestamp,
    producerId: options.producerId ?? noProducerId,
    producerEpoch: options.producerEpoch ?? -1,
    baseSequence: options.baseSequence ?? noSequence,
    recordCount,
  }
  const batch = Buffer.allocUnsafe(batchHeaderBytes + totalBytes)
  write(batch, batchHeaderBytes)
  if (compression === 'none') return completeBatch(batch, fields)
  return assembleBatch(fields, [compress(compression, batch.subarray(batchHeaderBytes))])
}

/** The records of a batch. Throws DecodeError when they are malformed. */
export function recordsOf(batch: Buffer, header = readBatchHeader(batch)): StoredRecord[] {
  const reader = new ByteReader(contentOf(batch, header))
  const records: StoredRecord[] = []
  for (let i = 0; i < header.recordCount; i++) records.push(readRecord(reader, header))
  return records
}

export interface ChunkLimits {
  readonly fromOffset: bigint
  /** The limit on the records of each chunk. */
  readonly maxRecords: number
  /** The limit on the size of the decompressed batch. */
  readonly maxBytes?: number | undefined
}

/** Decodes the records from `fromOffset` on lazily, at most `maxRecords` at a time. */
export function* recordChunksOf(
  batch: Buffer,
  header: BatchHeader,
  { fromOffset, maxRecords, maxBytes }: ChunkLimits,
): Generator<StoredRecord[]> {
  const reader = new ByteReader(contentOf(batch, header, maxBytes))
  const skipped = new RecordReader(reader.buffer)
  const fromDelta = Number(fromOffset - header.baseOffset)
  let remaining = header.recordCount
  for (; remaining > 0; remaining--) {
    skipped.next()
    if (skipped.offsetDelta >= fromDelta) break
    reader.position = skipped.to
  }
  while (remaining > 0) {
    const records: StoredRecord[] = []
    for (; remaining > 0 && records.length < maxRecords; remaining--)
      records.push(readRecord(reader, header))
    yield records
  }
}

/** Decodes a record from a `RecordSelector`. Throws DecodeError, also beyond `maxHeaders`. */
export function decodeRecord(bytes: Buffer, header: BatchHeader, maxHeaders: number): StoredRecord {
  return readRecord(new ByteReader(bytes), header, maxHeaders)
}

function readRecord(reader: ByteReader, header: BatchHeader, maxHeaders?: number): StoredRecord {
  reader.varint()
  reader.int8()
  const timestampDelta = reader.varlong()
  const offset = header.baseOffset + BigInt(reader.varint())
  const key = readNullable(reader)
  const value = readNullable(reader)
  const headers = readHeaders(reader, maxHeaders)
  const timestamp = hasLogAppendTime(header.attributes)
    ? header.maxTimestamp
    : header.baseTimestamp + timestampDelta
  return { offset, timestamp, key, value, headers }
}

export function readHeaders(reader: ByteReader, maxHeaders = 2 ** 31): RecordHeader[] {
  const count = reader.varint()
  if (count < 0 || count > reader.remaining)
    throw new DecodeError(`Record has an invalid header count of ${count}`)
  if (count > maxHeaders)
    throw new DecodeError(`The record must have at most ${maxHeaders} headers, got ${count}`)
  const headers: RecordHeader[] = []
  for (let i = 0; i < count; i++) headers.push(readHeader(reader))
  return headers
}

function readHeader(reader: ByteReader): RecordHeader {
  const size = reader.varint()
  const key = reader.utf8(size)
  if (!key.includes('\uFFFD')) return { key, value: readNullable(reader) }
  const rawKey = reader.buffer.subarray(reader.position - size, reader.position)
  const value = readNullable(reader)
  return rawKey.equals(Buffer.from(key)) ? { key, value } : { key, rawKey, value }
}

function readNullable(reader: ByteReader): Buffer | null {
  const length = reader.varint()
  return length < 0 ? null : reader.bytes(length)
}

/** Splits log or Fetch response bytes into batches, ignoring a trailing partial batch. */
export function* batchesOf(bytes: Buffer): Generator<Buffer> {
  let position = 0
  for (let size = completeSizeAt(bytes, 0); size > 0; size = completeSizeAt(bytes, position)) {
    yield bytes.subarray(position, position + size)
    position += size
  }
}

/** The offset after the last complete batch, or undefined if there is none. */
export function endOffsetOf(bytes: Buffer): bigint | undefined {
  let last: number | undefined
  let position = 0
  for (let size = completeSizeAt(bytes, 0); size > 0; size = completeSizeAt(bytes, position)) {
    last = position
    position += size
  }
  return last === undefined ? undefined : lastOffsetAt(bytes, last) + 1n
}

/** The size of the batch at `position`, or 0 if it is incomplete. */
function completeSizeAt(bytes: Buffer, position: number): number {
  if (position + batchHeaderBytes > bytes.length) return 0
  const size = batchSizeAt(bytes, position)
  if (size < batchHeaderBytes)
    throw new DecodeError(`Batch size must be >= ${batchHeaderBytes} bytes, got ${size}`)
  return position + size > bytes.length ? 0 : size
}

/** Recompresses a batch, preserving its offsets and producer fields. */
export function recompressBatch(batch: Buffer, compression: CompressionType): Buffer {
  const header = readBatchHeader(batch)
  if (compressionOf(header.attributes) === compression) return batch
  return withCompression(header, compression, [compress(compression, contentOf(batch, header))])
}

/** A batch with this header and `payload`, its records compressed with `compression`. */
export function withCompression(
  header: BatchHeader,
  compression: CompressionType,
  payload: readonly Buffer[],
): Buffer {
  const attributes = (header.attributes & ~7) | compressionTypes.indexOf(compression)
  return assembleBatch({ ...header, attributes }, payload)
}
