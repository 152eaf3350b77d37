/**
 * Frees space in the journal. A round is needed until its records are flushed in their segments,
 * and the checkpoint file says so.
 *
 * Under load, logs are flushed incrementally, because flushing all at once would stall the journal
 * and every producer. All logs are flushed after one idle second, or when the journal is full. See
 * docs/internals/JOURNAL.md.
 */
import { runSliced, type Slicer } from '@naru/async'
import type { Clock, FileSystem, Timer } from '@naru/base'
import { replaceFile } from '../atomic-file.ts'
import type { Flusher } from '../flusher.ts'
import { join } from '../paths.ts'
import { CheckpointEncoder, checkpointName, type LogCheckpoint } from './checkpoint.ts'
import type { GroupCommit } from './group-commit.ts'
import type { Journal } from './journal.ts'
import type { RoundRun } from './round-run.ts'

/** Journal bytes between two checkpoints. */
export const defaultCheckpointBytes = 16 << 20
/** The number of incremental flush steps between two checkpoints. */
const flushesPerCheckpoint = 64
/** A checkpoint lists every log, so the interval grows with the log count to amortize its cost. */
const checkpointBytesPerLog = 8 << 10
/** After this time without appends the directory is flushed and checkpointed. */
const idleFlushMs = 1_000
/** How long data with `naru.flush=async` may stay in the page cache. */
const asyncFlushMs = 100

export interface CheckpointerOptions {
  readonly path: string
  readonly fileSystem: FileSystem
  readonly clock: Clock
  readonly slicer: Slicer
  readonly checkpointBytes: number
  readonly journal: Journal
  readonly groupCommit: GroupCommit
  readonly flusher: Flusher
  /** Yields the entries of each log, and reads its state only then. */
  readonly logs: () => Iterable<readonly LogCheckpoint[]>
  readonly logCount: () => number
  readonly hasMissingLogs: () => boolean
  readonly isOffline: () => boolean
  /** Takes the directory offline. */
  readonly onError: (error: unknown) => void
}

interface EncodedCheckpoint {
  readonly content: Buffer
  /** The first round that recovery replays. */
  readonly lsn: bigint
}

export class Checkpointer {
  readonly #options: CheckpointerOptions
  #writing: Promise<void> | undefined
  #advancing: Promise<void> | undefined
  /** The journal's `writtenBytes` at which the next checkpoint is due. */
  #dueBytes: number
  /** The journal's `writtenBytes` at the last incremental flush. */
  #flushedAtBytes = 0
  #incrementalFlush: Promise<void> | undefined
  #idleTimer: Timer | undefined
  #asyncFlush: Timer | undefined
  #isReclaiming = false
  #isClosing = false

  constructor(options: CheckpointerOptions) {
    this.#options = options
    this.#dueBytes = options.checkpointBytes
  }

  /** Schedules an idle flush of the data replayed by recovery, in case no append triggers one. */
  start(): void {
    const { journal, flusher } = this.#options
    if (flusher.firstNeededLsn < journal.nextLsn) this.#armIdleTimer()
  }

  /**
   * Writes a checkpoint that includes everything up to this call. Resolves when it is durable or
   * the directory is offline.
   */
  async write(): Promise<void> {
    await this.#writing
    if (this.#options.isOffline()) return
    // A write that is in flight now began after this call, so the callers that waited share it.
    this.#writing ??= this.#write({ isClean: false })
    await this.#writing
  }

  get #intervalBytes(): number {
    const { checkpointBytes, journal, logCount } = this.#options
    const targetBytes = logCount() * checkpointBytesPerLog
    return Math.max(checkpointBytes, Math.min(targetBytes, journal.limits.maxCheckpointBytes))
  }

