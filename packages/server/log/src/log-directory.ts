/**
 * One entry of `log.dirs`, with its logs, journal and checkpoint. The first failed write or fsync
 * takes the whole directory offline, because the kernel may have discarded the dirty pages.
 */

import { assert, FileSystemError } from '@naru/base'
import { Compaction, type CompactionJob, type CompactionOutcome } from './compaction/compaction.ts'
import type { Compactor } from './compaction/compactor.ts'
import { DelayedRemovals } from './delayed-removals.ts'
import type { DerivedState } from './derived-state.ts'
import { makeLogDirectory, reserveName } from './directories/log-creation.ts'
import {
  excessCorruptLogs,
  type QuarantineSuffix,
  quarantinePath,
} from './directories/quarantine.ts'
import { directoryOffline, LogDirectoryError, logDeleted } from './errors.ts'
import type { UnflushedRounds } from './flusher.ts'
import type { FlushMode } from './journal/checkpoint.ts'
import type { Journal } from './journal/journal.ts'
import { Log, type LogConfig } from './log.ts'
import type { LogDirectoryOptions } from './log-directory-options.ts'
import { loadLog } from './log-loader.ts'
import { openDirectory } from './recovery/open-directory.ts'
import type { RecoveredDirectory } from './recovery/recovery.ts'
import type { DiskReserve } from './resources/disk-reserve.ts'
import type { Segment } from './segment.ts'
import { WritePipeline } from './write-pipeline.ts'

/** A directory and its identity file take a block each. */
const emptyLogBytes = 8 << 10

interface LogState {
  readonly topicId: string
  loading?: Promise<void>
  /** Tail of the queue that serializes mutations of the log. */
  mutationQueue: Promise<void>
}

export class LogDirectory implements AsyncDisposable {
  readonly path: string
  /** The state in which recovery found the directory. */
  readonly start: Pick<RecoveredDirectory, 'kind'>
  /**
   * Whether checkpointed logs are missing, through an interrupted deletion or data loss. Stays set
   * until reported.
   */
  hasMissingLogs: boolean
  readonly reserve: DiskReserve | undefined
  readonly #options: LogDirectoryOptions
  readonly #pipeline: WritePipeline
  readonly #compaction: Compaction
  readonly #logs = new Map<string, Log>()
  readonly #states = new Map<Log, LogState>()
  #offline: LogDirectoryError | undefined
  readonly #removals: DelayedRemovals
  #isClosing = false

