/**
 * Flushes segments in the background, so that the journal's files can be reused.
 *
 * An append is durable once its round is in the journal (journal/group-commit.ts). Until its
 * segment is flushed too, the log is *dirty* and *pins* that journal file. A flush advances the
 * log's recovery point. Dirty logs are flushed in turn, and whenever they exceed their limit,
 * because gigabytes of dirty pages would stall the journal and prolong crash recovery.
 */

import { mapConcurrently } from '@naru/async'
import { assert, TransientSet } from '@naru/base'
import { recordAppend, storeAppendTimes } from './append-times.ts'
import type { FlushMode, LogEnd } from './journal/checkpoint.ts'
import type { RoundRun } from './journal/round-run.ts'
import type { Log } from './log.ts'
import type { LogStorage } from './log-storage.ts'
import { dirname } from './paths.ts'
import type { Segment } from './segment.ts'

/** Per-log limit on unflushed bytes, by flush mode. */
export type MaxDirtyBytes = Readonly<Record<FlushMode, number>>

export const defaultMaxDirtyBytes: MaxDirtyBytes = {
  ack: 4 << 20,
  async: 256 << 10,
  // Left to kernel writeback. The limit only bounds the scan during crash recovery.
  never: 256 << 20,
}
const parallelFlushes = 2
/** The fixed cost of an fsync is about that of writing this many bytes. */
const targetFlushBytes = 144 << 10
/**
 * Minimum length of a flush cycle in journal bytes. Cycles grow with the number of logs. With very
 * few logs they end sooner, because each step flushes at least one log.
 */
const minCycleBytes = 64 << 20
/** Bytes between snapshots of derived state, which bounds replay at startup. */
const snapshotIntervalBytes = 64 << 20
/** The interval is at least this many times the size of a snapshot, which bounds their cost. */
const snapshotIntervalFactor = 8

/** Data written since the last flush. */
interface DirtyState {
  /** Includes in-place writes, which are already durable. */
  bytes: number
  /** First round with unflushed data. Undefined if none of the log's rounds was journaled. */
  firstLsn: bigint | undefined
  /** In offset order. */
  readonly segments: Segment[]
}

export interface RecoveryPoint extends LogEnd {
  /** All journal entries of the log up to this LSN are in flushed segments. */
  readonly coveredLsn: bigint
}

interface FlushState {
  recoveryPoint: RecoveryPoint
  /** Undefined when the log is fully flushed. */
  dirty: DirtyState | undefined
  /** Bytes flushed since the last snapshot of derived state. */
  bytesSinceSnapshot: number
}

/** Journaled data of a log that may not be durable in its segments yet. */
export interface UnflushedRounds {
  /** The recovery point that checkpoints record until the log is flushed. */
  readonly recoveryPoint: RecoveryPoint
  readonly firstLsn: bigint
  readonly lengthBytes: number
  /** Base offsets of the affected segments. */
  readonly segments: readonly bigint[]
}

export interface FlusherOptions {
  readonly storage: LogStorage
  readonly completedLsn: () => bigint
  readonly maxDirtyBytes: MaxDirtyBytes
  /** See {@link JournalLimits}. */
  readonly maxCycleBytes: () => number
  /** Whether the machine's clock, which dates the files, differs from that of `storage`. */
  readonly isClockWrong: () => boolean
  /** Called when the fsync of a segment starts. */
  readonly onSync?: (sync: Promise<void>) => void
  readonly onError: (error: unknown) => void
}

export class Flusher {
  readonly #storage: LogStorage
  readonly #completedLsn: () => bigint
  readonly #maxDirtyBytes: MaxDirtyBytes
  readonly #maxCycleBytes: () => number
  readonly #isClockWrong: () => boolean
  readonly #onSync: FlusherOptions['onSync']
  readonly #onError: (error: unknown) => void
  readonly #states = new Map<Log, FlushState>()
  /** The logs that have a `DirtyState`. Most logs of a large directory are clean. */
  readonly #dirtyLogs = new TransientSet<Log>()
  readonly #flushing = new Map<Log, { done: Promise<void>; firstLsn: bigint | undefined }>()
  readonly #queue = new TransientSet<Log>()
  /** See {@link flushIncrementally}. */
  #cycle = { logs: [] as Log[], dueCount: 0, bytesPerLog: 0 }
  /** Segments whose directory entries are durable. Not keyed by path, because paths are reused. */
  readonly #directorySynced = new WeakSet<Segment>()

