/**
 * The consumer of an instance delivers *runs* of records that are still encoded. A task decodes a
 * record only when it is next. Decoded together, the records of a fetch would outlive V8's young
 * generation while they wait, and each would be copied twice and then collected by a full GC.
 */
import { ByteReader } from '@naru/base'
import { runOf } from '@naru/client/internal'
import { type RecordRun, readHeaders, runColumns, runRowSize } from '@naru/records'
import type { InputRecord } from './ports.ts'

/** Records that can be iterated once. */
export type Records<R> = Iterable<R> & { readonly length: number }

/** The runs of a fetch. Records that are already decoded, as in the test driver, form one. */
export function runsOf(fetched: readonly InputRecord[]): Records<InputRecord>[] {
  if (fetched[0] === undefined || runOf(fetched[0]) === undefined) return [fetched]
  return fetched.map((wrapper) => {
    const run = runOf(wrapper) as RecordRun
    return { length: run.length, [Symbol.iterator]: () => recordsOf(run) }
  })
}

export function* decoded(fetched: readonly InputRecord[]): Generator<InputRecord> {
  for (const run of runsOf(fetched)) yield* run
}

function* recordsOf({ content, baseOffset, rows }: RecordRun): Generator<InputRecord> {
  for (let row = 0; row < rows.length; row += runRowSize) {
    const high = rows[row + runColumns.timestampHigh] as number
    const headersStart = rows[row + runColumns.headersStart] as number
    yield {
      offset: baseOffset + BigInt(rows[row + runColumns.offsetDelta] as number),
      key: fieldOf(content, rows, row + runColumns.keyStart),
      value: fieldOf(content, rows, row + runColumns.valueStart),
      timestamp: high * 2 ** 32 + ((rows[row + runColumns.timestampLow] as number) >>> 0),
      headers: headersStart < 0 ? [] : readHeaders(new ByteReader(content, headersStart)),
    }
  }
}

/** @param cell The start of the field, which its end follows. */
function fieldOf(content: Buffer, rows: Int32Array, cell: number): Buffer | null {
  const start = rows[cell] as number
  return start < 0 ? null : content.subarray(start, rows[cell + 1])
}
