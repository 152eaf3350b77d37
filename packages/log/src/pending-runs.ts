import { assert } from '@naru/base'
import { type BatchHeader, baseOffsetAt, batchSizeAt } from '@naru/records'
import type { LogEnd } from './journal/checkpoint.ts'
import type { PlannedEntry } from './journal/journal-round.ts'
import type { Segment } from './segment.ts'

/** Bounds a run, because a round never splits one. */
const maxRunBytes = 4 << 20

/** Contiguous batches in one segment that wait for the next round, or a truncation. */
export interface LogRun extends PlannedEntry {
  readonly segment: Segment
}

interface GrowingRun extends LogRun {
  nextOffset: bigint
  lengthBytes: number
  buffers: Buffer[]
}

/** The write queue of one log: appends and truncations that no round has taken yet. */
export class PendingRuns {
  readonly #runs: GrowingRun[] = []

  get isEmpty(): boolean {
    return this.#runs.length === 0
  }

  get sizeBytes(): number {
    let bytes = 0
    for (const { lengthBytes } of this.#runs) bytes += lengthBytes
    return bytes
  }

  /** Queues a batch for the current end of `segment`. */
  addBatch(logId: Buffer, segment: Segment, batch: Buffer, header: BatchHeader): void {
    assert(
      baseOffsetAt(batch, 0) === header.baseOffset && batchSizeAt(batch, 0) === batch.length,
      'Batch and header differ',
    )
    const last = this.#runs.at(-1)
    const isContinued = last?.segment === segment && last.leaderEpoch === header.leaderEpoch
    if (last !== undefined && isContinued && last.lengthBytes + batch.length <= maxRunBytes) {
      last.buffers.push(batch)
      last.lengthBytes += batch.length
      last.nextOffset = header.lastOffset + 1n
      return
    }
    this.#runs.push({
      kind: 'append',
      logId,
      segment,
      baseOffset: header.baseOffset,
      nextOffset: header.lastOffset + 1n,
      segmentBaseOffset: segment.baseOffset,
      position: segment.sizeBytes,
      lengthBytes: batch.length,
      leaderEpoch: header.leaderEpoch,
      buffers: [batch],
    })
  }

  addTruncation(logId: Buffer, segment: Segment, end: LogEnd): void {
    const { endOffset, segmentBaseOffset, position } = end
    this.#runs.push({
      kind: 'truncate',
      logId,
      segment,
      baseOffset: endOffset,
      nextOffset: endOffset,
      segmentBaseOffset,
      position,
      lengthBytes: 0,
      leaderEpoch: -1,
      buffers: [],
    })
  }

  /** Takes what waits for a round, at least one run and then up to `maxBytes`. */
  take(maxBytes: number): LogRun[] {
    const taken: GrowingRun[] = []
    let bytes = 0
    while (this.#runs.length > 0) {
      const run = this.#runs[0] as GrowingRun
      if (taken.length > 0 && bytes + run.lengthBytes > maxBytes) break
      taken.push(run)
      this.#runs.shift()
      bytes += run.lengthBytes
    }
    return taken
  }

  /** Drops waiting batches from `endOffset` on. */
  dropFrom(endOffset: bigint): void {
    for (let run = this.#runs.at(-1); run?.kind === 'append'; run = this.#runs.at(-1)) {
      while (run.nextOffset > endOffset && run.buffers.length > 0) {
        const batch = run.buffers.pop() as Buffer
        run.nextOffset = baseOffsetAt(batch, 0)
        run.lengthBytes -= batch.length
      }
      if (run.buffers.length > 0) return
      this.#runs.pop()
    }
  }
}
