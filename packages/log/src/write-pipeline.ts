import { defaultDirtyBytesMax, Flusher } from './flusher.ts'
import type { LogCheckpoint } from './journal/checkpoint.ts'
import { Checkpoints, defaultCheckpointBytes } from './journal/checkpoints.ts'
import { GroupCommit } from './journal/group-commit.ts'
import { defaultInPlaceBytesMin } from './journal/in-place-writes.ts'
import type { Journal } from './journal/journal.ts'
import type { Log } from './log.ts'
import type { LogDirectoryOptions } from './log-directory-options.ts'
import { LogStorage } from './log-storage.ts'
import { Truncation } from './truncation.ts'

/** What the pipeline needs from its log directory. */
export interface PipelineOwner {
  readonly logs: ReadonlyMap<string, Log>
  readonly lacksLogs: () => boolean
  readonly isOffline: () => boolean
  /** Makes a checkpoint durable. Rejects when the directory is offline. */
  readonly checkpoint: () => Promise<void>
  readonly onError: (error: unknown) => void
}

/** The write path that the logs of a directory share: group commit, flushes and checkpoints. */
export class WritePipeline {
  readonly journal: Journal
  readonly storage: LogStorage
  readonly rounds: GroupCommit
  readonly flusher: Flusher
  readonly checkpoints: Checkpoints
  readonly truncation: Truncation
  readonly #logs: ReadonlyMap<string, Log>

  constructor(options: LogDirectoryOptions, journal: Journal, owner: PipelineOwner) {
    const { fileSystem, openFiles, logger, clock } = options
    const { lacksLogs, isOffline, checkpoint, onError } = owner
    this.#logs = owner.logs
    this.journal = journal
    this.storage = new LogStorage({ clock, fileSystem, openFiles, logger, onError })
    this.rounds = new GroupCommit({
      clock,
      journal,
      storage: this.storage,
      inPlace: {
        bytesMin: options.inPlaceBytesMin ?? defaultInPlaceBytesMin,
        syncSegment: (segment) => this.flusher.syncSegment(segment),
        cover: async (log) => {
          await this.flusher.flush(log)
          await checkpoint()
        },
      },
      onWritten: (runs, lsn) => {
        this.flusher.noteWritten(runs, lsn)
        this.checkpoints.noteWritten(runs)
      },
      onFull: () => void this.checkpoints.makeRoom(),
      onError,
    })
    this.flusher = new Flusher({
      storage: this.storage,
      completedLsn: () => this.rounds.completedLsn,
      dirtyBytesMax: options.dirtyBytesMax ?? defaultDirtyBytesMax,
      turnBytesMax: () => journal.limits.turnBytesMax,
      onError,
    })
    this.checkpoints = new Checkpoints({
      ...options,
      checkpointBytes: options.journal.checkpointBytes ?? defaultCheckpointBytes,
      journal,
      rounds: this.rounds,
      flusher: this.flusher,
      logs: () => this.#logsOfCheckpoint(),
      logCount: () => this.#logs.size,
      lacksLogs,
      isOffline,
      onError,
    })
    this.truncation = new Truncation({
      storage: this.storage,
      rounds: this.rounds,
      flusher: this.flusher,
      checkpoint,
    })
  }

  /** Writes and flushes everything, then writes the final checkpoint. Derived state only speeds up loading. */
  async drain({ storeDerived }: { storeDerived: boolean }): Promise<void> {
    for (const log of this.#logs.values()) await this.rounds.settled(log)
    await this.checkpoints.settled()
    // Nothing may be acknowledged after this: the next start trusts the clean checkpoint.
    this.rounds.stop()
    await this.flusher.flushAll()
    let isClean = !this.rounds.isInFlight
    for (const log of this.#logs.values()) {
      const derived = storeDerived ? log.derived : undefined
      const isWhole = log.confirmedOffset === log.logEndOffset && !log.isTruncating
      isClean &&= isWhole
      if (derived !== undefined && isWhole && log.derivedOffset !== log.logEndOffset) {
        this.storage.persistDerived(log, log.activeSegment, derived.capture())
      }
      await this.storage.settled(log)
    }
    await this.checkpoints.writeLast({ isClean })
  }

  #logsOfCheckpoint(): LogCheckpoint[] {
    const { successors } = this.truncation
    const logs = [...this.#logs.values()].map((log) => {
      const { endOffset, segmentBaseOffset, position, coveredLsn } = this.flusher.flushedOf(log)
      return {
        logId: log.logId,
        endOffset,
        segmentBaseOffset,
        position,
        coveredLsn,
        logStartOffset: log.logStartOffset,
        cleanOffset: log.cleanOffset,
        compactedOffset: log.compactedOffset,
        flushMode: log.flushMode,
        isDamaged: log.isDamaged,
        isBeginningAnew: successors.has(log),
      }
    })
    return [...logs, ...successors.values()]
  }
}