  /** Writes the final checkpoint during shutdown. */
  async writeFinal({ isClean }: { isClean: boolean }): Promise<void> {
    while (this.#writing !== undefined) await this.#writing
    if (this.#options.isOffline()) return
    this.#writing = this.#write({ isClean })
    await this.#writing
  }

  /** Called for each completed round. Starts a flush or checkpoint if one is due. */
  recordWritten(runs: readonly RoundRun[]): void {
    if (runs.some(({ log }) => log.flushMode === 'async')) this.#armAsyncFlush()
    const { journal, checkpointBytes } = this.#options
    const { writtenBytes } = journal
    const unflushedBytes = writtenBytes - this.#flushedAtBytes
    if (unflushedBytes >= checkpointBytes / flushesPerCheckpoint)
      this.#flushIncrementally(unflushedBytes)
    if (writtenBytes >= this.#dueBytes) {
      this.#dueBytes = writtenBytes + this.#intervalBytes
      void this.write()
    }
    this.#armIdleTimer()
  }

  /** Releases all completed rounds from a full journal, to unblock appends. */
  async reclaimJournalSpace(): Promise<void> {
    if (this.#isReclaiming) return
    this.#isReclaiming = true
    const { groupCommit } = this.#options
    let coveredLsn: bigint
    do {
      await this.#advancing
      coveredLsn = groupCommit.completedLsn
      await this.#advance()
    } while (groupCommit.isBlocked && groupCommit.completedLsn > coveredLsn)
    this.#isReclaiming = false
  }

  /** Stops scheduling background flushes. */
  stop(): void {
    this.#isClosing = true
    this.#idleTimer?.cancel()
    this.#asyncFlush?.cancel()
  }

  /** Resolves when no background flush is in flight. */
  async waitForIdle(): Promise<void> {
    while (this.#advancing !== undefined || this.#incrementalFlush !== undefined) {
      await this.#advancing
      await this.#incrementalFlush
    }
  }

  /** Flushes a number of logs proportional to `journalBytes`. */
  #flushIncrementally(journalBytes: number): void {
    if (this.#incrementalFlush !== undefined || this.#isClosing) return
    const { journal, flusher, onError } = this.#options
    this.#flushedAtBytes = journal.writtenBytes
    this.#incrementalFlush = flusher
      .flushIncrementally(journalBytes)
      .catch(onError)
      .finally(() => {
        this.#incrementalFlush = undefined
      })
  }

  /**
   * Flushes the logs that pin journal files, then releases the files with a checkpoint. Errors go
   * to `onError`.
   */
  #advance(): Promise<void> {
    this.#advancing ??= this.#flushAndWrite().finally(() => {
      this.#advancing = undefined
    })
    return this.#advancing
  }

  async #flushAndWrite(): Promise<void> {
    const { journal, flusher, groupCommit, onError } = this.#options
    this.#dueBytes = journal.writtenBytes + this.#intervalBytes
    try {
      await flusher.flushThrough(groupCommit.completedLsn)
      await this.write()
    } catch (error) {
      onError(error)
    }
  }

  #armIdleTimer(): void {
    if (this.#idleTimer !== undefined || this.#isClosing) return
    const { journal, clock, isOffline } = this.#options
    const lsn = journal.nextLsn
    this.#idleTimer = clock.setTimer(idleFlushMs, () => {
      this.#idleTimer = undefined
      if (isOffline()) return
      // Two more rounds still count as idle: the last with data, and the empty one that follows it.
      if (journal.nextLsn > lsn + 2n) this.#armIdleTimer()
      else void this.#advance()
    })
  }

  #armAsyncFlush(): void {
    if (this.#asyncFlush !== undefined || this.#isClosing) return
    const { clock, flusher, onError } = this.#options
    this.#asyncFlush = clock.setTimer(asyncFlushMs, () => {
      this.#asyncFlush = undefined
      flusher.flushByMode('async').catch(onError)
    })
  }

  async #write({ isClean }: { isClean: boolean }): Promise<void> {
    const { path, fileSystem, slicer, journal, isOffline, onError } = this.#options
    try {
      const encoded = await runSliced(this.#encode({ isClean }), slicer)
      // A log looks flushed even if its flush has failed, so an offline directory writes nothing.
      if (encoded === undefined || isOffline()) return
      await replaceFile(fileSystem, join(path, checkpointName), encoded.content)
      journal.release(encoded.lsn)
    } catch (error) {
      onError(error)
    } finally {
      this.#writing = undefined
    }
  }

  /**
   * Encodes one log in each step, while the logs keep changing. The replay position is chosen
   * first: a later one could skip rounds that a log flushed after its entry was encoded.
   */
  *#encode({ isClean }: { isClean: boolean }): Generator<void, EncodedCheckpoint | undefined> {
    const { journal, flusher, logs, logCount, hasMissingLogs, isOffline } = this.#options
    const lsn = flusher.firstNeededLsn
    const encoder = new CheckpointEncoder(logCount())
    for (const entries of logs()) {
      for (const entry of entries) encoder.add(entry)
      yield
      // The next entry may be unavailable, because a failed deletion unregisters its log's state.
      if (isOffline()) return undefined
    }
    const header = { ...journal.replayRangeFrom(lsn), isClean, hasMissingLogs: hasMissingLogs() }
    return { content: encoder.finish(header), lsn }
  }
}
