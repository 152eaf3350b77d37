/**
 * Large appends bypass the journal to avoid writing each byte twice. They are written and fsynced
 * in their segments, then journaled without a payload. Small appends use the journal, because a
 * journal write is faster than an fsync.
 */

import type { Log } from '../log.ts'
import type { LogStorage } from '../log-storage.ts'
import type { LogRun } from '../pending-runs.ts'
import type { DiskTurns } from '../resources/background-queue.ts'
import type { Segment } from '../segment.ts'
import type { RoundRun } from './round-run.ts'

/**
 * Below this size, the journal is at least as fast for a single log. In a model of both paths, four
 * logs writing 512 KB at a time reached 240 MB/s through the journal and 440 MB/s in place, at half
 * the p99 latency.
 */
export const defaultMinInPlaceBytes = 512 << 10
const maxInPlaceBytes = 8 << 20

export interface InPlaceWritesOptions {
  /** The pending bytes that a log needs for an in-place write. */
  readonly minBytes: number
  readonly storage: LogStorage
  readonly background: Pick<DiskTurns, 'flushBytes'> | undefined
  /** Makes a segment durable. */
  readonly syncSegment: (segment: Segment, options: { isBackground: boolean }) => Promise<void>
  /** Flushes and checkpoints the log, so that recovery skips its existing journal entries. */
  readonly checkpointLog: (log: Log) => Promise<void>
  /** Called when {@link InPlaceWrites.takeWritten} has runs for the log. */
  readonly onWritten: (log: Log) => void
  readonly onError: (error: unknown) => void
}

interface InPlaceWrite {
  readonly runs: readonly LogRun[]
  isDurable: boolean
}

export class InPlaceWrites {
  readonly #options: InPlaceWritesOptions
  /**
   * Not a `Map`, whose discarded backing tables retain batches until a major GC: see
   * `TransientSet`.
   */
  readonly #writes = new WeakMap<Log, InPlaceWrite>()
  /** Each log's truncation count at its last `checkpointLog`. */
  readonly #checkpointedTruncations = new WeakMap<Log, number>()

  constructor(options: InPlaceWritesOptions) {
    this.#options = options
  }

  /**
   * Whether the log has an in-place write that is not journaled yet. Later appends must wait for
   * it.
   */
  hasWriteInFlight(log: Log): boolean {
    return this.#writes.has(log)
  }

  /** Starts an in-place write if enough bytes are pending. Returns whether a write started. */
  begin(log: Log): boolean {
    const { minBytes, background, onWritten, onError } = this.#options
    if (log.flushMode !== 'ack' || log.pending.sizeBytes < minBytes) return false
    const isBackground = background !== undefined && log.confirmedOffset < log.pending.catchUpOffset
    const maxBytes = isBackground ? background.flushBytes : maxInPlaceBytes
    const write: InPlaceWrite = { runs: log.pending.take(maxBytes), isDurable: false }
    this.#writes.set(log, write)
    this.#write(log, write.runs, isBackground).then(() => {
      write.isDurable = true
      onWritten(log)
    }, onError)
    return true
  }

  /** Removes and returns the durable runs that the next round must journal. */
  takeWritten(log: Log): RoundRun[] {
    const write = this.#writes.get(log)
    if (write?.isDurable !== true) return []
    this.#writes.delete(log)
    return write.runs.map((run) => ({ log, run: { ...run, kind: 'in-place', buffers: [] } }))
  }

  async #write(log: Log, runs: readonly LogRun[], isBackground: boolean): Promise<void> {
    const { storage, syncSegment, checkpointLog } = this.#options
    // After a truncation, a checkpoint must first retire the log's old journal entries. Recovery
    // would otherwise replay them over this data, of which the journal has no copy.
    if (log.truncationCount !== (this.#checkpointedTruncations.get(log) ?? 0)) {
      this.#checkpointedTruncations.set(log, log.truncationCount)
      await checkpointLog(log)
    }
    for (const { segment, buffers, position } of runs) {
      const lease = await storage.openSegment(segment, { create: true })
      try {
        await lease.file.write(buffers, position)
      } finally {
        lease.release()
      }
    }
    for (const segment of new Set(runs.map((run) => run.segment)))
      await syncSegment(segment, { isBackground })
  }
}