  constructor(options: FlusherOptions) {
    this.#storage = options.storage
    this.#completedLsn = options.completedLsn
    this.#maxDirtyBytes = options.maxDirtyBytes
    this.#maxCycleBytes = options.maxCycleBytes
    this.#isClockWrong = options.isClockWrong
    this.#onSync = options.onSync
    this.#onError = options.onError
  }

  /**
   * Registers a log. Its segments are durable except for `unflushed`, which recovery replayed from
   * the journal.
   */
  add(log: Log, unflushed: UnflushedRounds | undefined): void {
    const isDirty = ({ baseOffset }: Segment) => unflushed?.segments.includes(baseOffset) === true
    // A dirty segment may be new, or recovery may have deleted its siblings, so its flush must also
    // fsync the directory.
    for (const segment of log.segments) {
      if (segment.sizeBytes > 0 && !isDirty(segment)) this.#directorySynced.add(segment)
    }
    const dirty = unflushed && {
      bytes: unflushed.lengthBytes,
      firstLsn: unflushed.firstLsn,
      segments: log.segments.filter(isDirty),
    }
    const recoveryPoint = unflushed?.recoveryPoint ?? this.#nextRecoveryPoint(log)
    this.#states.set(log, { recoveryPoint, dirty, bytesSinceSnapshot: 0 })
    if (dirty !== undefined) this.#dirtyLogs.add(log)
  }

