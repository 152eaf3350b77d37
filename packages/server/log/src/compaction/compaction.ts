/**
 * Drives log compaction: rewrites groups of closed segments off the event loop and swaps in each
 * result. The log stays fully available, so a rewrite is discarded if its source segments were
 * removed concurrently. See docs/internals/COMPACTION.md.
 */

import { KeyedQueue } from '@naru/async'
import { copyBytes, crashOnAssertion, FileSystemError } from '@naru/base'
import { recordDamage, writeSegment } from '../damage/segment-repair.ts'
import type { DelayedRemovals } from '../delayed-removals.ts'
import { isCorruption } from '../errors.ts'
import type { Flusher } from '../flusher.ts'
import type { Log } from '../log.ts'
import type { LogStorage } from '../log-storage.ts'
import { OffsetIndex } from '../offset-index.ts'
import { join } from '../paths.ts'
import type { DiskTurns } from '../resources/background-queue.ts'
import { Segment } from '../segment.ts'
import { TimeIndex } from '../time-index.ts'
import {
  type CompactionRequest,
  type Compactor,
  CompactorClosed,
  type RewrittenSegment,
  type SegmentFile,
} from './compactor.ts'
import { groupSegmentsBySize, type SizedSegment } from './segment-groups.ts'
import { cleanedSuffix, swapFileName } from './swap-names.ts'

export interface CompactionOptions {
  readonly storage: LogStorage
  readonly disk: DiskTurns
  readonly flusher: Flusher
  readonly removals: DelayedRemovals
  /**
   * Reserves disk space until the returned function is called. Undefined if space is insufficient.
   */
  readonly claimSpace: (bytes: number) => (() => void) | undefined
  /** Writes a durable checkpoint that reflects all changes made before the call. */
  readonly checkpoint: () => Promise<void>
  /** Runs `task` serialized with other mutations of the log. Skipped if the log was deleted. */
  readonly runExclusive: (log: Log, task: () => Promise<void>) => Promise<void>
  /** Takes the directory offline when the operation fails. */
  readonly guard: <T>(operation: Promise<T>) => Promise<T>
}

export interface CompactionJob
  extends Pick<
    CompactionRequest,
    | 'limits'
    | 'seed'
    | 'producerBatchOffsets'
    | 'markerEpochs'
    | 'hasLaggingReplica'
    | 'nowMs'
    | 'deleteRetentionMs'
  > {
  /** Exclusive end of the stable records. Only segments entirely below it are compacted. */
  readonly endOffset: bigint
}

/**
 * - `changed`: the log was truncated, trimmed by retention or deleted concurrently.
 * - `full`: the disk or the target segment ran out of space.
 */
export type CompactionOutcome = 'done' | 'changed' | 'full' | 'stopped'

/** The new content of a segment that is being repaired. */
export interface Replacement {
  /** Runs of batches that cover exactly the offsets of the segment. */
  readonly content: AsyncIterable<Buffer>
  /** Records below this offset may have superseded some that the content lacks. */
  readonly compactedOffset: bigint
}

interface ClosedSegment extends SizedSegment {
  readonly segment: Segment
}

/** Bounds the memory of a pass. The records after that many aborts wait for the next one. */
const maxAbortsPerPass = 100_000

export class Compaction {
  readonly #options: CompactionOptions
  readonly #passes = new KeyedQueue<Log>()

  constructor(options: CompactionOptions) {
    this.#options = options
  }

  /**
   * Throws LOG_CORRUPT on a corrupt batch, and LOG_UNREADABLE when out of file descriptors or
   * memory.
   */
  run(log: Log, job: CompactionJob, compactor: Compactor): Promise<CompactionOutcome> {
    return this.#runPass(log, () => this.#run(log, job, compactor))
  }

