/**
 * One entry of `log.dirs`. Its logs share a journal and a checkpoint (docs/internals/JOURNAL.md).
 * The first failed write or fsync takes the whole directory offline, because the kernel may have
 * discarded the dirty pages.
 */

import { KeyedQueue, pLimit } from '@naru/async'
import { assert, crashOnAssertion, FileSystemError } from '@naru/base'
import {
  Compaction,
  type CompactionJob,
  type CompactionOutcome,
  type Replacement,
} from './compaction/compaction.ts'
import type { Compactor } from './compaction/compactor.ts'
import type { DamagedRange } from './damage/log-damage.ts'
import { type Patch, patchRange } from './damage/segment-repair.ts'
import { DelayedRemovals } from './delayed-removals.ts'
import type { DerivedState } from './derived-state.ts'
import {
  createEmptyLog,
  createFutureDirectory,
  type NewLog,
  reserveDirectory,
  type SealedLog,
} from './directories/log-creation.ts'
import type { QuarantineSuffix } from './directories/quarantine.ts'
import { DirectoryHealth } from './directory-health.ts'
import { LogDirectoryError, logDeleted } from './errors.ts'
import type { UnflushedRounds } from './flusher.ts'
import { directoryFull, FutureLog, guardCopy } from './future-log.ts'
import type { FlushMode } from './journal/checkpoint.ts'
import type { Journal } from './journal/journal.ts'
import { Log } from './log.ts'
import { LogDeletion } from './log-deletion.ts'
import type { LogDirectoryOptions } from './log-directory-options.ts'
import { loadLog } from './log-loader.ts'
import type { LogOptions } from './log-options.ts'
import { openDirectory } from './recovery/open-directory.ts'
import type { RecoveredDirectory } from './recovery/recovery.ts'
import { DiskQueue, diskQueueDepth } from './resources/disk-queue.ts'
import type { DiskReserve } from './resources/disk-reserve.ts'
import type { Segment } from './segment.ts'
import { replayBytesOf } from './snapshotter.ts'
import { reportTruncation } from './truncation-report.ts'
import { WritePipeline } from './write-pipeline.ts'

/**
 * The disk queue is FIFO. Without a limit, each write would wait behind the loads of all the logs
 * that a fleet of consumers has just asked for.
 */
const maxConcurrentLoads = 4 * diskQueueDepth

interface LogState {
  readonly topicId: string
  loading?: Promise<void>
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
  readonly disk: DiskQueue
  /** The future logs that an earlier process left. Each must be promoted or deleted. */
  readonly recoveredFutures: readonly FutureLog[]
  readonly #options: LogDirectoryOptions
  readonly #pipeline: WritePipeline
  readonly #compaction: Compaction
  readonly #logs = new Map<string, Log>()
  readonly #states = new Map<Log, LogState>()
  readonly #mutations = new KeyedQueue<Log>()
  readonly #nameChanges = new KeyedQueue<string>()
  readonly #limitLoads = pLimit(maxConcurrentLoads)
  readonly #health: DirectoryHealth
  readonly #deletion: LogDeletion
  readonly #removals: DelayedRemovals
  readonly #onPending = (log: Log): void => {
    if (this.#health.offline === undefined) this.#pipeline.groupCommit.add(log)
  }
  #isReclaiming = false
  #isClosing = false

