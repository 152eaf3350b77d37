/** Rewrites batches for compaction, preserving record offsets and producer fields. */
import { ByteWriter } from '@naru/base'
import {
  attributeBits,
  compressionOf,
  hasDeleteHorizon,
  hasLogAppendTime,
  isControl,
} from './attributes.ts'
import {
  assembleBatch,
  type BatchHeader,
  batchHeaderBytes,
  completeBatch,
  noProducerId,
  noSequence,
  noTimestamp,
} from './batch-header.ts'
import { compress } from './compression.ts'
import { contentOf, RecordReader, type RecordView } from './record-reader.ts'

export interface RecordFilter {
  readonly shouldRetain: (record: RecordView) => boolean
  /** Delete horizon for newly seen tombstones and markers, in epoch milliseconds (KIP-534). */
  readonly deleteHorizonMs: bigint
}

/**
 * Returns a batch of the retained records, or undefined if there are none. `batch` may be compacted
 * in place, and is returned as is if nothing changes.
 */
export function retainRecords(
  batch: Buffer,
  header: BatchHeader,
  { shouldRetain, deleteHorizonMs }: RecordFilter,
): Buffer | undefined {
  const content = contentOf(batch, header)
  const retained = selectRecords(new RecordReader(content), header, shouldRetain)
  if (retained.count === 0) return undefined
  const isExpiring = retained.hasTombstone || isControl(header.attributes)
  const setsDeleteHorizon = isExpiring && !hasDeleteHorizon(header.attributes)
  if (retained.count === header.recordCount && !setsDeleteHorizon) return batch
  const fields = {
    ...header,
    attributes: header.attributes | (setsDeleteHorizon ? attributeBits.deleteHorizon : 0),
    baseTimestamp: setsDeleteHorizon ? deleteHorizonMs : header.baseTimestamp,
    maxTimestamp: hasLogAppendTime(header.attributes)
      ? header.maxTimestamp
      : header.baseTimestamp + BigInt(retained.maxTimestampDelta),
    recordCount: retained.count,
  }
  const bytes = compactRanges(content, retained.ranges)
  const type = compressionOf(header.attributes) ?? 'none'
  if (type === 'none' && !setsDeleteHorizon) {
    return completeBatch(batch.subarray(0, batchHeaderBytes + bytes), fields)
  }
  const records = content.subarray(0, bytes)
  const shift = header.baseTimestamp - deleteHorizonMs
  return assembleBatch(fields, [
    compress(type, setsDeleteHorizon ? rebaseTimestamps(records, shift) : records),
  ])
}

interface RetainedRecords {
  /** Flattened start and end positions. Adjacent records are merged into one range. */
  readonly ranges: readonly number[]
  readonly count: number
  readonly hasTombstone: boolean
  readonly maxTimestampDelta: number
}

function selectRecords(
  reader: RecordReader,
  { recordCount }: BatchHeader,
  shouldRetain: RecordFilter['shouldRetain'],
): RetainedRecords {
  const ranges: number[] = []
  let count = 0
  let hasTombstone = false
  let maxTimestampDelta = Number.NEGATIVE_INFINITY
  for (let i = 0; i < recordCount; i++) {
    reader.next()
    if (!shouldRetain(reader)) continue
    count++
    hasTombstone ||= reader.isTombstone
    if (reader.timestampDelta > maxTimestampDelta) maxTimestampDelta = reader.timestampDelta
    if (ranges.at(-1) === reader.from) ranges[ranges.length - 1] = reader.to
    else ranges.push(reader.from, reader.to)
  }
  return { ranges, count, hasTombstone, maxTimestampDelta }
}

/** Moves the ranges to the start of `bytes` and returns their total length. */
function compactRanges(bytes: Buffer, ranges: readonly number[]): number {
  let end = 0
  for (let i = 0; i < ranges.length; i += 2) {
    const [from, to] = [ranges[i] as number, ranges[i + 1] as number]
    if (from !== end) bytes.copyWithin(end, from, to)
    end += to - from
  }
  return end
}

/** The same records under a base timestamp that is `shift` earlier. */
function rebaseTimestamps(records: Buffer, shift: bigint): Buffer {
  const writer = new ByteWriter(records.length)
  const reader = new RecordReader(records)
  while (reader.to < records.length) {
    reader.next()
    const record = writer.nested()
    record.int8(0)
    record.varlong(BigInt(reader.timestampDelta) + shift)
    record.bytes(records.subarray(reader.restStart, reader.to))
    const encoded = record.finish()
    writer.varint(encoded.length)
    writer.bytes(encoded)
  }
  return writer.finish()
}

/** An empty batch that preserves producer state after all its records were removed. */
export function emptiedBatch(header: BatchHeader): Buffer {
  const retained = attributeBits.logAppendTime | attributeBits.transactional | attributeBits.control
  const attributes = header.attributes & retained
  return assembleBatch({ ...header, attributes, baseTimestamp: noTimestamp, recordCount: 0 }, [])
}

/** The latest record of an idempotent producer. */
export interface SequenceEnd {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly lastSequence: number
  readonly lastOffset: bigint
  readonly timestamp: bigint
}

/** An empty batch of one offset that preserves a producer's sequence, and opens no transaction. */
export function sequenceEndBatch(end: SequenceEnd): Buffer {
  const fields = {
    baseOffset: end.lastOffset,
    lastOffsetDelta: 0,
    leaderEpoch: 0,
    attributes: 0,
    baseTimestamp: noTimestamp,
    maxTimestamp: end.timestamp,
    producerId: end.producerId,
    producerEpoch: end.producerEpoch,
    baseSequence: end.lastSequence,
    recordCount: 0,
  }
  return assembleBatch(fields, [])
}

/** A copy of a data batch that belongs to no producer, and hence to no transaction. */
export function withoutProducer(batch: Buffer, header: BatchHeader): Buffer {
  const attributes = header.attributes & ~attributeBits.transactional
  const producer = { producerId: noProducerId, producerEpoch: -1, baseSequence: noSequence }
  return assembleBatch({ ...header, ...producer, attributes }, [batch.subarray(batchHeaderBytes)])
}

/** An empty batch that replaces removed batches, so that the log's offsets stay contiguous. */
export function fillerBatch(
  range: Pick<BatchHeader, 'baseOffset' | 'lastOffsetDelta' | 'leaderEpoch'>,
): Buffer {
  const fields = {
    ...range,
    attributes: 0,
    baseTimestamp: noTimestamp,
    maxTimestamp: noTimestamp,
    producerId: noProducerId,
    producerEpoch: -1,
    baseSequence: noSequence,
    recordCount: 0,
  }
  return assembleBatch(fields, [])
}
