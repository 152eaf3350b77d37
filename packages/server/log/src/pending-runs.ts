/**
 * Queues a log's appends until the next round (see journal/group-commit.ts). Consecutive batches
 * are joined into runs, each written as a unit.
 */
import { assert } from '@naru/base'
import { type BatchHeader, baseOffsetAt, batchSizeAt } from '@naru/records'
import type { LogEnd } from './journal/checkpoint.ts'
import type { PlannedEntry } from './journal/journal-round.ts'
import type { Segment } from './segment.ts'

/** Bounds a run, because a round never splits one. */
const maxRunBytes = 4 << 20
/**
 * The limit for a follower that is catching up, so that a run fits the smallest background flush.
 */
const maxCatchUpRunBytes = 256 << 10

/** A unit of group commit: contiguous batches in one segment, or a truncation. */
export interface LogRun extends PlannedEntry {
  readonly segment: Segment
}

interface MutableRun extends LogRun {
  nextOffset: bigint
  lengthBytes: number
  buffers: Buffer[]
}

/** The write queue of one log: appends and truncations not yet assigned to a round. */
export class PendingRuns {
  /** No producer waits for the records below this offset, so their writes are background work. */
  catchUpOffset = 0n
  readonly #runs: MutableRun[] = []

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
      'Batch base offset or size does not match its header',
    )
    const last = this.#runs.at(-1)
    const extendsLastRun = last?.segment === segment && last.leaderEpoch === header.leaderEpoch
    const maxBytes = header.baseOffset < this.catchUpOffset ? maxCatchUpRunBytes : maxRunBytes
    if (last !== undefined && extendsLastRun && last.lengthBytes + batch.length <= maxBytes) {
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

  /** Dequeues runs up to `maxBytes`. The first run is returned even if it is larger. */
  take(maxBytes: number): LogRun[] {
    const runs: MutableRun[] = []
    let bytes = 0
    while (this.#runs.length > 0) {
      const run = this.#runs[0] as MutableRun
      if (runs.length > 0 && bytes + run.lengthBytes > maxBytes) break
      runs.push(run)
      this.#runs.shift()
      bytes += run.lengthBytes
    }
    return runs
  }

  /** Drops the pending batches that extend beyond `endOffset`. */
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