  /** Runs `removal` exclusively of any flush, then unregisters the log. */
  async remove(log: Log, removal: () => Promise<void>): Promise<void> {
    await this.withFlushLock(log, () => removal().finally(() => this.#unregister(log)))
  }

  /** Marks the log as fully flushed after a truncation. */
  recordTruncation(log: Log): void {
    this.#stateOf(log).recoveryPoint = this.#nextRecoveryPoint(log)
    for (const segment of log.segments)
      if (segment.sizeBytes > 0) this.#directorySynced.add(segment)
  }

  /**
   * Lowers the recovery point to `end`. Returns true if an earlier checkpoint may record a higher
   * one.
   */
  lowerRecoveryPoint(log: Log, end: LogEnd): boolean {
    const state = this.#stateOf(log)
    const { endOffset, coveredLsn } = state.recoveryPoint
    if (endOffset <= end.endOffset) return false
    state.recoveryPoint = { ...end, coveredLsn }
    return true
  }

  /**
   * Runs `task` on the dirty segments instead of flushing them. The journal retains their rounds
   * until it completes.
   */
  async withFlushLock(log: Log, task: (dirty: readonly Segment[]) => Promise<void>): Promise<void> {
    for (let inFlight = this.#flushing.get(log); inFlight; inFlight = this.#flushing.get(log)) {
      await inFlight.done
    }
    const dirty = this.#takeDirtyState(log)
    const { promise: done, resolve } = Promise.withResolvers<void>()
    this.#flushing.set(log, { done, firstLsn: dirty?.firstLsn })
    try {
      await task(dirty?.segments ?? [])
    } catch (error) {
      // Report the failure before the log can be considered flushed.
      this.#onError(error)
      throw error
    } finally {
      this.#flushing.delete(log)
      resolve()
      this.#drainQueue()
    }
  }

  /**
   * Marks the logs of a completed round dirty. All runs are recorded before any flush starts,
   * because a flush claims to cover every completed round.
   */
  recordWritten(runs: readonly RoundRun[], lsn: bigint | undefined): void {
    const [nowMs, isClockWrong] = [this.#storage.clock.now(), this.#isClockWrong()]
    for (const { log, run } of runs) {
      if (run.kind !== 'truncate' || isClockWrong) recordAppend(run.segment, nowMs, isClockWrong)
      const state = this.#stateOf(log)
      const isInPlace = run.kind === 'in-place'
      if (state.dirty === undefined) this.#dirtyLogs.add(log)
      state.dirty ??= { bytes: 0, firstLsn: lsn, segments: isInPlace ? [] : [run.segment] }
      const { dirty } = state
      dirty.firstLsn ??= lsn
      dirty.bytes += run.lengthBytes
      if (!isInPlace && dirty.segments.at(-1) !== run.segment) dirty.segments.push(run.segment)
      if (dirty.bytes >= this.#maxDirtyBytes[log.flushMode]) this.#queue.add(log)
    }
    this.#drainQueue()
  }

  /**
   * Returns the recovery point to checkpoint. It is monotonic except on truncation, because
   * segments below it may have been deleted.
   */
  recoveryPointOf(log: Log): RecoveryPoint {
    const state = this.#stateOf(log)
    const { endOffset, segmentBaseOffset } = log.writtenEnd
    const isAtEnd =
      state.recoveryPoint.endOffset === endOffset &&
      state.recoveryPoint.segmentBaseOffset === segmentBaseOffset
    const isFlushed = state.dirty === undefined && !this.#flushing.has(log)
    // The log rolled since its last flush.
    if (isFlushed && !isAtEnd) state.recoveryPoint = this.#nextRecoveryPoint(log)
    return state.recoveryPoint
  }

  /** The first round that recovery would need to replay. */
  get firstNeededLsn(): bigint {
    let first = this.#completedLsn() + 1n
    for (const log of this.#dirtyLogs) {
      const { dirty } = this.#stateOf(log)
      if (dirty?.firstLsn !== undefined && dirty.firstLsn < first) first = dirty.firstLsn
    }
    for (const { firstLsn } of this.#flushing.values()) {
      if (firstLsn !== undefined && firstLsn < first) first = firstLsn
    }
    return first
  }

  /** Flushes logs, oldest dirty data first, until no round up to `lsn` is needed. */
  async flushThrough(lsn: bigint): Promise<void> {
    const candidates = this.#logsPinningJournal().filter(({ firstLsn }) => firstLsn <= lsn)
    await mapConcurrently(candidates, parallelFlushes, ({ log }) => this.flush(log))
    for (const { done } of [...this.#flushing.values()]) await done
  }

  /**
   * Advances the flush cycle in proportion to `journalBytes` of journal growth. A cycle flushes the
   * logs that were dirty when it began, at a constant pace, regardless of which logs become dirty
   * or clean during it.
   */
  async flushIncrementally(journalBytes: number): Promise<void> {
    if (this.#cycle.dueCount >= this.#cycle.logs.length) this.#beginCycle()
    const cycle = this.#cycle
    const before = cycle.dueCount
    // Flush at least one log. Otherwise a few busy logs would accumulate large flushes that stall
    // the journal.
    cycle.dueCount += Math.max(1, journalBytes / cycle.bytesPerLog)
    const due = cycle.logs.slice(Math.floor(before), Math.floor(cycle.dueCount))
    await mapConcurrently(due, parallelFlushes, (log) => this.flush(log))
  }

  /** The cycle grows with the number of logs, to amortize the cost of each fsync. */
  #beginCycle(): void {
    const candidates = this.#logsPinningJournal()
    const targetBytes = Math.max(candidates.length * targetFlushBytes, minCycleBytes)
    const cycleBytes = Math.min(targetBytes, this.#maxCycleBytes())
    const bytesPerLog = cycleBytes / Math.max(1, candidates.length)
    this.#cycle = { logs: candidates.map(({ log }) => log), dueCount: 0, bytesPerLog }
  }

  /** Flushes all dirty logs that use `mode`. */
  async flushByMode(mode: FlushMode): Promise<void> {
    const dirty = [...this.#dirtyLogs].filter((log) => log.flushMode === mode)
    await mapConcurrently(dirty, parallelFlushes, (log) => this.flush(log))
  }

  /** Makes all completed writes of the log durable. */
  async flush(log: Log): Promise<void> {
    for (let inFlight = this.#flushing.get(log); inFlight; inFlight = this.#flushing.get(log)) {
      await inFlight.done
    }
    const dirty = this.#takeDirtyState(log)
    if (dirty === undefined) return
    const done = this.#flush(log, dirty)
      .catch((error: unknown) => this.#onError(error))
      .finally(() => {
        this.#flushing.delete(log)
        this.#drainQueue()
      })
    this.#flushing.set(log, { done, firstLsn: dirty.firstLsn })
    await done
  }

  /** Makes all completed writes of all logs durable. */
  async flushAll(): Promise<void> {
    await mapConcurrently(this.#dirtyLogs, parallelFlushes, (log) => this.flush(log))
    for (const { done } of [...this.#flushing.values()]) await done
  }

  #unregister(log: Log): void {
    this.#flushing.delete(log)
    this.#states.delete(log)
    this.#dirtyLogs.delete(log)
    this.#queue.delete(log)
    this.#drainQueue()
  }

  #drainQueue(): void {
    for (const log of this.#queue) {
      if (this.#flushing.size >= parallelFlushes) return
      if (this.#flushing.has(log)) continue
      this.#queue.delete(log)
      // flush() reports errors to onError and never rejects.
      void this.flush(log)
    }
  }

  async #flush(log: Log, dirty: DirtyState): Promise<void> {
    const covered = this.#nextRecoveryPoint(log)
    if (log.segments.some(({ fileTime }) => fileTime === 'stale')) await storeAppendTimes(log)
    for (const segment of dirty.segments) await this.syncSegment(segment)
    const state = this.#states.get(log)
    if (state === undefined) return
    state.recoveryPoint = covered
    state.bytesSinceSnapshot += dirty.bytes
    const dueBytes = Math.max(snapshotIntervalBytes, snapshotIntervalFactor * log.snapshotBytes)
    if (state.bytesSinceSnapshot < dueBytes) return
    state.bytesSinceSnapshot = 0
    if (log.derived === undefined) return
    this.#storage.persistDerived(log, log.activeSegment, log.derived.capture())
  }

  /** Fsyncs a segment and, the first time, its directory. */
  async syncSegment(segment: Segment, { isBackground = false } = {}): Promise<void> {
    const lease = await this.#storage.openSegment(segment, { create: true })
    try {
      const sync = lease.file.datasync({ isBackground })
      this.#onSync?.(sync)
      await sync
    } finally {
      lease.release()
    }
    if (this.#directorySynced.has(segment)) return
    await this.#storage.fileSystem.syncDirectory(dirname(segment.path))
    this.#directorySynced.add(segment)
  }

  #stateOf(log: Log): FlushState {
    const state = this.#states.get(log)
    assert(state !== undefined, () => `Log ${log.name} is not registered with the flusher`)
    return state
  }

  /** Returns and clears the dirty state. Undefined if the log is clean or was removed. */
  #takeDirtyState(log: Log): DirtyState | undefined {
    const state = this.#states.get(log)
    if (state === undefined) return undefined
    const { dirty } = state
    state.dirty = undefined
    this.#dirtyLogs.delete(log)
    return dirty
  }

  /** The recovery point that a flush starting now would establish. Covers all completed rounds. */
  #nextRecoveryPoint(log: Log): RecoveryPoint {
    const { endOffset, segmentBaseOffset, position } = log.writtenEnd
    return { endOffset, segmentBaseOffset, position, coveredLsn: this.#completedLsn() }
  }

  /** Returns the logs that pin journal rounds, oldest round first. */
  #logsPinningJournal(): { log: Log; firstLsn: bigint }[] {
    return [...this.#dirtyLogs]
      .flatMap((log) => {
        const firstLsn = this.#stateOf(log).dirty?.firstLsn
        return firstLsn === undefined ? [] : { log, firstLsn }
      })
      .sort((a, b) => (a.firstLsn < b.firstLsn ? -1 : 1))
  }
}
