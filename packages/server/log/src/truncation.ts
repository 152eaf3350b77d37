/**
 * Truncates a follower's log where it diverges from the leader's (KIP-101), or *resets* it: empties
 * it and restarts it at a given offset. After a crash at any step, recovery finds the old log, a
 * prefix of it, or the new log, but never a truncated batch after a new one. See
 * docs/internals/JOURNAL.md.
 */
import { assert } from '@naru/base'
import { replaceIdentity } from './directories/log-creation.ts'
import { LogDirectoryError } from './errors.ts'
import type { Flusher } from './flusher.ts'
import type { LogCheckpoint, LogEnd } from './journal/checkpoint.ts'
import type { GroupCommit } from './journal/group-commit.ts'
import type { Log } from './log.ts'
import { reloadLog } from './log-loader.ts'
import { batchBoundary } from './log-reader.ts'
import type { LogStorage } from './log-storage.ts'
import { dirname } from './paths.ts'
import type { Segment } from './segment.ts'

export interface TruncationOptions {
  readonly storage: LogStorage
  readonly groupCommit: GroupCommit
  readonly flusher: Flusher
  /** Writes a durable checkpoint that reflects all changes made before the call. */
  readonly checkpoint: () => Promise<void>
}

type LowerBounds = Pick<LogCheckpoint, 'logStartOffset' | 'cleanOffset' | 'compactedOffset'>

export class Truncation {
  readonly #options: TruncationOptions
  /**
   * Post-reset states of logs being reset. Each takes effect when the identity file is replaced.
   */
  readonly #pendingResets = new Map<Log, LogCheckpoint>()
  readonly #boundsBeforeReset = new Map<Log, LowerBounds>()

  constructor(options: TruncationOptions) {
    this.#options = options
  }

  /** Additional checkpoint entries for logs being reset. */
  get pendingResets(): ReadonlyMap<Log, LogCheckpoint> {
    return this.#pendingResets
  }

  /**
   * The offsets that a checkpoint must record. A reset lowers them in memory before it truncates
   * the files. If a checkpoint had the lower values, a crash could make deleted records reappear.
   */
  boundsOf(log: Log): LowerBounds {
    const { logStartOffset, uniqueOffset: cleanOffset, compactedOffset } = log
    return this.#boundsBeforeReset.get(log) ?? { logStartOffset, cleanOffset, compactedOffset }
  }

  /**
   * Durably truncates the log to the last batch boundary at or below `endOffset`. If no usable
   * records would remain, leaves the log unchanged and returns the offset at which the caller must
   * reset it.
   */
  async truncate(log: Log, endOffset: bigint): Promise<bigint | undefined> {
    assert(log.derived !== undefined, `Log ${log.name} is not loaded`)
    await this.#waitForWrites(log)
    if (endOffset < log.logStartOffset) return endOffset
    // Truncating into the compacted range could drop the only record of a key, so reset instead.
    if (endOffset < log.compactedOffset) return log.logStartOffset
    const end = await batchBoundary(log, endOffset)
    if (end.endOffset < log.logStartOffset) return end.endOffset
    // No records to remove, but the epoch cache may have an entry at the log end offset.
    if (end.endOffset === log.logEndOffset) {
      log.derived.truncateEnd(end.endOffset)
      return undefined
    }
    await this.#truncateTo(log, end)
    await reloadLog(log)
    return undefined
  }

  /** Rebuilds the derived state of a repaired log. */
  async replay(log: Log): Promise<void> {
    await this.#waitForWrites(log)
    log.invalidateReads()
    await reloadLog(log)
  }

  /**
   * Empties the log and restarts it at `offset` under a new id. Renaming the identity file is the
   * commit point: after it, recovery ignores the journal entries of the old id.
   */
  async resetLog(
    log: Log,
    reset: { offset: bigint; producers: Buffer | undefined; logId: Buffer; topicId: string },
  ): Promise<void> {
    const { offset, producers, logId, topicId } = reset
    const { storage, flusher, checkpoint } = this.#options
    const first = (log.segments[0] as Segment).baseOffset
    await this.#waitForWrites(log)
    const { flushMode, isCorrupt } = log
    // A partially reset log could reuse offsets or miss compacted records, so mark it corrupt until
    // the reset completes.
    if (log.logStartOffset > first || log.compactedOffset > first) {
      log.isCorrupt = true
      await checkpoint()
    }
    if (log.logEndOffset > first) {
      this.#boundsBeforeReset.set(log, this.boundsOf(log))
      await this.#truncateTo(log, { endOffset: first, segmentBaseOffset: first, position: 0 })
      this.#boundsBeforeReset.delete(log)
    }
    const end = { endOffset: offset, segmentBaseOffset: offset, position: 0 }
    const resetState = {
      logId,
      ...end,
      coveredLsn: 0n,
      logStartOffset: offset,
      cleanOffset: offset,
      compactedOffset: offset,
      flushMode,
      isCorrupt,
      isResetting: true,
    }
    const identity = {
      topicId,
      logId: logId.toString('hex'),
      firstOffset: offset,
      flushMode,
      name: log.name,
    }
    await flusher.withFlushLock(log, async () => {
      await storage.removeAll(log)
      if (producers) await storage.writeSnapshot(log, offset, [producers])
      this.#pendingResets.set(log, resetState)
      // Preserves the corruption flag and the flush mode across the identity change.
      await checkpoint()
      await replaceIdentity(storage.fileSystem, log.path, identity)
      log.reset(logId, offset)
      log.isCorrupt = isCorrupt
      flusher.recordTruncation(log)
      this.#pendingResets.delete(log)
    })
    if (producers) await log.derived?.restore({ producers, epochs: undefined, offset })
  }

  /** Resolves when the log has no writes in flight. */
  async #waitForWrites(log: Log): Promise<void> {
    const { groupCommit, storage } = this.#options
    await groupCommit.waitForIdle(log)
    this.#assertRunning(log)
    await storage.waitForIdle(log)
  }

  async #truncateTo(log: Log, end: LogEnd): Promise<void> {
    const { groupCommit, flusher, checkpoint } = this.#options
    if (log.flushMode === 'ack') {
      log.enqueueTruncation(end)
      await groupCommit.waitForIdle(log)
      this.#assertRunning(log)
      await flusher.withFlushLock(log, (dirty) => this.#truncateFiles(log, end, dirty))
      return
    }
    await flusher.withFlushLock(log, async (dirty) => {
      log.truncateTo(end)
      if (flusher.lowerRecoveryPoint(log, end)) await checkpoint()
      await this.#truncateFiles(log, end, dirty)
    })
  }

  async #truncateFiles(log: Log, end: LogEnd, dirty: readonly Segment[]): Promise<void> {
    const { storage, flusher } = this.#options
    await storage.removeAbove(log, end)
    await storage.truncateSegment(log.activeSegment)
    for (const segment of dirty) {
      if (segment.baseOffset < end.segmentBaseOffset) await flusher.syncSegment(segment)
    }
    await storage.fileSystem.syncDirectory(log.path)
    flusher.recordTruncation(log)
  }

  /** Once group commit has stopped, `waitForIdle` resolves even if writes are outstanding. */
  #assertRunning(log: Log): void {
    if (!this.#options.groupCommit.isStopped) return
    const directory = dirname(log.path)
    const message = `Cannot truncate ${log.name}: log directory ${directory} is closed`
    throw new LogDirectoryError('LOG_DIRECTORY_OFFLINE', directory, message)
  }
}
