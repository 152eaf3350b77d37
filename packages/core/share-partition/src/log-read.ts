import { firstIndexWhere, min } from '@naru/base'
import type { OffsetRange } from './snapshot.ts'

/** Consecutive deliverable records of one batch. */
export interface RecordRun extends OffsetRange {
  /**
   * The hash of the key of a run of one record, or null for records without a key. Undefined if
   * the batch was not decoded. A collision only orders two keys that needed no order.
   */
  readonly keyHash?: number | null | undefined
  /** The wall-clock time before which the records must not be delivered. NaN if malformed. */
  readonly deliverAtMs?: number | undefined
}

/**
 * What the log holds from `fromOffset` up to `endOffset`, exclusive. An offset in no run can never
 * be delivered: it is a transaction marker, or its record was aborted or removed by compaction.
 */
export interface LogRead {
  readonly fromOffset: bigint
  readonly endOffset: bigint
  /** Sorted and disjoint. The first may start before `fromOffset`. */
  readonly runs: readonly RecordRun[]
}

/** The longest prefix of `bounds` that is within one run, or else within one gap between runs. */
export function prefixOf(read: LogRead, { firstOffset, lastOffset }: OffsetRange) {
  const next = runFrom(read, firstOffset)
  const run = next !== undefined && next.firstOffset <= firstOffset ? next : undefined
  const limit = run?.lastOffset ?? (next?.firstOffset ?? read.endOffset) - 1n
  return { firstOffset, lastOffset: min(lastOffset, limit), run }
}

/** The first run that does not end before `offset`. */
export function runFrom({ runs }: LogRead, offset: bigint): RecordRun | undefined {
  const reaches = (index: number) => (runs[index] as RecordRun).lastOffset >= offset
  return runs[firstIndexWhere(runs.length, reaches)]
}
