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
  /**
   * Delete horizon for newly seen tombstones and markers, in epoch milliseconds (KIP-534).
   * Undefined leaves them without one.
   */
  readonly deleteHorizonMs: bigint | undefined
}

/**
 * The most that a delete horizon adds to the content of a batch. It lengthens the timestamp delta
 * of each of up to a million records.
 */
export const maxHorizonGrowthBytes = 8 << 20

/**
 * Returns a batch of the retained records, or undefined if there are none. `batch` may be compacted
 * in place, and is returned as is if nothing changes.
 */
export function retainRecords(
  batch: Buffer,
  header: BatchHeader,
  filter: RecordFilter,
  content = contentOf(batch, header),
): Buffer | undefined {
  const reader = new RecordReader(content)
  const retained = new RetainedRecords()
  /** Flattened start and end positions. Adjacent records are merged into one range. */
  const ranges: number[] = []
  for (let i = 0; i < header.recordCount; i++) {
    reader.next()
    if (!filter.shouldRetain(reader)) continue
    retained.add(reader)
    if (ranges.at(-1) === reader.from) ranges[ranges.length - 1] = reader.to
    else ranges.push(reader.from, reader.to)
  }
  if (retained.count === 0) return undefined
  const rewrite = retained.rewriteOf(header, filter)
  if (rewrite === undefined) return batch
  const { fields, shift } = rewrite
  const bytes = compactRanges(content, ranges)
  const type = compressionOf(header.attributes) ?? 'none'
  if (type === 'none' && shift === undefined) {
    return completeBatch(batch.subarray(0, batchHeaderBytes + bytes), fields)
  }
  const records = content.subarray(0, bytes)
  return assembleBatch(fields, [
    compress(type, shift === undefined ? records : rebaseTimestamps(records, shift)),
  ])
}

interface Rewrite {
  readonly fields: BatchHeader
  /** How much earlier the base timestamp has become, if it is now a delete horizon. */
  readonly shift: bigint | undefined
}

/** What the header of a compacted batch needs to know of its records. */
export class RetainedRecords {
  count = 0
  #hasTombstone = false
  #maxTimestampDelta = Number.NEGATIVE_INFINITY

  add({ isTombstone, timestampDelta }: RecordReader): void {
    this.count++
    this.#hasTombstone ||= isTombstone
    if (timestampDelta > this.#maxTimestampDelta) this.#maxTimestampDelta = timestampDelta
  }

  /** Undefined if the batch stays as it is. Requires a retained record. */
  rewriteOf(header: BatchHeader, { deleteHorizonMs }: RecordFilter): Rewrite | undefined {
    const { attributes, baseTimestamp } = header
    const isExpiring = this.#hasTombstone || isControl(attributes)
    const horizonMs = isExpiring && !hasDeleteHorizon(attributes) ? deleteHorizonMs : undefined
    if (this.count === header.recordCount && horizonMs === undefined) return undefined
    const fields = {
      ...header,
      attributes: attributes | (horizonMs === undefined ? 0 : attributeBits.deleteHorizon),
      baseTimestamp: horizonMs ?? baseTimestamp,
      maxTimestamp: hasLogAppendTime(attributes)
        ? header.maxTimestamp
        : baseTimestamp + BigInt(this.#maxTimestampDelta),
      recordCount: this.count,
    }
    return { fields, shift: horizonMs === undefined ? undefined : baseTimestamp - horizonMs }
  }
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
    writeRebasedPrefix(writer, reader, shift)
    writer.bytes(records.subarray(reader.restStart, reader.to))
  }
  return writer.finish()
}

/** Writes a record up to its `restStart`, for a base timestamp that is `shift` earlier. */
export function writeRebasedPrefix(writer: ByteWriter, record: RecordReader, shift: bigint): void {
  const prefix = writer.nested()
  prefix.int8(0)
  prefix.varlong(BigInt(record.timestampDelta) + shift)
  const encoded = prefix.finish()
  writer.varint(encoded.length + record.to - record.restStart)
  writer.bytes(encoded)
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
