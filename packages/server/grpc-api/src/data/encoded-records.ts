/**
 * Encodes stored records for `Consume`, `Tail`, `Fetch` and `Receive`. One event loop does this for
 * every record that a stream reads, so it works on runs, and allocates nothing per record.
 */
import { runSliced } from '@naru/async'
import { firstIndexWhere, type TimeSlicer } from '@naru/base'
import type { Result } from '@naru/model'
import type { RecordFormat } from '@naru/proto/v1'
import type { RecordRun } from '@naru/records'
import { invalidField } from '../calls/rejection.ts'
import { indexRowBytes, type PackedRecords, packRuns } from './packed-records.ts'
import { writeRecordMessages } from './record-messages.ts'

/** The fields of a response that carry its records. One of them is set. */
export interface RecordFields {
  /** Encoded `Record` fields, with their tags. */
  readonly records?: Buffer
  readonly packed?: PackedRecords
}

/** Unlike runs, these keep no fetch response alive, and any range can be sent. */
export interface EncodedRecords {
  readonly firstOffset: bigint
  /** The distance of each record's offset from `firstOffset`. */
  readonly offsetDeltas: Int32Array
  slice(from?: number, to?: number): RecordFields
}

export interface EncodeLimits {
  readonly maxRecords: number
  /** Counts the records as they are stored, uncompressed, and `recordOverheadBytes` for each. */
  readonly maxBytes: number
  /** Whether the first record may exceed `maxBytes`. */
  readonly allowsOversized: boolean
}

export interface Encoding {
  readonly isPacked: boolean
  /** The number of the field for `Record` messages in the response. */
  readonly recordsField: number
}

/** Covers a record's row in a packed index, or the fields of a message besides its content. */
export const recordOverheadBytes = indexRowBytes
/** The size of the records in one message. Small, so that a slow reader makes steady progress. */
export const messageBytes = 128 << 10
const maxOffsetDelta = 2n ** 31n - 1n

export function parseEncoding(
  format: RecordFormat,
  recordsField: number,
  field = 'record_format',
): Result<Encoding> {
  const isPacked = format === 'RECORD_FORMAT_PACKED'
  if (isPacked || format === 'RECORD_FORMAT_UNSPECIFIED') return { isPacked, recordsField }
  return invalidField(field, `${field} must be RECORD_FORMAT_PACKED or unset, got ${format}`)
}

/** Removes as many records from the start of `runs` as the limits allow, and returns them. */
export function takeRuns(runs: RecordRun[], limits: EncodeLimits): RecordRun[] {
  const taken: RecordRun[] = []
  const endOffset = (runs[0]?.offsetAt(0) ?? 0n) + maxOffsetDelta
  let { maxRecords, maxBytes } = limits
  for (let [run] = runs; run !== undefined; [run] = runs) {
    const { length } = run
    const exceeds = (last: number) =>
      last + 1 > maxRecords || sizeOf(run, last + 1) > maxBytes || run.offsetAt(last) > endOffset
    const minimum = limits.allowsOversized && taken.length === 0 ? 1 : 0
    const count = exceeds(length - 1) ? Math.max(minimum, firstIndexWhere(length, exceeds)) : length
    if (count > 0) taken.push(run.slice(0, count))
    if (count < length) {
      runs[0] = run.slice(count)
      break
    }
    runs.shift()
    maxRecords -= count
    maxBytes -= sizeOf(run, count)
  }
  return taken
}

/** Copies the result of `takeRuns`, which must not be empty. */
export async function encodeRuns(
  runs: readonly RecordRun[],
  { isPacked, recordsField }: Encoding,
  slicer: TimeSlicer,
): Promise<EncodedRecords> {
  const firstOffset = (runs[0] as RecordRun).offsetAt(0)
  const offsetDeltas = offsetDeltasOf(runs, firstOffset)
  const { length } = offsetDeltas
  if (isPacked) {
    const packed = packRuns(runs, firstOffset, offsetDeltas)
    const slice = (from = 0, to = length) => ({ packed: packed(from, to) })
    return { firstOffset, offsetDeltas, slice }
  }
  const { bytes, ends } = await runSliced(writeRecordMessages(runs, length, recordsField), slicer)
  const slice = (from = 0, to = length) => ({
    records: bytes.subarray(ends[from - 1] ?? 0, ends[to - 1]),
  })
  return { firstOffset, offsetDeltas, slice }
}

function sizeOf(run: RecordRun, count: number): number {
  return run.cell(count - 1, 'end') - run.cell(0, 'start') + count * recordOverheadBytes
}

function offsetDeltasOf(runs: readonly RecordRun[], firstOffset: bigint): Int32Array {
  const deltas = new Int32Array(runs.reduce((sum, { length }) => sum + length, 0))
  let position = 0
  for (const run of runs) {
    run.copyOffsetDeltas(deltas, position, firstOffset)
    position += run.length
  }
  return deltas
}
