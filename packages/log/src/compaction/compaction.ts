/**
 * Compacts a log: has its closed segments written anew beside the event loop, a few at a time, and puts each new one in their place. The log
 * is used and changed as ever meanwhile; what is written for segments that are there no more is void. The rules are in docs/COMPACTION.md.
 */

import { FileSystemError } from '@naru/base'
import type { DelayedRemovals } from '../delayed-removals.ts'
import type { Flusher } from '../flusher.ts'
import type { Log } from '../log.ts'
import type { LogStorage } from '../log-storage.ts'
import { OffsetIndex } from '../offset-index.ts'
import { join } from '../paths.ts'
import { Segment } from '../segment.ts'
import { TimeIndex } from '../time-index.ts'
import {
  type CompactionRequest,
  type Compactor,
  CompactorClosed,
  type RewrittenSegment,
  type SegmentFile,
} from './compactor.ts'
import { type SizedSegment, segmentGroups } from './segment-groups.ts'
import { cleanedSuffix, swapFileName } from './swap-names.ts'

export interface CompactionOptions {
  readonly storage: LogStorage
  readonly flusher: Flusher
  readonly removals: DelayedRemovals
  /** Holds disk space until the returned function is called. Undefined if there is too little. */
  readonly claimSpace: (bytes: number) => (() => void) | undefined
  /** Makes a checkpoint durable that includes everything up to the call. */
  readonly checkpoint: () => Promise<void>
  /** Runs a change of the log alone, unless the log is gone. */
  readonly change: (log: Log, work: () => Promise<void>) => Promise<void>
  /** Takes the directory offline when the operation fails. */
  readonly guard: <T>(operation: Promise<T>) => Promise<T>
}

export interface CompactionOrder
  extends Pick<
    CompactionRequest,
    'limits' | 'seed' | 'producedAt' | 'nowMs' | 'deleteRetentionMs'
  > {
  /** Exclusive: everything below is committed. Only segments that end there or before are compacted. */
  readonly endOffset: bigint
}

/** `changed`: the log was cut, shortened or removed meanwhile. `full`: there is no room, on the disk or in a segment. */
export type CompactionOutcome = 'done' | 'changed' | 'full' | 'stopped'

interface ClosedSegment extends SizedSegment {
  readonly segment: Segment
}

export class Compaction {
  readonly #options: CompactionOptions

  constructor(options: CompactionOptions) {
    this.#options = options
  }

  /** Throws LOG_CORRUPT when it meets a damaged batch, and LOG_UNREADABLE for want of descriptors or memory. */
  async run(log: Log, order: CompactionOrder, compactor: Compactor): Promise<CompactionOutcome> {
    try {
      return await this.#run(log, order, compactor)
    } catch (error) {
      if (error instanceof CompactorClosed) return 'stopped'
      if (isFull(error)) return 'full'
      if (error instanceof FileSystemError && error.isShortage) {
        throw log.storage.unreadable(log, error)
      }
      log.noteFailure(error)
      throw error
    }
  }

