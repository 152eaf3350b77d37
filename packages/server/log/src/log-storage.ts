/**
 * The files of logs: segments, indexes, producer snapshots and leader epochs. A snapshot is written
 * after the indexes up to its offset. Everything after the last valid snapshot is rebuilt from the
 * segments.
 */

import { KeyedQueue } from '@naru/async'
import type { Clock, FileSystem, FileSystemError, Logger } from '@naru/base'
import { readFileIfPresent, replaceFile } from './atomic-file.ts'
import type { CapturedState } from './derived-state.ts'
import { LogDirectoryError } from './errors.ts'
import {
  deletedSuffix,
  leaderEpochCheckpointName,
  offsetOfFileName,
  segmentFileName,
} from './file-names.ts'
import type { LogEnd } from './journal/checkpoint.ts'
import { type LogView, readableRange } from './log-view.ts'
import { OffsetIndex } from './offset-index.ts'
import type { Lease, OpenFiles } from './open-files.ts'
import { join } from './paths.ts'
import { Segment } from './segment.ts'
import { TimeIndex } from './time-index.ts'
import { scanIntactBatches } from './verified-scan.ts'

/** Per-log limit on sealed segments whose indexes stay in memory. */
const maxLoadedSealedSegments = 4

export class LogStorage {
  readonly clock: Clock
  readonly fileSystem: FileSystem
  readonly openFiles: OpenFiles
  readonly #logger: Logger
  readonly #onError: (error: unknown) => void
  /** Serializes the writes of each log. */
  readonly #writeQueues = new KeyedQueue<LogView>()
  readonly #detached = new WeakSet<LogView>()
  /** How often each derived file was replaced, by path. Only for logs that are being copied. */
  readonly #versions = new WeakMap<LogView, Map<string, number>>()
  /** Counter that makes the names of deleted files unique. */
  #deletedCount = 0
  #isStopped = false

  constructor(options: {
    clock: Clock
    fileSystem: FileSystem
    openFiles: OpenFiles
    logger: Logger
    onError: (error: unknown) => void
  }) {
    this.clock = options.clock
    this.fileSystem = options.fileSystem
    this.openFiles = options.openFiles
    this.#logger = options.logger
    this.#onError = options.onError
  }

  /** Leases the segment file, opening or creating it if needed. */
  async openSegment(segment: Segment, { create }: { create: boolean }): Promise<Lease> {
    return this.openFiles.lease(segment.path) ?? this.openFiles.open(segment.path, { create })
  }

  /** Queues a background write of the current indexes of `segment` and the derived state. */
  persistDerived(
    log: LogView,
    segment: Segment,
    captured: CapturedState,
    offset = log.logEndOffset,
  ): void {
    const { indexes } = segment
    // During a truncation, the state may still include truncated batches.
    if (indexes === undefined || this.#detached.has(log) || log.isTruncating) return
    log.derivedOffset = offset
    const files = copyIndexBytes(indexes)
    void this.#enqueue(log, () => this.#store(log, segment, { ...captured, ...files, offset }))
  }

  /** Queues a write of the indexes of a sealed segment, ahead of later snapshots. */
  persistIndexes(log: LogView, segment: Segment): void {
    const { indexes } = segment
    if (indexes === undefined || this.#detached.has(log)) return
    const files = copyIndexBytes(indexes)
    void this.#enqueue(log, () => this.#storeIndexes(log, segment, files))
    this.unloadWhenStored(log, segment)
  }

  /**
   * Evicts the indexes of a sealed segment once they are written. They use up to 5 MB per GB of
   * log, and most are never read.
   */
  unloadWhenStored(log: LogView, segment: Segment): void {
    const { indexes } = segment
    if (this.#detached.has(log)) return
    void this.#enqueue(log, async () => {
      // A truncation may have replaced the indexes in the meantime.
      if (segment.indexes === indexes) segment.indexes = undefined
    })
  }

  /** Durably writes a producer snapshot at once. The caller orders it with the queued writes. */
  writeSnapshot(log: LogView, offset: bigint, producers: readonly Buffer[]): Promise<void> {
    log.snapshotBytes = producers.reduce((sum, { length }) => sum + length, 0)
    return this.#replace(log, join(log.path, segmentFileName(offset, '.snapshot')), producers)
  }

  /** Stores only the leader epochs, after a truncation. */
  persistEpochs(log: LogView, epochs: Buffer): void {
    const path = join(log.path, leaderEpochCheckpointName)
    void this.#enqueue(log, () => this.#replace(log, path, epochs))
  }

  /** Queues a write of a file, or its removal if `content` is undefined. */
  async persistFile(log: LogView, path: string, content: Buffer | undefined): Promise<void> {
    if (this.#detached.has(log)) return
    await this.#enqueue(log, () =>
      content ? this.#replace(log, path, content) : this.fileSystem.remove(path),
    )
  }

  /** Deletes the files beyond `end`. The caller must fsync the directory before the next append. */
  async removeAbove(log: LogView, end: LogEnd): Promise<void> {
    const isAbove = (name: string) => {
      const snapshot = offsetOfFileName(name, '.snapshot')
      if (snapshot !== undefined) return snapshot > end.endOffset
      return (baseOffsetOf(name) ?? -1n) > end.segmentBaseOffset
    }
    await this.#remove(log, (await this.fileSystem.list(log.path)).filter(isAbove))
  }

  /** Removes all files of a log except its identity, durably. */
  async removeAll(log: LogView): Promise<void> {
    const isDataFile = (name: string) =>
      baseOffsetOf(name) !== undefined ||
      offsetOfFileName(name, '.snapshot') !== undefined ||
      offsetOfFileName(name, '.aborted') !== undefined ||
      name === leaderEpochCheckpointName
    await this.#remove(log, (await this.fileSystem.list(log.path)).filter(isDataFile))
    await this.fileSystem.syncDirectory(log.path)
  }

  /** Durably truncates the segment file to `segment.sizeBytes`. */
  async truncateSegment(segment: Segment): Promise<void> {
    if ((await this.fileSystem.stat(segment.path)) === undefined) return
    const lease = await this.openSegment(segment, { create: false })
    try {
      await lease.file.truncate(segment.sizeBytes)
      await lease.file.datasync()
    } finally {
      lease.release()
    }
  }

  async #remove(log: LogView, names: readonly string[]): Promise<void> {
    for (const name of names) {
      const path = join(log.path, name)
      await this.fileSystem.remove(path)
      // The path may be reused for a different file.
      if (name.endsWith('.log')) await this.openFiles.evict(path)
    }
  }

