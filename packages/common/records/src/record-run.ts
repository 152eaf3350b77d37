/** Records for readers that copy them into another format, and have no use for their objects. */
import { ByteReader, DecodeError, firstIndexWhere } from '@naru/base'
import { hasLogAppendTime } from './attributes.ts'
import type { BatchHeader } from './batch-header.ts'
import { DecompressionLimitError } from './codec.ts'
import type { ChunkLimits } from './record-batch.ts'
import { contentOf, RecordReader } from './record-reader.ts'

/**
 * The columns of a row. Positions refer to `RecordRun.content`, and are -1 for a null key or value,
 * and for the headers of a record without any.
 */
export const runColumns = {
  offsetDelta: 0,
  start: 1,
  end: 2,
  keyStart: 3,
  keyEnd: 4,
  valueStart: 5,
  valueEnd: 6,
  headersStart: 7,
  timestampLow: 8,
  timestampHigh: 9,
} as const
export const runRowSize = 10

/**
 * A *run* is one or more consecutive records of a batch, which stay encoded. Each has a row of
 * integers that locates its fields, so it costs no allocation, however many headers it has.
 */
export class RecordRun {
  /** The decompressed records of the whole batch. */
  readonly content: Buffer
  /** The offset to which the deltas refer. */
  readonly baseOffset: bigint
  readonly rows: Int32Array

  constructor(content: Buffer, baseOffset: bigint, rows: Int32Array) {
    this.content = content
    this.baseOffset = baseOffset
    this.rows = rows
  }

  get length(): number {
    return this.rows.length / runRowSize
  }

  /** A view of the encoded records. */
  get bytes(): Buffer {
    return this.content.subarray(this.cell(0, 'start'), this.cell(this.length - 1, 'end'))
  }

  cell(index: number, column: keyof typeof runColumns): number {
    return this.rows[index * runRowSize + runColumns[column]] as number
  }

  offsetAt(index: number): bigint {
    return this.baseOffset + BigInt(this.cell(index, 'offsetDelta'))
  }

  /** Writes each record's distance from `baseOffset`, which must fit in 32 bits. */
  copyOffsetDeltas(target: Int32Array, from: number, baseOffset: bigint): void {
    const { rows, length } = this
    const shift = Number(this.baseOffset - baseOffset) | 0
    for (let index = 0; index < length; index++)
      target[from + index] = ((rows[index * runRowSize] as number) + shift) | 0
  }

  /** The number of records before `offset`. */
  indexOf(offset: bigint): number {
    const delta = Number(offset - this.baseOffset)
    return firstIndexWhere(this.length, (index) => this.cell(index, 'offsetDelta') >= delta)
  }

  /** A view of the records from index `from` up to `to`, exclusive. */
  slice(from: number, to = this.length): RecordRun {
    if (from === 0 && to === this.length) return this
    const rows = this.rows.subarray(from * runRowSize, to * runRowSize)
    return new RecordRun(this.content, this.baseOffset, rows)
  }
}

/**
 * Like `recordChunksOf`, but yields runs. Headers are not parsed. A record is copied whole, several
 * times, on its way into another format, so it may have only half of `maxBytes`.
 */
export function* recordRunsOf(
  batch: Buffer,
  header: BatchHeader,
  { fromOffset, maxRecords, maxBytes }: ChunkLimits,
): Generator<RecordRun> {
  const { baseOffset, recordCount } = header
  const reader = new RecordReader(contentOf(batch, header, maxBytes))
  if (maxBytes !== undefined) checkRecordSizes(reader.bytes, recordCount, Math.floor(maxBytes / 2))
  const fromDelta = Number(fromOffset - baseOffset)
  for (let remaining = recordCount; remaining > 0; remaining -= maxRecords) {
    const rows = readRows(reader, header, Math.min(remaining, maxRecords))
    const run = new RecordRun(reader.bytes, baseOffset, rows)
    const skipped = fromDelta > 0 ? run.indexOf(fromOffset) : 0
    if (skipped < run.length) yield run.slice(skipped)
  }
}

function checkRecordSizes(content: Buffer, recordCount: number, maxBytes: number): void {
  if (content.length <= maxBytes) return
  const reader = new RecordReader(content)
  for (let index = 0; index < recordCount; index++) {
    reader.next()
    const size = reader.to - reader.from
    if (size > maxBytes) throw new DecompressionLimitError(maxBytes, `A record of ${size} bytes`)
  }
}

function readRows(reader: RecordReader, header: BatchHeader, count: number): Int32Array {
  const rows = new Int32Array(count * runRowSize)
  const { bytes } = reader
  const hasOneTimestamp = hasLogAppendTime(header.attributes)
  const exactBase = hasOneTimestamp ? header.maxTimestamp : header.baseTimestamp
  const base = Number(exactBase)
  const maxExactDelta = Number.MAX_SAFE_INTEGER - Math.abs(base)
  for (let index = 0; index < count; index++) {
    const row = index * runRowSize
    reader.next()
    const { from, to, valueEnd, isTombstone } = reader
    if (valueEnd >= to) throw new DecodeError(`Record at byte ${from} is truncated`)
    rows[row + runColumns.offsetDelta] = reader.offsetDelta
    rows[row + runColumns.start] = from
    rows[row + runColumns.end] = to
    rows[row + runColumns.keyStart] = reader.keyStart
    rows[row + runColumns.keyEnd] = reader.keyEnd
    rows[row + runColumns.valueStart] = isTombstone ? -1 : reader.valueStart
    rows[row + runColumns.valueEnd] = isTombstone ? -1 : valueEnd
    rows[row + runColumns.headersStart] = bytes[valueEnd] === 0 ? -1 : valueEnd
    const delta = hasOneTimestamp ? 0 : reader.timestampDelta
    if (Math.abs(delta) <= maxExactDelta) {
      // An Int32Array keeps the low 32 bits of what it is given.
      rows[row + runColumns.timestampLow] = base + delta
      rows[row + runColumns.timestampHigh] = Math.floor((base + delta) / 2 ** 32)
    } else {
      const timestamp = exactBase + (hasOneTimestamp ? 0n : exactTimestampDelta(reader))
      rows[row + runColumns.timestampLow] = Number(BigInt.asIntN(32, timestamp))
      rows[row + runColumns.timestampHigh] = Number(BigInt.asIntN(32, timestamp >> 32n))
    }
  }
  return rows
}

function exactTimestampDelta({ bytes, from }: RecordReader): bigint {
  const reader = new ByteReader(bytes, from)
  reader.varint()
  reader.int8()
  return reader.varlong()
}