  private constructor(
    options: LogDirectoryOptions,
    journal: Journal,
    recovered: RecoveredDirectory,
  ) {
    this.path = options.path
    this.start = recovered
    this.hasMissingLogs = recovered.hasMissingLogs
    this.reserve = options.reserve
    this.#options = options
    const onError = (error: unknown) => this.#markOffline(error)
    const checkpoint = () => this.checkpoint()
    const { fileSystem, clock } = options
    this.#removals = new DelayedRemovals({ fileSystem, clock, checkpoint, onError })
    this.#pipeline = new WritePipeline(options, journal, {
      logs: this.#logs,
      hasMissingLogs: () => this.hasMissingLogs,
      isOffline: () => this.#offline !== undefined,
      checkpoint: () => this.checkpoint(),
      onError,
    })
    this.#compaction = new Compaction({
      storage: this.#pipeline.storage,
      flusher: this.#pipeline.flusher,
      removals: this.#removals,
      claimSpace: (bytes) => (this.reserve === undefined ? () => {} : this.reserve.claim(bytes)),
      checkpoint: () => this.checkpoint(),
      runExclusive: (log, task) =>
        this.#runExclusive(log, async () => {
          if (!this.#isClosing) await task()
        }),
      guard: (operation) => this.#guard(operation),
    })
    for (const recoveredLog of recovered.logs) {
      this.#add(
        new Log({
          ...recoveredLog,
          logId: Buffer.from(recoveredLog.identity.logId, 'hex'),
          config: options.configOf(recoveredLog.name),
          storage: this.#pipeline.storage,
          onPending: (log) => this.#onPending(log),
        }),
        recoveredLog.identity.topicId,
        recoveredLog.unflushed,
      )
    }
    for (const path of recovered.deleted) this.#removals.add(0, path)
    this.#pipeline.checkpointer.start()
    this.reserve?.watch(() => this.#reclaimSpace())
  }

  /** Recovers the directory and opens it for appends. */
  static async open(options: LogDirectoryOptions): Promise<LogDirectory> {
    const { journal, recovered } = await openDirectory(options)
    return new LogDirectory(options, journal, recovered)
  }

  /** Logs by directory name, e.g. `orders-3`. */
  get logs(): ReadonlyMap<string, Log> {
    return this.#logs
  }

  /** The error that took the directory offline, or undefined while it is online. */
  get offline(): LogDirectoryError | undefined {
    return this.#offline
  }

  topicIdOf(log: Log): string {
    return (this.#states.get(log) as LogState).topicId
  }

  /** Accounts for an append to `log`. False if the disk is full and it must be rejected. */
  admit(log: Log, bytes: number): boolean {
    return this.reserve?.admit(log, bytes) ?? true
  }

  /** Creates an empty log, durably. Throws LOG_DIRECTORY_FULL rather than use the disk reserve. */
  async createLog(request: {
    name: string
    topicId: string
    firstOffset: bigint
    flushMode: FlushMode
    config: LogConfig
  }): Promise<Log> {
    this.#assertOnline()
    const { name, topicId, firstOffset, flushMode, config } = request
    if (this.#logs.has(name)) {
      throw new LogDirectoryError(
        'LOG_EXISTS',
        this.path,
        `Cannot create ${name}: the log already exists`,
      )
    }
    if (this.reserve?.admit({ name, unwrittenBytes: 0 }, emptyLogBytes) === false) {
      const message = `Cannot create ${name}: log directory ${this.path} is full`
      throw new LogDirectoryError('LOG_DIRECTORY_FULL', this.path, message)
    }
    await reserveName(this.#options, name).catch((error: unknown) => {
      throw this.#handleFailure(error)
    })
    const runId = this.#pipeline.journal.runId.toString('hex')
    const logId = this.#options.random.bytes(16)
    const path = await this.#guard(
      makeLogDirectory(this.#options.fileSystem, this.path, {
        name,
        identity: { topicId, logId: logId.toString('hex'), firstOffset, flushMode, name, runId },
      }),
    )
    const log = new Log({
      name,
      path,
      logId,
      flushMode,
      config,
      logStartOffset: firstOffset,
      cleanOffset: firstOffset,
      compactedOffset: firstOffset,
      end: { endOffset: firstOffset, segmentBaseOffset: firstOffset, position: 0 },
      segments: [],
      isCorrupt: false,
      storage: this.#pipeline.storage,
      onPending: (pending) => this.#onPending(pending),
    })
    this.#add(log, topicId)
    return log
  }

  /**
   * Loads a log for appends and reads. Later calls share the first result, except that
   * LOG_UNREADABLE is retried. Throws LOG_DELETED for a deleted log.
   */
  async load(log: Log, derived: DerivedState): Promise<void> {
    this.#assertOnline()
    const state = this.#states.get(log)
    if (state !== undefined) {
      state.loading ??= this.#runExclusive(log, () => this.#load(log, derived, state))
      await state.loading
    }
    if (!this.#states.has(log)) throw logDeleted(this.path, log.name)
  }

  /**
   * Durably renames the log's directory, then deletes its files after `file.delete.delay.ms`. Any
   * `suffix` other than `delete` quarantines the files instead.
   */
  deleteLog(log: Log, { suffix = 'delete' }: { suffix?: QuarantineSuffix } = {}): Promise<void> {
    return this.#runExclusive(log, async () => {
      log.isPaused = true
      await this.#pipeline.groupCommit.waitForIdle(log)
      const unique = this.#options.random.bytes(16).toString('hex')
      const { fileSystem, openFiles, clock } = this.#options
      const renamedPath = quarantinePath(log.path, { suffix, nowMs: clock.now(), unique })
      await this.#pipeline.flusher.remove(log, async () => {
        await this.#pipeline.storage.detach(log)
        await this.#guard(fileSystem.rename(log.path, renamedPath))
        await openFiles.evictDirectory(log.path)
        await this.#guard(fileSystem.syncDirectory(this.path))
        this.#logs.delete(log.name)
        this.#states.delete(log)
      })
      if (suffix === 'damaged') {
        const excess = await this.#guard(excessCorruptLogs(fileSystem, this.path))
        for (const path of excess) this.#removals.add(0, path)
      }
      if (suffix === 'delete') this.#removals.add(log.config.fileDeleteDelayMs, renamedPath)
    })
  }

  /**
   * Changes the flush mode without weakening the durability of appends acknowledged during the
   * switch.
   */
  setFlushMode(log: Log, mode: FlushMode): Promise<void> {
    return this.#runExclusive(log, async () => {
      if (log.flushMode === mode) return
      log.isPaused = true
      try {
        await this.#pipeline.groupCommit.waitForIdle(log)
        await this.#pipeline.flusher.flush(log)
        log.flushMode = mode
        await this.checkpoint()
      } finally {
        this.#pipeline.groupCommit.resume(log)
      }
    })
  }

  /** Durably advances the log start offset and deletes the segments below it. */
  advanceStartOffset(log: Log, offset: bigint): Promise<void> {
    assert(
      offset <= log.logEndOffset,
      `Log start offset of ${log.name} must be <= ${log.logEndOffset}, got ${offset}`,
    )
    return this.#runExclusive(log, async () => {
      // An earlier mutation may have advanced the start offset or truncated the log below `offset`.
      const isDone = offset <= log.logStartOffset && !log.hasSegmentBelowStart
      if (offset > log.logEndOffset || isDone) return
      log.advanceStartOffset(offset)
      await this.#pipeline.flusher.flush(log)
      // The checkpoint refers to this segment or a later one, even after further appends.
      const { segmentBaseOffset } = this.#pipeline.flusher.recoveryPointOf(log)
      await this.checkpoint()
      for (const segment of log.dropSegmentsBelowStart(segmentBaseOffset)) {
        await this.#scheduleSegmentDeletion(log, segment)
      }
    })
  }

  /**
   * Durably truncates the log to the last batch boundary at or below `endOffset`, and returns the
   * new end offset. During the call, appends are forbidden and reads are empty. If no readable
   * records remain, the log is reset at that offset.
   */
  async truncate(log: Log, endOffset: bigint): Promise<bigint> {
    await this.#runTruncation(log, endOffset, async () => {
      const boundary = await this.#pipeline.truncation.truncate(log, endOffset)
      if (boundary !== undefined) await this.#resetLog(log, boundary)
    })
    return log.logEndOffset
  }

  /**
   * Deletes all records and restarts the log at `startOffset`. Appends are forbidden during the
   * call.
   */
  async truncateFullyAndStartAt(log: Log, startOffset: bigint): Promise<void> {
    const state = this.#states.get(log)
    const loading = state?.loading
    await this.#runTruncation(log, 0n, async () => {
      await loading?.catch(() => {})
      await this.#resetLog(log, startOffset)
      // Discard a failed load: the log is now empty.
      if (!log.isLoaded && state?.loading === loading) delete state?.loading
    })
  }

  /**
   * Compacts closed segments while the log stays available. Callers must not compact one log
   * concurrently.
   */
  compact(log: Log, order: CompactionJob, compactor: Compactor): Promise<CompactionOutcome> {
    return this.#compaction.run(log, order, compactor)
  }

  /** Writes a durable checkpoint that reflects all changes made before the call. */
  async checkpoint(): Promise<void> {
    this.#assertOnline()
    await this.#pipeline.checkpointer.write()
    this.#assertOnline()
  }

  /** Flushes all logs and writes a clean checkpoint, so that the next startup skips replay. */
  async close(): Promise<void> {
    if (this.#isClosing) return
    this.#isClosing = true
    this.#pipeline.checkpointer.stop()
    this.#removals.cancel()
    if (this.#offline === undefined) {
      for (const { mutationQueue } of this.#states.values()) await mutationQueue
      await this.#pipeline.drain({ storeDerived: this.reserve?.isFull !== true })
    }
    this.#pipeline.groupCommit.stop()
    const { openFiles } = this.#options
    await Promise.all([...this.#logs.values()].map(({ path }) => openFiles.evictDirectory(path)))
    await this.#pipeline.journal.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Serializes mutations of a log, which all depend on its files and the checkpoint. Mutations of a
   * deleted log are skipped.
   */
  async #runExclusive(log: Log, mutation: () => Promise<void>): Promise<void> {
    this.#assertOnline()
    const state = this.#states.get(log)
    if (state === undefined) return
    const result = state.mutationQueue.then(async () => {
      this.#assertOnline()
      if (this.#states.has(log)) await mutation()
      // A flush that the mutation depended on may have failed.
      this.#assertOnline()
    })
    state.mutationQueue = result.catch(() => {})
    await result
  }

  /**
   * Runs a truncation with appends forbidden, after dropping pending appends at or above
   * `endOffset`.
   */
  async #runTruncation(log: Log, endOffset: bigint, truncate: () => Promise<void>): Promise<void> {
    log.beginTruncation()
    log.pending.dropFrom(endOffset)
    try {
      await this.#runExclusive(log, truncate)
    } catch (error) {
      throw this.#handleFailure(error)
    } finally {
      // After a failure, memory and disk may disagree, so the log stays unavailable.
      if (this.#offline === undefined) log.endTruncation()
    }
  }

  async #load(log: Log, derived: DerivedState, state: LogState): Promise<void> {
    try {
      await loadLog(log, derived)
    } catch (error) {
      if (error instanceof FileSystemError && error.isResourceExhausted) {
        delete state.loading
        throw this.#pipeline.storage.unreadable(log, error)
      }
      throw this.#handleFailure(error)
    }
  }

  #resetLog(log: Log, offset: bigint): Promise<void> {
    const logId = this.#options.random.bytes(16)
    return this.#pipeline.truncation.resetLog(log, { offset, logId, topicId: this.topicIdOf(log) })
  }

  #add(log: Log, topicId: string, unflushed?: UnflushedRounds): void {
    this.#logs.set(log.name, log)
    this.#states.set(log, { topicId, mutationQueue: Promise.resolve() })
    this.#pipeline.flusher.add(log, unflushed)
  }

  /** Frees the space of deleted records now, also in active segments that hold nothing else. */
  #reclaimSpace(): void {
    if (this.#offline !== undefined || this.#isClosing) return
    this.#removals.expedite()
    for (const log of this.#logs.values()) {
      if (!log.isLoaded || log.isTruncating) continue
      if (log.logStartOffset === log.logEndOffset) log.roll()
      if (!log.hasSegmentBelowStart) continue
      this.advanceStartOffset(log, log.logStartOffset).catch((error: unknown) =>
        this.#markOffline(error),
      )
    }
  }

  #onPending(log: Log): void {
    if (this.#offline === undefined) this.#pipeline.groupCommit.add(log)
  }

  /**
   * Renames the files of a segment at once, and removes them later, since readers may still use
   * them.
   */
  async #scheduleSegmentDeletion(log: Log, segment: Segment): Promise<void> {
    const renamedPaths = await this.#pipeline.storage.markSegmentDeleted(log, segment)
    await this.#options.openFiles.evict(segment.path)
    for (const path of renamedPaths) this.#removals.add(log.config.fileDeleteDelayMs, path)
  }

  async #guard<T>(operation: Promise<T>): Promise<T> {
    try {
      return await operation
    } catch (error) {
      this.#markOffline(error)
      throw this.#offline ?? error
    }
  }

  /** File system errors take the directory offline. Corruption affects only one log. */
  #handleFailure(error: unknown): unknown {
    if (error instanceof FileSystemError) this.#markOffline(error)
    return this.#offline ?? error
  }

  #assertOnline(): void {
    if (this.#offline !== undefined) throw this.#offline
  }

  #markOffline(cause: unknown): void {
    if (this.#offline !== undefined) return
    this.#offline = directoryOffline(this.path, cause)
    this.#pipeline.groupCommit.stop()
    this.#pipeline.storage.stop()
    this.#options.onOffline(this.#offline)
  }
}
