import type { Slicer } from '@naru/async'
import { TimeSlicer } from '@naru/base'
import { defaultMaxDirtyBytes, Flusher } from './flusher.ts'
import type { LogCheckpoint } from './journal/checkpoint.ts'
import { Checkpointer, defaultCheckpointBytes } from './journal/checkpointer.ts'
import { GroupCommit } from './journal/group-commit.ts'
import { defaultMinInPlaceBytes } from './journal/in-place-writes.ts'
import type { Journal } from './journal/journal.ts'
import type { Log } from './log.ts'
import type { LogDirectoryOptions } from './log-directory-options.ts'
import { LogStorage } from './log-storage.ts'
import { defaultSnapshotLimits, Snapshotter } from './snapshotter.ts'
import { Truncation } from './truncation.ts'

/** The dependencies that the log directory provides. */
export interface WritePipelineDependencies {
  readonly logs: ReadonlyMap<string, Log>
  readonly hasMissingLogs: () => boolean
  readonly isOffline: () => boolean
  /** Makes a checkpoint durable. Rejects when the directory is offline. */
  readonly checkpoint: () => Promise<void>
  readonly onError: (error: unknown) => void
}

/**
 * The write path that the logs of a directory share. `groupCommit` makes appends durable in the
 * `journal`, `flusher` later syncs their segments, and `checkpointer` records that progress, which
 * frees journal space. See docs/internals/JOURNAL.md.
 */
export class WritePipeline {
  /** Paces the work that visits every log. */
  readonly slicer: Slicer
  readonly journal: Journal
  readonly storage: LogStorage
  readonly groupCommit: GroupCommit
  readonly flusher: Flusher
  readonly checkpointer: Checkpointer
  readonly snapshotter: Snapshotter
  readonly truncation: Truncation
  readonly #logs: ReadonlyMap<string, Log>

  constructor(options: LogDirectoryOptions, journal: Journal, deps: WritePipelineDependencies) {
    const { fileSystem, openFiles, logger, clock, slicer = new TimeSlicer(clock) } = options
    const { hasMissingLogs, isOffline, checkpoint, onError } = deps
    const timed = (kind: 'journal' | 'segment') => (sync: Promise<unknown>) => {
      const { onSync } = options
      if (onSync === undefined) return
      const startMs = clock.monotonic()
      // The caller handles a failure.
      sync.then(
        () => onSync(kind, clock.monotonic() - startMs),
        () => {},
      )
    }
    this.#logs = deps.logs
    this.slicer = slicer
    this.journal = journal
    this.storage = new LogStorage({ clock, fileSystem, openFiles, logger, onError })
    this.snapshotter = new Snapshotter({
      logs: deps.logs,
      storage: this.storage,
      clock,
      slicer,
      limits: options.snapshotLimits ?? defaultSnapshotLimits,
      isDiskFull: () => options.reserve?.isFull === true,
      onError,
    })
    this.groupCommit = new GroupCommit({
      clock,
      journal,
      storage: this.storage,
      inPlace: {
        minBytes: options.minInPlaceBytes ?? defaultMinInPlaceBytes,
        background: options.disk?.background,
        syncSegment: (segment, priority) => this.flusher.syncSegment(segment, priority),
        checkpointLog: async (log) => {
          await this.flusher.flush(log)
          await checkpoint()
        },
      },
      onWritten: (runs, lsn) => {
        this.flusher.recordWritten(runs, lsn)
        this.checkpointer.recordWritten(runs)
        for (const { run } of runs) this.snapshotter.record(run.lengthBytes)
      },
      onJournalWrite: timed('journal'),
      onFull: () => void this.checkpointer.reclaimJournalSpace(),
      onError,
    })
    this.flusher = new Flusher({
      storage: this.storage,
      completedLsn: () => this.groupCommit.completedLsn,
      isClockWrong: () =>
        options.clusterTime !== undefined && options.clusterTime.recordTimeMs() === undefined,
      maxDirtyBytes: options.maxDirtyBytes ?? defaultMaxDirtyBytes,
      onSync: timed('segment'),
      maxCycleBytes: () => journal.limits.maxCycleBytes,
      onError,
    })
    this.checkpointer = new Checkpointer({
      ...options,
      slicer,
      checkpointBytes: options.journal.checkpointBytes ?? defaultCheckpointBytes,
      journal,
      groupCommit: this.groupCommit,
      flusher: this.flusher,
      logs: () => this.#logCheckpoints(),
      logCount: () => this.#logs.size,
      hasMissingLogs,
      isOffline,
      onError,
    })
    this.truncation = new Truncation({
      storage: this.storage,
      groupCommit: this.groupCommit,
      flusher: this.flusher,
      checkpoint,
    })
  }

  /** Writes and flushes everything, then writes the final checkpoint. */
  async drain(): Promise<void> {
    for (const log of this.#logs.values()) await this.groupCommit.waitForIdle(log)
    await this.checkpointer.waitForIdle()
    // Nothing may be acknowledged after this point: recovery trusts the clean checkpoint.
    await this.groupCommit.stopAfterWitness()
    await this.flusher.flushAll()
    await this.snapshotter.writeFinal(this.#logs.values().filter(isFullyWritten))
    for (const log of this.#logs.values()) await this.storage.waitForIdle(log)
    // This is checked last, because a snapshot may include an append that was never written. Only
    // crash recovery removes such a snapshot, so the shutdown must not count as clean then.
    const isClean = !this.groupCommit.isInFlight && this.#logs.values().every(isFullyWritten)
    await this.checkpointer.writeFinal({ isClean })
  }

  /** A log that is being reset has two entries, which must describe the same moment. */
  *#logCheckpoints(): Generator<LogCheckpoint[]> {
    for (const log of this.#logs.values()) {
      const { endOffset, segmentBaseOffset, position, coveredLsn } =
        this.flusher.recoveryPointOf(log)
      const { logStartOffset, cleanOffset, compactedOffset } = this.truncation.boundsOf(log)
      const afterReset = this.truncation.pendingResets.get(log)
      const current = {
        logId: log.logId,
        endOffset,
        segmentBaseOffset,
        position,
        coveredLsn,
        logStartOffset,
        cleanOffset,
        compactedOffset,
        flushMode: log.flushMode,
        isCorrupt: log.isCorrupt,
        isResetting: afterReset !== undefined,
      }
      yield afterReset === undefined ? [current] : [current, afterReset]
    }
  }
}

function isFullyWritten(log: Log): boolean {
  return log.confirmedOffset === log.logEndOffset && !log.isTruncating
}
