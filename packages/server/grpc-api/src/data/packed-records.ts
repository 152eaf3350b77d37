/** Writes `naru.v1.PackedRecords`, whose index is described in record.proto. */
import { type RecordRun, runColumns, runRowSize } from '@naru/records'

export interface PackedRecords {
  readonly baseOffset: bigint
  readonly index: readonly [Buffer]
  readonly data: readonly [Buffer]
}

export const indexRowBytes = 32
/** The byte positions in a row of the index. */
const cells = {
  offsetDelta: 0,
  keyStart: 4,
  keyEnd: 8,
  valueStart: 12,
  valueEnd: 16,
  headersStart: 20,
  timestampLow: 24,
  timestampHigh: 28,
} as const

/** `ends` has the position in `data` after each record. */
export function packRuns(
  runs: readonly RecordRun[],
  baseOffset: bigint,
  offsetDeltas: Int32Array,
): { packed: PackedRecords; ends: Int32Array } {
  const index = Buffer.allocUnsafe(offsetDeltas.length * indexRowBytes)
  const view = viewOf(index)
  const ends = new Int32Array(offsetDeltas.length)
  let count = 0
  for (const { rows } of runs) {
    const shift = (ends[count - 1] ?? 0) - (rows[runColumns.start] as number)
    for (let row = 0; row < rows.length; row += runRowSize, count++) {
      const at = count * indexRowBytes
      view.setInt32(at + cells.offsetDelta, offsetDeltas[count] as number, true)
      // The five positions are adjacent, and in the same order, in both rows.
      for (let cell = 0; cell < 5; cell++) {
        const position = rows[row + runColumns.keyStart + cell] as number
        view.setInt32(at + cells.keyStart + 4 * cell, shifted(position, shift), true)
      }
      view.setInt32(at + cells.timestampLow, rows[row + runColumns.timestampLow] as number, true)
      view.setInt32(at + cells.timestampHigh, rows[row + runColumns.timestampHigh] as number, true)
      ends[count] = (rows[row + runColumns.end] as number) + shift
    }
  }
  const data = Buffer.concat(runs.map(({ bytes }) => bytes))
  return { packed: { baseOffset, index: [index], data: [data] }, ends }
}

/** The records from index `from` up to `to`, exclusive. */
export function slicePacked(
  { baseOffset, index: [whole], data: [data] }: PackedRecords,
  ends: Int32Array,
  from: number,
  to: number,
): PackedRecords {
  const rows = whole.subarray(from * indexRowBytes, to * indexRowBytes)
  if (from === 0) return { baseOffset, index: [rows], data: [data.subarray(0, ends[to - 1])] }
  const index = Buffer.from(rows)
  const view = viewOf(index)
  const firstDelta = view.getInt32(cells.offsetDelta, true)
  const start = ends[from - 1] as number
  for (let at = 0; at < index.length; at += indexRowBytes) {
    view.setInt32(at, view.getInt32(at, true) - firstDelta, true)
    for (let cell = at + cells.keyStart; cell <= at + cells.headersStart; cell += 4)
      view.setInt32(cell, shifted(view.getInt32(cell, true), -start), true)
  }
  return {
    baseOffset: baseOffset + BigInt(firstDelta),
    index: [index],
    data: [data.subarray(start, ends[to - 1])],
  }
}

function shifted(position: number, shift: number): number {
  return position < 0 ? position : position + shift
}

function viewOf({ buffer, byteOffset, length }: Buffer): DataView {
  return new DataView(buffer, byteOffset, length)
}