  async #run(log: Log, order: CompactionOrder, compactor: Compactor): Promise<CompactionOutcome> {
    const { cleanOffset, config } = log
    const closed = closedSegments(log, order.endOffset)
    const dirty = closed.filter(({ endOffset }) => endOffset > cleanOffset)
    const request = { ...order, cleanOffset, indexIntervalBytes: config.indexIntervalBytes }
    const end = await this.#unlessGone(log, dirty, () =>
      compactor.begin({ ...request, dirty: dirty.map(fileOf) }),
    )
    if (end === undefined) return 'changed'
    const seen = closed.filter(({ baseOffset }) => baseOffset < end)
    // In their order: a tombstone must not go before what it has deleted.
    for (const group of segmentGroups(seen, config.segmentBytes)) {
      const outcome = await this.#compact(log, group, { end, compactor })
      if (outcome !== 'done') return outcome
    }
    if (end > log.cleanOffset) log.cleanOffset = end
    return 'done'
  }

  async #compact(
    log: Log,
    group: readonly ClosedSegment[],
    { end, compactor }: { end: bigint; compactor: Compactor },
  ): Promise<CompactionOutcome> {
    const { storage, guard, claimSpace } = this.#options
    const { fileSystem } = storage
    const bytes = group.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    const releaseSpace = claimSpace(bytes)
    if (releaseSpace === undefined) return 'full'
    const target = (group[0] as ClosedSegment).segment.path + cleanedSuffix
    let isReplaced = false
    try {
      const rewritten = await this.#unlessGone(log, group, () =>
        compactor.rewrite(group.map(fileOf), target),
      )
      if (rewritten === undefined) return 'changed'
      await this.#options.change(log, async () => {
        if (!(await this.#isReplaceable(log, group, end))) return
        await this.#options.guard(this.#replace(log, group, { ...rewritten, path: target }))
        isReplaced = true
      })
      return isReplaced ? 'done' : 'changed'
    } finally {
      releaseSpace()
      if (!isReplaced && !storage.isForgotten(log)) await guard(fileSystem.remove(target))
    }
  }

  /** What `work` makes of segments; undefined when the log does not have them any more, and perhaps nobody. */
  async #unlessGone<T>(
    log: Log,
    segments: readonly ClosedSegment[],
    work: () => Promise<T>,
  ): Promise<T | undefined> {
    try {
      if (!this.#holds(log, segments)) return undefined
      return await work()
    } catch (error) {
      // At once, before anything else relies on the disk.
      if (isOfDisk(error)) return this.#options.guard(Promise.reject(error))
      if (isFull(error) || this.#holds(log, segments)) throw error
      return undefined
    }
  }

  #holds(log: Log, segments: readonly ClosedSegment[]): boolean {
    const isGone = log.isTruncating || this.#options.storage.isForgotten(log)
    return !isGone && segments.every(({ segment }) => log.segments.includes(segment))
  }

  /** A durable checkpoint names a later segment as the end of the log, and knows that these are going to lack records. */
  async #isReplaceable(log: Log, group: readonly ClosedSegment[], end: bigint): Promise<boolean> {
    const { flusher, checkpoint } = this.#options
    if (!this.#holds(log, group)) return false
    if (end > log.compactedOffset) log.compactedOffset = end
    await flusher.flush(log)
    const { segmentBaseOffset } = flusher.flushedOf(log)
    if (segmentBaseOffset < (group.at(-1) as ClosedSegment).endOffset) return false
    await checkpoint()
    return true
  }

  /** From the first rename on a start would finish it. Readers find the old files or the new one at any moment. */
  async #replace(
    log: Log,
    group: readonly ClosedSegment[],
    rewritten: RewrittenSegment & { readonly path: string },
  ): Promise<void> {
    const { storage, removals } = this.#options
    const { fileSystem, openFiles } = storage
    const { baseOffset, segment: first } = group[0] as ClosedSegment
    const { path } = first
    const old = group.map(({ segment }) => segment)
    const swap = join(log.path, swapFileName(baseOffset, (group.at(-1) as ClosedSegment).endOffset))
    await fileSystem.rename(rewritten.path, swap)
    await fileSystem.syncDirectory(log.path)
    await storage.removeIndexes(log, old)
    const segment = segmentOf(log, baseOffset, rewritten)
    segment.path = swap
    // It stays open under this name while it gets another one.
    const lease = await openFiles.open(swap, { create: false })
    log.replace(old, segment)
    for (const each of old) {
      const retired = await storage.retireFile(each.path)
      await openFiles.forget(each.path)
      removals.add(log.config.fileDeleteDelayMs, retired)
    }
    await fileSystem.syncDirectory(log.path)
    await fileSystem.rename(swap, path)
    segment.path = path
    lease.release()
    await openFiles.forget(swap)
    await fileSystem.syncDirectory(log.path)
    storage.persistIndexes(log, segment)
  }
}

function closedSegments(log: Log, upTo: bigint): ClosedSegment[] {
  const closed: ClosedSegment[] = []
  for (const [at, segment] of log.segments.entries()) {
    const endOffset = log.segments[at + 1]?.baseOffset
    if (endOffset === undefined || endOffset > upTo) break
    const { baseOffset, sizeBytes } = segment
    closed.push({ segment, baseOffset, endOffset, sizeBytes })
  }
  return closed
}

function fileOf({ segment: { path }, baseOffset, sizeBytes }: ClosedSegment): SegmentFile {
  return { path, baseOffset, sizeBytes }
}

function segmentOf(log: Log, baseOffset: bigint, rewritten: RewrittenSegment): Segment {
  const { sizeBytes, offsetIndex, timeIndex } = rewritten
  const segment = new Segment({ directory: log.path, baseOffset, sizeBytes, isNew: false })
  segment.load({
    offset: new OffsetIndex(Buffer.from(offsetIndex)),
    time: new TimeIndex(Buffer.from(timeIndex)),
  })
  return segment
}

/** Neither is there no room, nor is a file gone, nor does the process lack descriptors or memory. */
function isOfDisk(error: unknown): boolean {
  if (!(error instanceof FileSystemError) || isFull(error)) return false
  return error.code !== 'ENOENT' && !error.isShortage
}

function isFull(error: unknown): boolean {
  return error instanceof FileSystemError && (error.isOutOfSpace || error.code === 'EFBIG')
}
