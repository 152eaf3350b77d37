/**
 * Large appends. Through the journal, each byte would be written to the disk twice. So they go to their segments and are flushed there, and
 * only then the journal says that they are there. A flush takes longer than a write to the journal, so small appends go the other way.
 */

import type { Log } from '../log.ts'
import type { LogStorage } from '../log-storage.ts'
import type { LogRun } from '../pending-runs.ts'
import type { Segment } from '../segment.ts'
import type { RoundRun } from './group-commit.ts'

/**
 * Below it, the journal is at least as fast for a log alone. In a model of both ways, four logs that wrote 512 KB at a time came to 240 MB/s
 * through the journal and 440 in place, with half of the p99.
 */
export const defaultInPlaceBytesMin = 512 << 10
const inPlaceBytesMax = 8 << 20

export interface InPlaceWritesOptions {
  /** So much of a log has to wait. */
  readonly bytesMin: number
  readonly storage: LogStorage
  /** Makes a segment durable. */
  readonly syncSegment: (segment: Segment) => Promise<void>
  /** Makes a start read nothing from the journal that the log has written up to now. */
  readonly cover: (log: Log) => Promise<void>
  /** {@link InPlaceWrites.takeWritten} has something. */
  readonly onWritten: (log: Log) => void
  readonly onError: (error: unknown) => void
}

interface InPlaceWrite {
  readonly runs: readonly LogRun[]
  isDurable: boolean
}

export class InPlaceWrites {
  readonly #options: InPlaceWritesOptions
  /** Not a `Map`, whose replaced tables would keep the batches until a full collection: see `TransientSet`. */
  readonly #writes = new WeakMap<Log, InPlaceWrite>()
  /** How often a log had been cut when it was covered last. */
  readonly #coveredCuts = new WeakMap<Log, number>()

  constructor(options: InPlaceWritesOptions) {
    this.#options = options
  }

  /** Something of the log is being written, or is not in the journal yet. Later appends have to wait. */
  isBusyWith(log: Log): boolean {
    return this.#writes.has(log)
  }

  /** Takes what waits, if it is enough. */
  begin(log: Log): boolean {
    const { bytesMin, onWritten, onError } = this.#options
    if (log.flushMode !== 'ack' || log.pending.sizeBytes < bytesMin) return false
    const write: InPlaceWrite = { runs: log.pending.take(inPlaceBytesMax), isDurable: false }
    this.#writes.set(log, write)
    this.#write(log, write.runs).then(() => {
      write.isDurable = true
      onWritten(log)
    }, onError)
    return true
  }

  /** What the next round has to note in the journal. */
  takeWritten(log: Log): RoundRun[] {
    const write = this.#writes.get(log)
    if (write?.isDurable !== true) return []
    this.#writes.delete(log)
    return write.runs.map((run) => ({ log, run: { ...run, kind: 'in-place', buffers: [] } }))
  }

  async #write(log: Log, runs: readonly LogRun[]): Promise<void> {
    const { storage, syncSegment, cover } = this.#options
    // Else a start would first write over it what the journal has from before the cut.
    if (log.cuts !== (this.#coveredCuts.get(log) ?? 0)) {
      this.#coveredCuts.set(log, log.cuts)
      await cover(log)
    }
    for (const { segment, buffers, position } of runs) {
      const lease = await storage.openSegment(segment, { create: true })
      try {
        await lease.file.write(buffers, position)
      } finally {
        lease.release()
      }
    }
    for (const segment of new Set(runs.map((run) => run.segment))) await syncSegment(segment)
  }
}