  /** Throws like {@link run}, and whatever the content throws. */
  rewrite(
    log: Log,
    segment: Segment,
    { content, compactedOffset }: Replacement,
  ): Promise<CompactionOutcome> {
    const rewrite: Compactor['rewrite'] = (_, target) =>
      writeSegment(log, segment, { content, target })
    const group = closedSegments(log, log.confirmedOffset).filter((it) => it.segment === segment)
    return this.#runPass(log, async () =>
      group.length === 0
        ? 'changed'
        : this.#compact(log, group, { end: compactedOffset, compactor: { rewrite } }),
    )
  }

  async #runPass(log: Log, pass: () => Promise<CompactionOutcome>): Promise<CompactionOutcome> {
    try {
      return await this.#passes.run(log, pass)
    } catch (error) {
      if (error instanceof CompactorClosed) return 'stopped'
      if (isFull(error)) return 'full'
      if (error instanceof FileSystemError && error.isResourceExhausted) {
        throw log.storage.unreadable(log, error)
      }
      crashOnAssertion(error)
      throw error
    }
  }

  async #run(log: Log, job: CompactionJob, compactor: Compactor): Promise<CompactionOutcome> {
    const { cleanOffset, config } = log
    const closed = closedSegments(log, job.endOffset)
    const dirty = closed.filter(({ endOffset }) => endOffset > cleanOffset)
    const { indexIntervalBytes } = config
    const hasSkippedBatch = log.skippedBatch !== undefined
    const request = { ...job, cleanOffset, hasSkippedBatch, indexIntervalBytes }
    const end = await this.#withLiveSegments(log, dirty, async () => {
      const overlapping = await log.derived?.aborted.overlapping(
        cleanOffset,
        job.endOffset,
        maxAbortsPerPass,
      )
      if (overlapping === undefined) return undefined
      const { aborted, to: endOffset } = overlapping
      return compactor.begin(
        { ...request, aborted, endOffset, dirty: dirty.map(fileOf) },
        this.#options.disk,
      )
    })
    if (end === undefined) return 'changed'
    const cleanable = closed.filter(({ baseOffset }) => baseOffset < end)
    // Compact in offset order: a tombstone must outlive the records it deletes.
    for (const group of groupSegmentsBySize(cleanable, config.segmentBytes)) {
      const outcome = await this.#compact(log, group, { end, compactor })
      if (outcome !== 'done') return outcome
    }
    if (end > log.cleanOffset) log.cleanOffset = end
    await this.#trimAbortIndex(log)
    return 'done'
  }

  /** No aborted records remain below the clean offset. */
  async #trimAbortIndex(log: Log): Promise<void> {
    if (log.derived === undefined || log.derived.aborted.isEmpty) return
    await this.#options.runExclusive(log, async () => {
      await this.#options.checkpoint()
      log.derived?.aborted.truncateStart(log.cleanOffset)
    })
  }

  async #compact(
    log: Log,
    group: readonly ClosedSegment[],
    { end, compactor }: { end: bigint; compactor: Pick<Compactor, 'rewrite'> },
  ): Promise<CompactionOutcome> {
    const { storage, guard, claimSpace } = this.#options
    const { fileSystem } = storage
    const bytes = group.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    const releaseSpace = claimSpace(bytes)
    if (releaseSpace === undefined) return 'full'
    const target = (group[0] as ClosedSegment).segment.path + cleanedSuffix
    let isReplaced = false
    try {
      const rewritten = await this.#withLiveSegments(log, group, () =>
        compactor.rewrite(group.map(fileOf), target),
      )
      if (rewritten === undefined) return 'changed'
      if (rewritten.skipped !== undefined)
        log.skippedBatch ??= { ...rewritten.skipped, cleanOffset: log.cleanOffset }
      await this.#options.runExclusive(log, async () => {
        if (!(await this.#prepareSwap(log, group, end))) return
        await this.#options.guard(this.#replace(log, group, { ...rewritten, path: target }))
        isReplaced = true
      })
      return isReplaced ? 'done' : 'changed'
    } finally {
      releaseSpace()
      if (!isReplaced && !storage.isDetached(log)) await guard(fileSystem.remove(target))
    }
  }

  /** Runs `task` on `segments`. Returns undefined if they no longer belong to the log. */
  async #withLiveSegments<T>(
    log: Log,
    segments: readonly ClosedSegment[],
    task: () => Promise<T>,
  ): Promise<T | undefined> {
    try {
      if (!this.#containsAll(log, segments)) return undefined
      return await task()
    } catch (error) {
      // Take the directory offline before another operation relies on the disk.
      if (isDiskFailure(error)) return this.#options.guard(Promise.reject(error))
      if (isCorruption(error)) for (const { segment } of segments) await recordDamage(log, segment)
      if (isFull(error) || this.#containsAll(log, segments)) throw error
      return undefined
    }
  }

  #containsAll(log: Log, segments: readonly ClosedSegment[]): boolean {
    const isUnavailable = log.isTruncating || this.#options.storage.isDetached(log)
    return !isUnavailable && segments.every(({ segment }) => log.segments.includes(segment))
  }

  /**
   * Writes the checkpoint that a swap requires: its recovery point is past `group`, and it marks
   * the range as compacted. Returns false if the swap must be abandoned.
   */
  async #prepareSwap(log: Log, group: readonly ClosedSegment[], end: bigint): Promise<boolean> {
    const { flusher, checkpoint } = this.#options
    if (!this.#containsAll(log, group)) return false
    if (end > log.compactedOffset) log.compactedOffset = end
    await flusher.flush(log)
    const { segmentBaseOffset } = flusher.recoveryPointOf(log)
    if (segmentBaseOffset < (group.at(-1) as ClosedSegment).endOffset) return false
    await checkpoint()
    return true
  }

  /**
   * Swaps in the rewritten segment. The first rename is the commit point: after it, recovery
   * completes the swap. Readers always see either the old files or the new one.
   */
  async #replace(
    log: Log,
    group: readonly ClosedSegment[],
    rewritten: RewrittenSegment & { readonly path: string },
  ): Promise<void> {
    const { storage, removals } = this.#options
    const { fileSystem, openFiles } = storage
    const { baseOffset, segment: first } = group[0] as ClosedSegment
    const { path } = first
    const oldSegments = group.map(({ segment }) => segment)
    const swap = join(log.path, swapFileName(baseOffset, (group.at(-1) as ClosedSegment).endOffset))
    await fileSystem.rename(rewritten.path, swap)
    await fileSystem.syncDirectory(log.path)
    await storage.removeIndexes(log, oldSegments)
    const segment = segmentOf(log, baseOffset, rewritten)
    segment.path = swap
    // The lease keeps the file readable under its swap name during the rename.
    const lease = await openFiles.open(swap, { create: false })
    log.replaceSegments(oldSegments, segment)
    for (const oldSegment of oldSegments) {
      const renamedPath = await storage.markFileDeleted(oldSegment.path)
      await openFiles.evict(oldSegment.path)
      removals.add(log.config.fileDeleteDelayMs, renamedPath)
    }
    await fileSystem.syncDirectory(log.path)
    await fileSystem.rename(swap, path)
    segment.path = path
    lease.release()
    await openFiles.evict(swap)
    await fileSystem.syncDirectory(log.path)
    storage.persistIndexes(log, segment)
  }
}