  private constructor(
    options: LogDirectoryOptions,
    journal: Journal,
    recovered: RecoveredDirectory,
  ) {
    this.path = options.path
    this.start = { kind: recovered.kind }
    this.hasMissingLogs = recovered.hasMissingLogs
    this.reserve = options.reserve
    this.disk = options.disk ?? new DiskQueue(options.clock)
    this.#options = options
    this.#health = new DirectoryHealth(options.path, (error) => {
      this.#pipeline.groupCommit.stop()
      this.#pipeline.storage.stop()
      this.#pipeline.snapshotter.stop()
      options.onOffline(error)
    })
    const onError = (error: unknown) => this.#health.markOffline(error)
    const checkpoint = () => this.checkpoint()
    const { fileSystem, clock } = options
    this.#removals = new DelayedRemovals({ fileSystem, clock, checkpoint, onError })
    this.#pipeline = new WritePipeline(options, journal, {
      logs: this.#logs,
      hasMissingLogs: () => this.hasMissingLogs,
      isOffline: () => this.#health.offline !== undefined,
      checkpoint,
      onError,
    })
    this.#deletion = new LogDeletion(options, {
      pipeline: this.#pipeline,
      health: this.#health,
      removals: this.#removals,
      checkpoint,
    })
    this.#compaction = new Compaction({
      storage: this.#pipeline.storage,
      disk: this.disk.background,
      flusher: this.#pipeline.flusher,
      removals: this.#removals,
      claimSpace: (bytes) => (this.reserve === undefined ? () => {} : this.reserve.claim(bytes)),
      checkpoint,
      runExclusive: (log, task) =>
        this.#runExclusive(log, async () => {
          if (!this.#isClosing) await task()
        }),
      guard: (operation) => this.#health.guard(operation),
    })
    // A parsed topic id keeps the text of its file in memory, so the logs of a topic share one.
    const topicIds = new Map(recovered.logs.map(({ identity: { topicId } }) => [topicId, topicId]))
    for (const recoveredLog of recovered.logs) {
      const { name, identity, unflushed } = recoveredLog
      const logId = Buffer.from(identity.logId, 'hex')
      const config = options.configOf(name)
      const movedFrom = identity.movedFrom ? Buffer.from(identity.movedFrom, 'hex') : undefined
      const topicId = topicIds.get(identity.topicId) as string
      this.#add({ ...recoveredLog, logId, movedFrom, config }, topicId, unflushed)
    }
    this.recoveredFutures = recovered.futures.map(
      (future) => new FutureLog(future, options, this.#health),
    )
    for (const path of recovered.deleted) this.#removals.add(0, path)
    this.#pipeline.checkpointer.start()
    this.reserve?.watch(() => void this.reclaimSpace())
  }

  /** Recovers the directory and opens it for appends. */
  static async open(options: LogDirectoryOptions): Promise<LogDirectory> {
    const { journal, recovered } = await openDirectory(options)
    return new LogDirectory(options, journal, recovered)
  }

  /** Logs by name, e.g. `orders-3`. */
  get logs(): ReadonlyMap<string, Log> {
    return this.#logs
  }

  /** The error that took the directory offline, or undefined while it is online. */
  get offline(): LogDirectoryError | undefined {
    return this.#health.offline
  }

  /** If true, an append would never be written, and would make the shutdown count as a crash. */
  get isClosing(): boolean {
    return this.#isClosing
  }

  topicIdOf(log: Log): string {
    return (this.#states.get(log) as LogState).topicId
  }

  /** Accounts for an append to `log`. False if the disk is full and it must be rejected. */
  admit(log: Log, bytes: number): boolean {
    return this.reserve?.admit(log, bytes) ?? true
  }

  /** Creates an empty log, durably. Throws LOG_DIRECTORY_FULL rather than use the disk reserve. */
  async createLog(request: NewLog): Promise<Log> {
    this.#health.assertOnline()
    const { name, topicId } = request
    return this.#withNameLock(name, async () => {
      if (this.#logs.has(name)) {
        const message = `Cannot create ${name}: the log already exists`
        throw new LogDirectoryError('LOG_EXISTS', this.path, message)
      }
      const runId = this.#pipeline.journal.runId.toString('hex')
      const created = await createEmptyLog(this.#options, this.#health, { ...request, runId })
      return this.#add(created, topicId)
    })
  }

  /** Creates the target of a move. Throws LOG_DIRECTORY_FULL if the source does not fit. */
  async createFuture({ name, sizeBytes }: Log, topicId: string): Promise<FutureLog> {
    this.#health.assertOnline()
    const { path, reserve } = this
    if (reserve !== undefined && (reserve.isFull || sizeBytes > reserve.availableBytes))
      throw directoryFull(path, name)
    const creation = createFutureDirectory(this.#options, { name, topicId })
    const directory = await guardCopy(creation, { name, path }, this.#health)
    return new FutureLog(directory, this.#options, this.#health)
  }

  /**
   * Turns a complete copy into a log of this directory, durably. The checkpoint precedes the
   * rename, so a crash leaves either a future log or a log with a known end.
   */
  async promoteFuture(future: FutureLog, sealed: SealedLog): Promise<Log> {
    this.#health.assertOnline()
    const { name, topicId } = future
    const existing = this.#logs.get(name)
    if (existing !== undefined) await this.deleteLog(existing, { suffix: 'stray' })
    return this.#withNameLock(name, async () => {
      const path = await reserveDirectory(this.#options, name).catch((error: unknown) => {
        throw this.#health.handleFailure(error)
      })
      const { fileSystem } = this.#options
      const log = this.#add({ ...sealed, path }, topicId)
      await this.#runExclusive(log, async () => {
        await this.checkpoint()
        await this.#health.guard(fileSystem.rename(future.path, log.path))
        await this.#health.guard(fileSystem.syncDirectory(this.path))
      })
      return log
    })
  }

  async deleteFuture(future: FutureLog): Promise<void> {
    this.#health.assertOnline()
    await this.#deletion.deleteFuture(future)
  }

  /**
   * Runs `task` once the files of the log are complete, and keeps them so. The caller must have
   * stopped appending and truncating. Throws LOG_DELETED for a deleted log.
   */
  async whileIdle<T>(log: Log, task: () => Promise<T>): Promise<T> {
    const { groupCommit, storage } = this.#pipeline
    let outcome: { value: T } | undefined
    await this.#runExclusive(log, async () => {
      await groupCommit.waitForIdle(log)
      // A snapshot at the log end spares a moved log its replay. It is skipped on a full disk.
      const derived = this.reserve?.isFull ? undefined : log.derived
      if (derived !== undefined) storage.persistDerived(log, log.activeSegment, derived.capture())
      await storage.waitForIdle(log)
      this.#health.assertOnline()
      outcome = { value: await task() }
    })
    if (outcome === undefined) throw logDeleted(this.path, log.name)
    return outcome.value
  }

  /**
   * Loads a log for appends and reads. Later calls share the first result, except that
   * LOG_UNREADABLE is retried. Throws LOG_DELETED for a deleted log.
   */
  async load(log: Log, derived: DerivedState): Promise<void> {
    this.#health.assertOnline()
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
    return this.#runExclusive(log, () =>
      this.#withNameLock(log.name, () =>
        this.#deletion.deleteLog(log, suffix, () => {
          this.#logs.delete(log.name)
          this.#states.delete(log)
        }),
      ),
    )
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
    return this.#deleteRecords(log, offset)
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
   * call. `producers` is the snapshot of the producer state at that offset, if it is known.
   */
  async truncateFullyAndStartAt(log: Log, startOffset: bigint, producers?: Buffer): Promise<void> {
    const state = this.#states.get(log)
    const loading = state?.loading
    await this.#runTruncation(log, 0n, async () => {
      await loading?.catch(() => {})
      await this.#resetLog(log, startOffset, producers)
      // Discard a failed load: the log is now empty.
      if (!log.isLoaded && state?.loading === loading) delete state?.loading
    })
  }

  /** Compacts closed segments while the log stays available. */
  compact(log: Log, order: CompactionJob, compactor: Compactor): Promise<CompactionOutcome> {
    return this.#compaction.run(log, order, compactor)
  }

  /** See {@link patchRange}. */
  patch(log: Log, range: DamagedRange, patch: Patch): Promise<void> {
    return this.#runExclusive(log, async () => {
      if (!this.#isClosing) await this.#health.guard(patchRange(log, range, patch))
    })
  }

  /** Replaces a closed segment as compaction does, once the new content is complete and durable. */
  rewrite(log: Log, segment: Segment, replacement: Replacement): Promise<CompactionOutcome> {
    return this.#compaction.rewrite(log, segment, replacement)
  }

  /** Rebuilds the derived state after a repair. Appends are forbidden during the call. */
  replay(log: Log): Promise<void> {
    return this.#runTruncation(log, log.logEndOffset, () => this.#pipeline.truncation.replay(log))
  }

  /** Writes a durable checkpoint that reflects all changes made before the call. */
  async checkpoint(): Promise<void> {
    this.#health.assertOnline()
    await this.#pipeline.checkpointer.write()
    this.#health.assertOnline()
  }

  /** Flushes all logs and writes a clean checkpoint, so that the next startup skips replay. */
  async close(): Promise<void> {
    if (this.#isClosing) return
    this.#isClosing = true
    this.#pipeline.checkpointer.stop()
    this.#pipeline.snapshotter.stop()
    this.#removals.cancel()
    if (this.#health.offline === undefined) {
      for (const log of this.#states.keys()) await this.#mutations.drain(log)
      await this.#pipeline.drain()
    }
    this.#pipeline.groupCommit.stop()
    this.#pipeline.storage.stop()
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
    this.#health.assertOnline()
    if (!this.#states.has(log)) return
    const result = this.#mutations.run(log, async () => {
      this.#health.assertOnline()
      if (this.#states.has(log)) await mutation()
      // A flush that the mutation depended on may have failed.
      this.#health.assertOnline()
    })
    result.catch(crashOnAssertion)
    await result
  }

  /** Serializes the creation and deletion of logs whose names are equal, ignoring case. */
  #withNameLock<T>(name: string, change: () => Promise<T>): Promise<T> {
    return this.#nameChanges.run(name.toLowerCase(), () => {
      this.#health.assertOnline()
      return change()
    })
  }

  /**
   * Runs a truncation with appends forbidden, after dropping pending appends at or above
   * `endOffset`.
   */
  async #runTruncation(log: Log, endOffset: bigint, truncate: () => Promise<void>): Promise<void> {
    log.beginTruncation()
    log.pending.dropFrom(endOffset)
    try {
      await this.#runExclusive(log, () => reportTruncation(this.#options, log, truncate))
    } catch (error) {
      throw this.#health.handleFailure(error)
    } finally {
      // After a failure, memory and disk may disagree, so the log stays unavailable.
      if (this.#health.offline === undefined) log.endTruncation()
    }
  }

  async #deleteRecords(log: Log, offset: bigint): Promise<void> {
    let deletions: Promise<void>[] = []
    await this.#runExclusive(log, async () => {
      deletions = await this.#deletion.deleteRecords(log, offset)
    })
    await Promise.all(deletions)
    this.#health.assertOnline()
  }

  async #load(log: Log, derived: DerivedState, state: LogState): Promise<void> {
    try {
      await this.#limitLoads(loadLog, log, derived)
      this.#pipeline.snapshotter.record(replayBytesOf(log))
    } catch (error) {
      if (error instanceof FileSystemError && error.isResourceExhausted) {
        delete state.loading
        throw this.#pipeline.storage.unreadable(log, error)
      }
      throw this.#health.handleFailure(error)
    }
  }

  #resetLog(log: Log, offset: bigint, producers?: Buffer): Promise<void> {
    const identity = { logId: this.#options.random.bytes(16), topicId: this.topicIdOf(log) }
    return this.#pipeline.truncation.resetLog(log, { offset, producers, ...identity })
  }

  #add(options: Omit<LogOptions, 'storage'>, topicId: string, unflushed?: UnflushedRounds): Log {
    const { storage } = this.#pipeline
    const log = new Log({ ...options, storage }, this.#onPending)
    this.#logs.set(log.name, log)
    this.#states.set(log, { topicId })
    this.#pipeline.flusher.add(log, unflushed)
    return log
  }

  /** Frees the space of deleted records now, also in active segments that hold nothing else. */
  async reclaimSpace(): Promise<void> {
    const isStopped = () => this.#health.offline !== undefined || this.#isClosing
    if (isStopped()) return
    const removal = this.#removals.expedite()
    if (this.#isReclaiming) return removal
    this.#isReclaiming = true
    const { slicer } = this.#pipeline
    for (const log of this.#logs.values()) {
      this.#reclaimSpaceOf(log)
      if (slicer.shouldYield()) await slicer.yield()
      if (isStopped()) break
    }
    this.#isReclaiming = false
    await removal
  }

  #reclaimSpaceOf(log: Log): void {
    if (!log.isLoaded || log.isTruncating) return
    if (log.logStartOffset === log.logEndOffset) log.roll()
    if (!log.hasSegmentBelowStart) return
    this.advanceStartOffset(log, log.logStartOffset).catch((error: unknown) =>
      this.#health.markOffline(error),
    )
  }
}
