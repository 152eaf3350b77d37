/** Writes `naru.v1.PackedRecords`, whose index is described in record.proto. */
import { type RecordRun, runColumns, runRowSize } from '@naru/records'

export interface PackedRecords {
  readonly baseOffset: bigint
  readonly index: readonly [Buffer]
  readonly data: readonly [Buffer]
}

/** A row has the offset delta, five positions, and the halves of the timestamp. */
const rowSize = 8
export const indexRowBytes = 4 * rowSize
const isLittleEndian = Buffer.from(Uint16Array.of(1).buffer)[0] === 1

/** Copies the records. Returns a function for those from index `from` up to `to`, exclusive. */
export function packRuns(
  runs: readonly RecordRun[],
  baseOffset: bigint,
  offsetDeltas: Int32Array,
): (from: number, to: number) => PackedRecords {
  const index = new Int32Array(offsetDeltas.length * rowSize)
  const starts = new Int32Array(offsetDeltas.length + 1)
  let count = 0
  for (const run of runs) {
    writeRows(run.rows, count, index, starts, offsetDeltas)
    count += run.length
  }
  const data = Buffer.concat(runs.map(({ bytes }) => bytes))
  return (from, to) => {
    const rows = index.subarray(from * rowSize, to * rowSize)
    const firstDelta = offsetDeltas[from] as number
    const start = starts[from] as number
    return {
      baseOffset: baseOffset + BigInt(firstDelta),
      index: [bytesOf(from === 0 ? rows : rebased(rows, firstDelta, start))],
      data: [data.subarray(start, starts[to])],
    }
  }
}

/** Appends the rows of a run to `index`, which has `first` rows, and their ends to `starts`. */
function writeRows(
  rows: Int32Array,
  first: number,
  index: Int32Array,
  starts: Int32Array,
  offsetDeltas: Int32Array,
): void {
  const { start, end, keyStart, keyEnd, valueStart, valueEnd, headersStart } = runColumns
  const { timestampLow, timestampHigh } = runColumns
  const shift = (starts[first] as number) - (rows[start] as number)
  for (let row = 0, record = first; row < rows.length; row += runRowSize, record++) {
    const at = record * rowSize
    index[at] = offsetDeltas[record] as number
    index[at + 1] = shifted(rows[row + keyStart] as number, shift)
    index[at + 2] = shifted(rows[row + keyEnd] as number, shift)
    index[at + 3] = shifted(rows[row + valueStart] as number, shift)
    index[at + 4] = shifted(rows[row + valueEnd] as number, shift)
    index[at + 5] = shifted(rows[row + headersStart] as number, shift)
    index[at + 6] = rows[row + timestampLow] as number
    index[at + 7] = rows[row + timestampHigh] as number
    starts[record + 1] = (rows[row + end] as number) + shift
  }
}

/** A copy in which the first record has the offset delta 0, and starts the data. */
function rebased(rows: Int32Array, firstDelta: number, start: number): Int32Array {
  const copy = rows.slice()
  for (let at = 0; at < copy.length; at += rowSize) {
    copy[at] = (copy[at] as number) - firstDelta
    for (let cell = at + 1; cell <= at + 5; cell++)
      copy[cell] = shifted(copy[cell] as number, -start)
  }
  return copy
}

function shifted(position: number, shift: number): number {
  return position < 0 ? position : position + shift
}

function bytesOf({ buffer, byteOffset, byteLength }: Int32Array): Buffer {
  const bytes = Buffer.from(buffer, byteOffset, byteLength)
  return isLittleEndian ? bytes : Buffer.from(bytes).swap32()
}