function closedSegments(log: Log, upTo: bigint): ClosedSegment[] {
  const closed: ClosedSegment[] = []
  for (const [index, segment] of log.segments.entries()) {
    const endOffset = log.segments[index + 1]?.baseOffset
    if (endOffset === undefined || endOffset > upTo) break
    const { baseOffset, sizeBytes } = segment
    closed.push({ segment, baseOffset, endOffset, sizeBytes })
  }
  return closed
}

function fileOf({ segment, baseOffset, endOffset, sizeBytes }: ClosedSegment): SegmentFile {
  return { path: segment.path, baseOffset, endOffset, sizeBytes }
}

function segmentOf(log: Log, baseOffset: bigint, rewritten: RewrittenSegment): Segment {
  const { sizeBytes, offsetIndex, timeIndex } = rewritten
  const segment = new Segment({ directory: log.path, baseOffset, sizeBytes, isNew: false })
  segment.load({
    offset: new OffsetIndex(copyBytes(offsetIndex)),
    time: new TimeIndex(copyBytes(timeIndex)),
  })
  return segment
}

/**
 * Whether the error indicates a disk failure, as opposed to a missing file or resource exhaustion.
 */
function isDiskFailure(error: unknown): boolean {
  if (!(error instanceof FileSystemError) || isFull(error)) return false
  return error.code !== 'ENOENT' && !error.isResourceExhausted
}

function isFull(error: unknown): boolean {
  return error instanceof FileSystemError && (error.isOutOfSpace || error.code === 'EFBIG')
}
