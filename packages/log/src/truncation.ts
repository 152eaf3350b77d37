/**
 * Cuts the end of a log, or begins it anew, when a follower's log differs from its leader's (KIP-101). After a crash at any step a start
 * finds the old log, a shorter one or the new one, but never a cut batch after a new one. See docs/JOURNAL.md.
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
  readonly rounds: GroupCommit
  readonly flusher: Flusher
  /** Makes a checkpoint durable that includes everything up to the call. */
  readonly checkpoint: () => Promise<void>
}

export class Truncation {
  readonly #options: TruncationOptions
  /** New states of logs that are beginning anew. They count once the identity file is replaced. */
  readonly #successors = new Map<Log, LogCheckpoint>()

  constructor(options: TruncationOptions) {
    this.#options = options
  }

  /** Further entries for checkpoints, by log. */
  get successors(): ReadonlyMap<Log, LogCheckpoint> {
    return this.#successors
  }

  /**
   * Cuts the log durably at the last batch boundary at or below `endOffset`. If nothing readable or reliable would remain, cuts nothing and
   * returns the offset at which the log has to begin anew.
   */
  async truncate(log: Log, endOffset: bigint): Promise<bigint | undefined> {
    assert(log.derived !== undefined, `Log ${log.name} is not loaded`)
    await this.#settle(log)
    if (endOffset < log.logStartOffset) return endOffset
    // The cut goes below what was compacted, where records are missing already. The log has to begin anew.
    if (endOffset < log.compactedOffset) return log.logStartOffset
    const end = await batchBoundary(log, endOffset)
    if (end.endOffset < log.logStartOffset) return end.endOffset
    // Also without records after it: a leader notes its epoch at the end of its log, and that may have to go.
    if (end.endOffset === log.logEndOffset) {
      log.derived.truncateEnd(end.endOffset)
      return undefined
    }
    await this.#cut(log, end)
    await reloadLog(log)
    return undefined
  }

  /**
   * Empties the log, which then begins at `offset` under a new id. The rename of the identity file makes all of this happen at once: from
   * then on the journal entries of the old log do not count.
   */
  async beginAnew(
    log: Log,
    { offset, logId, topicId }: { offset: bigint; logId: Buffer; topicId: string },
  ): Promise<void> {
    const { storage, flusher, checkpoint } = this.#options
    const first = (log.segments[0] as Segment).baseOffset
    await this.#settle(log)
    const { flushMode, isDamaged } = log
    // A log that is emptied in part could reuse offsets, or lack compacted records. It is marked as damaged until this is done.
    if (log.logStartOffset > first || log.compactedOffset > first) {
      log.isDamaged = true
      await checkpoint()
    }
    if (log.logEndOffset > first) {
      await this.#cut(log, { endOffset: first, segmentBaseOffset: first, position: 0 })
    }
    const end = { endOffset: offset, segmentBaseOffset: offset, position: 0 }
    const successor = {
      logId,
      ...end,
      coveredLsn: 0n,
      logStartOffset: offset,
      cleanOffset: offset,
      compactedOffset: offset,
      flushMode,
      isDamaged,
      isBeginningAnew: true,
    }
    const identity = {
      topicId,
      logId: logId.toString('hex'),
      firstOffset: offset,
      flushMode,
      name: log.name,
    }
    await flusher.inPlaceOfFlush(log, async () => {
      await storage.removeAll(log)
      this.#successors.set(log, successor)
      // Keeps the damage mark and the flush mode beyond the change of the identity.
      await checkpoint()
      await replaceIdentity(storage.fileSystem, log.path, identity)
      log.beginAnew(logId, offset)
      log.isDamaged = isDamaged
      flusher.noteCut(log)
      this.#successors.delete(log)
    })
  }

  /** Resolves when nothing of the log is being written. */
  async #settle(log: Log): Promise<void> {
    const { rounds, storage } = this.#options
    await rounds.settled(log)
    this.#assertRunning(log)
    await storage.settled(log)
  }

  async #cut(log: Log, end: LogEnd): Promise<void> {
    const { rounds, flusher, checkpoint } = this.#options
    if (log.flushMode === 'ack') {
      log.planTruncation(end)
      await rounds.settled(log)
      this.#assertRunning(log)
      await flusher.inPlaceOfFlush(log, (dirty) => this.#cutFiles(log, end, dirty))
      return
    }
    await flusher.inPlaceOfFlush(log, async (dirty) => {
      log.cut(end)
      if (flusher.lower(log, end)) await checkpoint()
      await this.#cutFiles(log, end, dirty)
    })
  }

  async #cutFiles(log: Log, end: LogEnd, dirty: readonly Segment[]): Promise<void> {
    const { storage, flusher } = this.#options
    await storage.removeAbove(log, end)
    await storage.cutSegment(log.activeSegment)
    for (const segment of dirty) {
      if (segment.baseOffset < end.segmentBaseOffset) await flusher.syncSegment(segment)
    }
    await storage.fileSystem.syncDirectory(log.path)
    flusher.noteCut(log)
  }

  /** After rounds were stopped the log settles without being written. */
  #assertRunning(log: Log): void {
    if (!this.#options.rounds.isStopped) return
    const directory = dirname(log.path)
    const message = `Cannot truncate ${log.name}: log directory ${directory} is closed`
    throw new LogDirectoryError('LOG_DIRECTORY_OFFLINE', directory, message)
  }
}