  /** Renames the files of a segment for removal. Returns the new names. */
  async markSegmentDeleted(log: LogView, segment: Segment): Promise<string[]> {
    const renamed: string[] = []
    await this.#enqueue(log, async () => {
      for (const suffix of ['.log', '.index', '.timeindex', '.snapshot'] as const) {
        const path = join(log.path, segmentFileName(segment.baseOffset, suffix))
        if ((await this.fileSystem.stat(path)) !== undefined) {
          renamed.push(await this.markFileDeleted(path))
        }
      }
    })
    return renamed
  }

  /** Renames a file to a unique `.deleted` name, which startup cleans up. Returns the new path. */
  async markFileDeleted(path: string): Promise<string> {
    const renamed = `${path}.${++this.#deletedCount}${deletedSuffix}`
    await this.fileSystem.rename(path, renamed)
    return renamed
  }

  /** Removes the indexes of segments that compaction replaces, after pending writes. */
  removeIndexes(log: LogView, segments: readonly Segment[]): Promise<void> {
    return this.#enqueue(log, async () => {
      for (const { baseOffset } of segments) {
        for (const suffix of ['.index', '.timeindex'] as const) {
          await this.fileSystem.remove(join(log.path, segmentFileName(baseOffset, suffix)))
        }
      }
    })
  }

  /** Resolves when all pending writes for the log are done. */
  async waitForIdle(log: LogView): Promise<void> {
    await this.#writeQueues.drain(log)
  }

  /** Prepares a log for deletion: waits for its pending writes and ignores later ones. */
  async detach(log: LogView): Promise<void> {
    this.#detached.add(log)
    await this.#writeQueues.drain(log)
  }

  /** Ignores later writes: after an error they may rely on data that is missing. */
  stop(): void {
    this.#isStopped = true
  }

  isDetached(log: LogView): boolean {
    return this.#detached.has(log)
  }

  /** Logs a failed read and wraps it as LOG_UNREADABLE, which may be retried. */
  unreadable(log: LogView, error: FileSystemError): LogDirectoryError {
    this.#logger.error('log-unreadable', { log: log.name, err: error })
    return new LogDirectoryError('LOG_UNREADABLE', log.path, error.message, error)
  }

  /** A number that differs from an earlier result if the derived file was replaced since. */
  versionOf(log: LogView, name: string): number {
    const versions = this.#versions.get(log) ?? new Map<string, number>()
    const path = join(log.path, name)
    const version = versions.get(path) ?? 0
    this.#versions.set(log, versions.set(path, version))
    return version
  }

  async #replace(log: LogView, path: string, content: Buffer | readonly Buffer[]): Promise<void> {
    await replaceFile(this.fileSystem, path, content)
    const versions = this.#versions.get(log)
    const version = versions?.get(path)
    if (version !== undefined) versions?.set(path, version + 1)
  }

  /** Appends `task` to the log's write queue. Errors go to `onError`. */
  #enqueue(log: LogView, task: () => Promise<void>): Promise<void> {
    return this.#writeQueues.run(log, async () => {
      try {
        if (!this.#isStopped) await task()
      } catch (error) {
        this.#onError(error)
      }
    })
  }

  async #store(
    log: LogView,
    segment: Segment,
    state: CapturedState & { index: Buffer; timeIndex: Buffer; offset: bigint },
  ): Promise<void> {
    await this.#storeIndexes(log, segment, state)
    await this.#replace(log, join(log.path, leaderEpochCheckpointName), state.epochs)
    await this.writeSnapshot(log, state.offset, await state.encodeProducers())
    await this.#removeOldSnapshots(log, state.offset)
  }

  async #storeIndexes(
    log: LogView,
    segment: Segment,
    { index, timeIndex }: { index: Buffer; timeIndex: Buffer },
  ): Promise<void> {
    const path = (suffix: '.index' | '.timeindex') =>
      join(log.path, segmentFileName(segment.baseOffset, suffix))
    await this.#replace(log, path('.index'), index)
    await this.#replace(log, path('.timeindex'), timeIndex)
  }

  /** Keeps the newest snapshot and those at segment starts, which truncations need. */
  async #removeOldSnapshots(log: LogView, newest: bigint): Promise<void> {
    const bases = new Set(log.segments.map((segment) => segment.baseOffset))
    for (const name of await this.fileSystem.list(log.path)) {
      const offset = offsetOfFileName(name, '.snapshot')
      if (offset === undefined || offset >= newest || bases.has(offset)) continue
      await this.fileSystem.remove(join(log.path, name))
    }
  }

  /** The indexes of a segment: from memory, from its files, or rebuilt. */
  async indexesOf(log: LogView, segment: Segment): Promise<NonNullable<Segment['indexes']>> {
    if (segment.indexes !== undefined) return segment.indexes
    const path = (suffix: '.index' | '.timeindex') =>
      join(log.path, segmentFileName(segment.baseOffset, suffix))
    const offset = await readFileIfPresent(this.fileSystem, path('.index'))
    const time = await readFileIfPresent(this.fileSystem, path('.timeindex'))
    const indexes =
      offset !== undefined && time !== undefined
        ? { offset: new OffsetIndex(offset), time: new TimeIndex(time) }
        : await this.#rebuildIndexes(log, segment)
    segment.load(indexes)
    evictOtherIndexes(log, segment)
    return indexes
  }

  /**
   * The largest timestamp in a segment. Retention asks for that of every segment, so the time index
   * is read at most once for this, and does not stay in memory.
   */
  async maxTimestampOf(log: LogView, segment: Segment): Promise<bigint> {
    const isKnown = segment.maxTimestamp >= 0n || segment.wasLoaded || segment.indexes !== undefined
    if (isKnown) return segment.maxTimestamp
    const path = join(log.path, segmentFileName(segment.baseOffset, '.timeindex'))
    const time = await readFileIfPresent(this.fileSystem, path)
    if (time === undefined) await this.indexesOf(log, segment)
    else segment.loadMaxTimestamp(new TimeIndex(time))
    return segment.maxTimestamp
  }

  /** Builds the indexes on a scratch segment, because readers use the real one concurrently. */
  async #rebuildIndexes(log: LogView, segment: Segment): Promise<NonNullable<Segment['indexes']>> {
    this.#logger.info('index-rebuilt', { log: log.name, segment: segment.path })
    const { baseOffset } = segment
    const indexes = { offset: new OffsetIndex(), time: new TimeIndex() }
    const scanned = new Segment({ directory: log.path, baseOffset, sizeBytes: 0, isNew: false })
    scanned.indexes = indexes
    const lease = await this.openSegment(segment, { create: false })
    try {
      await scanIntactBatches(lease.file, readableRange(log, segment), (header, position) => {
        scanned.sizeBytes = position
        scanned.append(header, log.config.indexIntervalBytes)
        return true
      })
    } finally {
      lease.release()
    }
    scanned.seal()
    return indexes
  }
}

/** Parses the base offset from a segment or index file name. */
function baseOffsetOf(name: string): bigint | undefined {
  return (
    offsetOfFileName(name, '.log') ??
    offsetOfFileName(name, '.index') ??
    offsetOfFileName(name, '.timeindex')
  )
}

function copyIndexBytes(indexes: NonNullable<Segment['indexes']>): {
  index: Buffer
  timeIndex: Buffer
} {
  return {
    index: Buffer.from(indexes.offset.bytes),
    timeIndex: Buffer.from(indexes.time.bytes),
  }
}

function evictOtherIndexes(log: LogView, keep: Segment): void {
  const loaded = log.segments.filter(
    (segment) => segment.indexes !== undefined && segment !== keep && segment !== log.activeSegment,
  )
  for (const segment of loaded.slice(0, Math.max(0, loaded.length - maxLoadedSealedSegments))) {
    segment.indexes = undefined
  }
}
