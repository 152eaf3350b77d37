/**
 * One log directory (an entry of `log.dirs`) with its logs, journal and checkpoint. The first failed write or fsync takes the whole
 * directory offline, since the kernel may have dropped what it could not write.
 */

import { assert, FileSystemError } from '@naru/base'
import {
  Compaction,
  type CompactionOrder,
  type CompactionOutcome,
} from './compaction/compaction.ts'
import type { Compactor } from './compaction/compactor.ts'
import { DelayedRemovals } from './delayed-removals.ts'
import type { DerivedState } from './derived-state.ts'
import { type Aside, asidePath, excessDamagedLogs } from './directories/aside.ts'
import { makeLogDirectory, reserveName } from './directories/log-creation.ts'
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
  /** Settled when no change of the log is under way. */
  changing: Promise<void>
}

export class LogDirectory implements AsyncDisposable {
  readonly path: string
  /** How the start found the directory. */
  readonly start: Pick<RecoveredDirectory, 'kind'>
  /** Logs of an earlier process are missing: they were being deleted, or are lost. Stays set until that is reported. */
  lacksLogs: boolean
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
    this.lacksLogs = recovered.lacksLogs
    this.reserve = options.reserve
    this.#options = options
    const onError = (error: unknown) => this.#goOffline(error)
    const forget = () => this.checkpoint()
    const { fileSystem, clock } = options
    this.#removals = new DelayedRemovals({ fileSystem, clock, forget, onError })
    this.#pipeline = new WritePipeline(options, journal, {
      logs: this.#logs,
      lacksLogs: () => this.lacksLogs,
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
      change: (log, work) =>
        this.#change(log, async () => {
          if (!this.#isClosing) await work()
        }),
      guard: (operation) => this.#guard(operation),
    })
    for (const found of recovered.logs) {
      this.#add(
        new Log({
          ...found,
          logId: Buffer.from(found.identity.logId, 'hex'),
          config: options.configOf(found.name),
          storage: this.#pipeline.storage,
          onPending: (log) => this.#onPending(log),
        }),
        found.identity.topicId,
        found.unflushed,
      )
    }
    for (const path of recovered.deleted) this.#removals.add(0, path)
    this.#pipeline.checkpoints.start()
    this.reserve?.watch(() => this.#reclaimSpace())
  }

  /** Recovers the directory and opens it for appends. */
  static async open(options: LogDirectoryOptions): Promise<LogDirectory> {
    const { journal, recovered } = await openDirectory(options)
    return new LogDirectory(options, journal, recovered)
  }

  /** By directory name, `orders-3`. */
  get logs(): ReadonlyMap<string, Log> {
    return this.#logs
  }

  /** Why the directory is offline, or undefined while it works. */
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
      throw new LogDirectoryError('LOG_EXISTS', this.path, `Cannot create ${name}: it exists`)
    }
    if (this.reserve?.admit({ name, unwrittenBytes: 0 }, emptyLogBytes) === false) {
      const message = `Cannot create ${name}: log directory ${this.path} is full`
      throw new LogDirectoryError('LOG_DIRECTORY_FULL', this.path, message)
    }
    await reserveName(this.#options, name).catch((error: unknown) => {
      throw this.#failureOf(error)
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
      isDamaged: false,
      storage: this.#pipeline.storage,
      onPending: (pending) => this.#onPending(pending),
    })
    this.#add(log, topicId)
    return log
  }

  /**
   * Loads a log for appends and reads. Later calls share the result of the first, but for LOG_UNREADABLE: then they try again. Fails after
   * a deletion.
   */
  async load(log: Log, derived: DerivedState): Promise<void> {
    this.#assertOnline()
    const state = this.#states.get(log)
    if (state !== undefined) {
      state.loading ??= this.#change(log, () => this.#load(log, derived, state))
      await state.loading
    }
    if (!this.#states.has(log)) throw logDeleted(this.path, log.name)
  }

  /**
   * Removes a log: renames it at once and durably, and removes its files after `file.delete.delay.ms`. With another `suffix` than `delete`
   * the files stay.
   */
  deleteLog(log: Log, { suffix = 'delete' }: { suffix?: Aside } = {}): Promise<void> {
    return this.#change(log, async () => {
      log.isHeld = true
      await this.#pipeline.rounds.settled(log)
      const unique = this.#options.random.bytes(16).toString('hex')
      const { fileSystem, openFiles, clock } = this.#options
      const aside = asidePath(log.path, { suffix, nowMs: clock.now(), unique })
      await this.#pipeline.flusher.remove(log, async () => {
        await this.#pipeline.storage.forget(log)
        await this.#guard(fileSystem.rename(log.path, aside))
        await openFiles.forgetDirectory(log.path)
        await this.#guard(fileSystem.syncDirectory(this.path))
        this.#logs.delete(log.name)
        this.#states.delete(log)
      })
      if (suffix === 'damaged') {
        const excess = await this.#guard(excessDamagedLogs(fileSystem, this.path))
        for (const path of excess) this.#removals.add(0, path)
      }
      if (suffix === 'delete') this.#removals.add(log.config.fileDeleteDelayMs, aside)
    })
  }

  /** Changes the flush mode. No acknowledgement in between is less safe than the mode that it was promised. */
  setFlushMode(log: Log, mode: FlushMode): Promise<void> {
    return this.#change(log, async () => {
      if (log.flushMode === mode) return
      log.isHeld = true
      try {
        await this.#pipeline.rounds.settled(log)
        await this.#pipeline.flusher.flush(log)
        log.flushMode = mode
        await this.checkpoint()
      } finally {
        this.#pipeline.rounds.release(log)
      }
    })
  }

  /** Moves the start of a log up durably, and removes the segments below it. */
  moveStart(log: Log, offset: bigint): Promise<void> {
    assert(offset <= log.logEndOffset, `Log start ${offset} is beyond the end of ${log.name}`)
    return this.#change(log, async () => {
      // An earlier change may have done this already, or cut the log below it.
      const isDone = offset <= log.logStartOffset && !log.hasSegmentBelowStart
      if (offset > log.logEndOffset || isDone) return
      log.moveStart(offset)
      await this.#pipeline.flusher.flush(log)
      // The checkpoint names this segment or a later one, even after further appends.
      const { segmentBaseOffset } = this.#pipeline.flusher.flushedOf(log)
      await this.checkpoint()
      for (const segment of log.dropSegmentsBelowStart(segmentBaseOffset)) {
        await this.#retire(log, segment)
      }
    })
  }

  /**
   * Cuts the log durably at the last batch boundary at or below `endOffset`, and returns that. Nothing may be appended meanwhile, and
   * readers find nothing. A log without readable records left begins anew there.
   */
  async truncate(log: Log, endOffset: bigint): Promise<bigint> {
    await this.#cutting(log, endOffset, async () => {
      const boundary = await this.#pipeline.truncation.truncate(log, endOffset)
      if (boundary !== undefined) await this.#beginAnew(log, boundary)
    })
    return log.logEndOffset
  }

  /** Empties the log, which then begins and ends at `startOffset`. Nothing may be appended meanwhile. */
  async restartAt(log: Log, startOffset: bigint): Promise<void> {
    const state = this.#states.get(log)
    const loading = state?.loading
    await this.#cutting(log, 0n, async () => {
      await loading?.catch(() => {})
      await this.#beginAnew(log, startOffset)
      // Forgets a failed load: the log is empty now.
      if (!log.isLoaded && state?.loading === loading) delete state?.loading
    })
  }

  /** Compacts closed segments. May take long, while the log is used as usual. One compaction of a log at a time. */
  compact(log: Log, order: CompactionOrder, compactor: Compactor): Promise<CompactionOutcome> {
    return this.#compaction.run(log, order, compactor)
  }

  /** Makes a checkpoint durable that includes everything up to this call. */
  async checkpoint(): Promise<void> {
    this.#assertOnline()
    await this.#pipeline.checkpoints.write()
    this.#assertOnline()
  }

  /** Writes and flushes everything, and leaves a clean checkpoint, after which a start replays nothing. */
  async close(): Promise<void> {
    if (this.#isClosing) return
    this.#isClosing = true
    this.#pipeline.checkpoints.stop()
    this.#removals.cancel()
    if (this.#offline === undefined) {
      for (const { changing } of this.#states.values()) await changing
      await this.#pipeline.drain({ storeDerived: this.reserve?.isFull !== true })
    }
    this.#pipeline.rounds.stop()
    const { openFiles } = this.#options
    await Promise.all([...this.#logs.values()].map(({ path }) => openFiles.forgetDirectory(path)))
    await this.#pipeline.journal.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Runs changes of a log one after the other, since each relies on the files and the checkpoint. Changes after a deletion are dropped. */
  async #change(log: Log, change: () => Promise<void>): Promise<void> {
    this.#assertOnline()
    const state = this.#states.get(log)
    if (state === undefined) return
    const changed = state.changing.then(async () => {
      this.#assertOnline()
      if (this.#states.has(log)) await change()
      // A flush that the change has waited for, or relied on, may have failed.
      this.#assertOnline()
    })
    state.changing = changed.catch(() => {})
    await changed
  }

  /** Runs a change during which nothing may be appended, and drops waiting appends at or above `endOffset`. */
  async #cutting(log: Log, endOffset: bigint, cut: () => Promise<void>): Promise<void> {
    log.beginTruncation()
    log.pending.dropFrom(endOffset)
    try {
      await this.#change(log, cut)
    } catch (error) {
      throw this.#failureOf(error)
    } finally {
      // After a failure memory and disk may differ, so the log stays closed.
      if (this.#offline === undefined) log.endTruncation()
    }
  }

  async #load(log: Log, derived: DerivedState, state: LogState): Promise<void> {
    try {
      await loadLog(log, derived)
    } catch (error) {
      if (error instanceof FileSystemError && error.isShortage) {
        delete state.loading
        throw this.#pipeline.storage.unreadable(log, error)
      }
      throw this.#failureOf(error)
    }
  }

  #beginAnew(log: Log, offset: bigint): Promise<void> {
    const logId = this.#options.random.bytes(16)
    return this.#pipeline.truncation.beginAnew(log, { offset, logId, topicId: this.topicIdOf(log) })
  }

  #add(log: Log, topicId: string, unflushed?: UnflushedRounds): void {
    this.#logs.set(log.name, log)
    this.#states.set(log, { topicId, changing: Promise.resolve() })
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
      this.moveStart(log, log.logStartOffset).catch((error: unknown) => this.#goOffline(error))
    }
  }

  #onPending(log: Log): void {
    if (this.#offline === undefined) this.#pipeline.rounds.add(log)
  }

  /** Renames the files of a segment at once, and removes them later, since readers may still use them. */
  async #retire(log: Log, segment: Segment): Promise<void> {
    const retired = await this.#pipeline.storage.retire(log, segment)
    await this.#options.openFiles.forget(segment.path)
    for (const path of retired) this.#removals.add(log.config.fileDeleteDelayMs, path)
  }

  async #guard<T>(operation: Promise<T>): Promise<T> {
    try {
      return await operation
    } catch (error) {
      this.#goOffline(error)
      throw this.#offline ?? error
    }
  }

  /** What the disk refuses takes the directory offline. Damage is a matter of one log. */
  #failureOf(error: unknown): unknown {
    if (error instanceof FileSystemError) this.#goOffline(error)
    return this.#offline ?? error
  }

  #assertOnline(): void {
    if (this.#offline !== undefined) throw this.#offline
  }

  #goOffline(cause: unknown): void {
    if (this.#offline !== undefined) return
    this.#offline = directoryOffline(this.path, cause)
    this.#pipeline.rounds.stop()
    this.#pipeline.storage.stop()
    this.#options.onOffline(this.#offline)
  }
}
