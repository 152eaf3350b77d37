/**
 * The fixed header of record batch v2, read and patched in place. The hot path touches no other
 * part of a batch.
 *
 * Layout: baseOffset 8, length 4, partitionLeaderEpoch 4, magic 1, crc 4, attributes 2,
 * lastOffsetDelta 4, baseTimestamp 8, maxTimestamp 8, producerId 8, producerEpoch 2, baseSequence
 * 4, record count 4. The CRC-32C covers the bytes from attributes to the end, so the broker can set
 * the base offset and leader epoch without recomputing it.
 */
import { crc32c, readInt64BE, writeInt64BE } from '@naru/base'
import { attributeBits, hasLogAppendTime } from './attributes.ts'

export const batchHeaderBytes = 61
/** The base offset and length fields, which the length does not include. */
export const batchLogOverheadBytes = 12
export const noTimestamp = -1n
export const noProducerId = -1n
export const noSequence = -1

export const magicPosition = 16
const crcPosition = 17
const attributesPosition = 21

export interface BatchHeader {
  readonly baseOffset: bigint
  readonly lastOffset: bigint
  /** Whole batch, header included. */
  readonly sizeBytes: number
  readonly leaderEpoch: number
  readonly attributes: number
  readonly lastOffsetDelta: number
  readonly baseTimestamp: bigint
  readonly maxTimestamp: bigint
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly recordCount: number
}

/** The caller must ensure that a complete v2 header starts at `position`. */
export function readBatchHeader(buffer: Buffer, position = 0): BatchHeader {
  const baseOffset = readInt64BE(buffer, position)
  const lastOffsetDelta = buffer.readInt32BE(position + 23)
  return {
    baseOffset,
    lastOffset: baseOffset + BigInt(lastOffsetDelta),
    sizeBytes: batchSizeAt(buffer, position),
    leaderEpoch: buffer.readInt32BE(position + 12),
    attributes: buffer.readInt16BE(position + attributesPosition),
    lastOffsetDelta,
    baseTimestamp: readInt64BE(buffer, position + 27),
    maxTimestamp: readInt64BE(buffer, position + 35),
    producerId: readInt64BE(buffer, position + 43),
    producerEpoch: buffer.readInt16BE(position + 51),
    baseSequence: buffer.readInt32BE(position + 53),
    recordCount: buffer.readInt32BE(position + 57),
  }
}

/** The header without its derived fields. */
export type BatchFields = Omit<BatchHeader, 'lastOffset' | 'sizeBytes'>

/** Builds a batch from header fields and encoded records. */
export function assembleBatch(fields: BatchFields, content: readonly Buffer[]): Buffer {
  let sizeBytes = batchHeaderBytes
  for (const part of content) sizeBytes += part.length
  const batch = Buffer.allocUnsafe(sizeBytes)
  let position = batchHeaderBytes
  for (const part of content) position += part.copy(batch, position)
  return completeBatch(batch, fields)
}

/** Writes the header and CRC into a buffer that already contains the records. */
export function completeBatch(batch: Buffer, fields: BatchFields): Buffer {
  writeInt64BE(batch, fields.baseOffset, 0)
  batch.writeInt32BE(batch.length - batchLogOverheadBytes, 8)
  batch.writeInt32BE(fields.leaderEpoch, 12)
  batch.writeInt8(2, magicPosition)
  batch.writeInt16BE(fields.attributes, attributesPosition)
  batch.writeInt32BE(fields.lastOffsetDelta, 23)
  writeInt64BE(batch, fields.baseTimestamp, 27)
  writeInt64BE(batch, fields.maxTimestamp, 35)
  writeInt64BE(batch, fields.producerId, 43)
  batch.writeInt16BE(fields.producerEpoch, 51)
  batch.writeInt32BE(fields.baseSequence, 53)
  batch.writeInt32BE(fields.recordCount, 57)
  batch.writeUInt32BE(crc32c(batch.subarray(attributesPosition)), crcPosition)
  return batch
}

/** The timestamp of a record of this batch. Wraps around like Java's long. */
export function timestampOf(header: BatchHeader, timestampDelta: number): bigint {
  if (hasLogAppendTime(header.attributes)) return header.maxTimestamp
  return BigInt.asIntN(64, header.baseTimestamp + BigInt(timestampDelta))
}

export function baseOffsetAt(buffer: Buffer, position: number): bigint {
  return readInt64BE(buffer, position)
}

export function lastOffsetAt(buffer: Buffer, position: number): bigint {
  return readInt64BE(buffer, position) + BigInt(buffer.readInt32BE(position + 23))
}

/** Total batch size according to the length field. The caller must bounds-check it. */
export function batchSizeAt(buffer: Buffer, position: number): number {
  return buffer.readInt32BE(position + 8) + batchLogOverheadBytes
}

export function magicAt(buffer: Buffer, position: number): number {
  return buffer.readInt8(position + magicPosition)
}

export function attributesAt(buffer: Buffer, position: number): number {
  return buffer.readInt16BE(position + attributesPosition)
}

export function maxTimestampAt(buffer: Buffer, position: number): bigint {
  return readInt64BE(buffer, position + 35)
}

export function recordCountAt(buffer: Buffer, position: number): number {
  return buffer.readInt32BE(position + 57)
}

export function leaderEpochAt(buffer: Buffer, position: number): number {
  return buffer.readInt32BE(position + 12)
}

export function isCrcValid(buffer: Buffer, position: number, sizeBytes: number): boolean {
  const covered = buffer.subarray(position + attributesPosition, position + sizeBytes)
  return crc32c(covered) === buffer.readUInt32BE(position + crcPosition)
}

/** Sets the leader-assigned fields, which the CRC does not cover. */
export function assignOffset(
  buffer: Buffer,
  position: number,
  { baseOffset, leaderEpoch }: { baseOffset: bigint; leaderEpoch: number },
): void {
  writeInt64BE(buffer, baseOffset, position)
  buffer.writeInt32BE(leaderEpoch, position + 12)
}

/** Sets the LogAppendTime attribute and the max timestamp, and recomputes the CRC. */
export function assignLogAppendTime(
  buffer: Buffer,
  position: number,
  sizeBytes: number,
  nowMs: bigint,
): void {
  const attributes = attributesAt(buffer, position) | attributeBits.logAppendTime
  assignTimestamps(buffer, { position, sizeBytes, attributes, maxTimestamp: nowMs })
}

/** Clears the LogAppendTime attribute, sets the max timestamp, and recomputes the CRC. */
export function assignCreateTime(
  buffer: Buffer,
  position: number,
  sizeBytes: number,
  maxTimestamp: bigint,
): void {
  const attributes = attributesAt(buffer, position) & ~attributeBits.logAppendTime
  assignTimestamps(buffer, { position, sizeBytes, attributes, maxTimestamp })
}

function assignTimestamps(
  buffer: Buffer,
  batch: { position: number; sizeBytes: number; attributes: number; maxTimestamp: bigint },
): void {
  const { position, sizeBytes } = batch
  buffer.writeInt16BE(batch.attributes, position + attributesPosition)
  writeInt64BE(buffer, batch.maxTimestamp, position + 35)
  const covered = buffer.subarray(position + attributesPosition, position + sizeBytes)
  buffer.writeUInt32BE(crc32c(covered), position + crcPosition)
}
