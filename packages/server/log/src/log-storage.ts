/**
 * The files of logs: segments, indexes, producer snapshots and leader epochs. A snapshot is written
 * after the indexes up to its offset. Everything after the last valid snapshot is rebuilt from the
 * segments, and so is a file that does not match its checksum. See docs/reference/STORED-FILES.md.
 */

import { KeyedQueue } from '@naru/async'
import type { Clock, FileSystem, FileSystemError, Logger } from '@naru/base'
import { readFileIfPresent, replaceFile } from './atomic-file.ts'
import type { CapturedState } from './derived-state.ts'
import { LogDirectoryError } from './errors.ts'
import { type CheckedFile, FileChecksums } from './file-checksums.ts'
import {
  deletedSuffix,
  leaderEpochCheckpointName,
  offsetOfFileName,
  segmentFileName,
} from './file-names.ts'
import { hasMaxTimestamp, rebuildIndexes } from './index-rebuild.ts'
import type { LogEnd } from './journal/checkpoint.ts'
import { type LogView, readableBytes, readableRange } from './log-view.ts'
import { OffsetIndex } from './offset-index.ts'
import type { Lease, OpenFiles } from './open-files.ts'
import { join } from './paths.ts'
import type { IndexState, Segment, SegmentIndexes } from './segment.ts'
import { TimeIndex } from './time-index.ts'

/** Per-log limit on sealed segments whose indexes stay in memory. */
const maxLoadedSealedSegments = 4

interface IndexFiles {
  readonly state: IndexState
  readonly contents: ReadonlyMap<string, Buffer>
}

export class LogStorage {
  readonly clock: Clock
  readonly fileSystem: FileSystem
  readonly openFiles: OpenFiles
  readonly logger: Logger
  readonly #onError: (error: unknown) => void
  /** Serializes the writes of each log. */
  readonly #writeQueues = new KeyedQueue<LogView>()
  readonly #detached = new WeakSet<LogView>()
  /** How often each derived file was replaced, by path. Only for logs that are being copied. */
  readonly #versions = new WeakMap<LogView, Map<string, number>>()
  readonly #checksums = new WeakMap<LogView, FileChecksums>()
  readonly #rebuilds = new WeakMap<Segment, Promise<SegmentIndexes>>()
  /** Segments with unverified indexes whose batches have confirmed the largest timestamp. */
  readonly #confirmed = new WeakSet<Segment>()
  /** Segments that compaction is replacing. Their index files belong to the replacement. */
  readonly #replaced = new WeakSet<Segment>()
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
    this.logger = options.logger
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
    if (indexes === undefined || log.isTruncating) return
    log.derivedOffset = offset
    const files = indexFilesOf(segment, indexes)
    if (log.damage.isStateIncomplete) this.persistIndexes(log, segment)
    else void this.#enqueue(log, () => this.#store(log, files, { ...captured, offset }))
  }

  /** Queues a write of the indexes of a segment, ahead of later snapshots. */
  persistIndexes(log: LogView, segment: Segment): void {
    const { indexes } = segment
    if (indexes === undefined) return
    const files = indexFilesOf(segment, indexes)
    void this.#enqueue(log, async () => {
      await this.#storeIndexes(log, files)
      await this.#storeChecksums(log)
    })
    if (segment !== log.activeSegment) this.unloadWhenStored(log, segment)
  }

  /**
   * Evicts the indexes of a sealed segment once they are written. They use up to 5 MB per GB of
   * log, and most are never read.
   */
  unloadWhenStored(log: LogView, segment: Segment): void {
    const { indexes } = segment
    if (segment.indexState === 'partial') return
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
    void this.#enqueue(log, () => this.#storeChecksums(log, epochs))
  }

  /** Queues a write of a file, or its removal if `content` is undefined. */
  async persistFile(log: LogView, name: string, content: Buffer | undefined): Promise<void> {
    await this.#enqueue(log, async () => {
      if (content === undefined) return this.#remove(log, [name])
      const checksums = await this.checksumsOf(log)
      await this.#replace(log, join(log.path, name), content)
      checksums.record(name, [content])
    })
  }

  /** The stored leader epochs and checksums of a log, which are read once. */
  async checksumsOf(log: LogView): Promise<FileChecksums> {
    const stored = this.#checksums.has(log)
      ? undefined
      : await readFileIfPresent(this.fileSystem, join(log.path, leaderEpochCheckpointName))
    const checksums = this.#checksums.get(log) ?? new FileChecksums(log.name, stored)
    this.#checksums.set(log, checksums)
    return checksums
  }

  /** Reads an index, snapshot or abort page. See {@link FileChecksums.check}. */
  async readChecked(
    log: LogView,
    name: string,
    options?: { mayHaveGrown: boolean },
  ): Promise<CheckedFile> {
    const checksums = await this.checksumsOf(log)
    const stored = await readFileIfPresent(this.fileSystem, join(log.path, name))
    return checksums.check(name, stored, options)
  }

  /** A missing file is no cause for a warning: a crash may have prevented its write. */
  reportRebuild(log: LogView, file: string, state: CheckedFile['state']): void {
    if (state === 'missing') this.logger.info('derived-file-missing', { log: log.name, file })
    else this.logger.warn('derived-file-damaged', { log: log.name, file })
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

  /** Removes snapshots durably, after the writes that are queued. */
  removeSnapshotsAbove(log: LogView, offset: bigint): Promise<void> {
    const isAbove = (name: string) => (offsetOfFileName(name, '.snapshot') ?? -1n) > offset
    return this.#enqueue(log, async () => {
      const { names } = await this.checksumsOf(log)
      const stored = await this.fileSystem.list(log.path)
      for (const name of [...names].filter(isAbove)) this.#checksums.get(log)?.forget(name)
      await this.#remove(log, stored.filter(isAbove))
      await this.#storeChecksums(log)
      await this.fileSystem.syncDirectory(log.path)
    })
  }

  /** Removes all files of a log except its identity, durably. */
  async removeAll(log: LogView): Promise<void> {
    const isDataFile = (name: string) =>
      baseOffsetOf(name) !== undefined ||
      offsetOfFileName(name, '.snapshot') !== undefined ||
      offsetOfFileName(name, '.aborted') !== undefined ||
      name === leaderEpochCheckpointName
    await this.#remove(log, (await this.fileSystem.list(log.path)).filter(isDataFile))
    this.#checksums.set(log, new FileChecksums(log.name, undefined))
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
      this.#checksums.get(log)?.forget(name)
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
      await this.openFiles.evict(segment.path)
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
    for (const segment of segments) this.#replaced.add(segment)
    return this.#enqueue(log, async () => {
      for (const { baseOffset } of segments) {
        for (const suffix of ['.index', '.timeindex'] as const) {
          await this.fileSystem.remove(join(log.path, segmentFileName(baseOffset, suffix)))
        }
      }
    })
  }

  /** Durably removes the indexes of a closed segment that is about to grow. */
  discardIndexes(log: LogView, segment: Segment): Promise<void> {
    return this.#enqueue(log, async () => {
      const { baseOffset } = segment
      segment.indexState = 'partial'
      await this.#remove(log, [
        segmentFileName(baseOffset, '.index'),
        segmentFileName(baseOffset, '.timeindex'),
      ])
      await this.fileSystem.syncDirectory(log.path)
    })
  }

  /** Resolves when all pending writes for the log are done. */
  async waitForIdle(log: LogView): Promise<void> {
    await this.#writeQueues.drain(log)
  }

  /**
   * Prepares a log for deletion: waits for the write in flight, and drops all others. That leaves
   * the files as a crash would.
   */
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
    this.logger.error('log-unreadable', { log: log.name, err: error })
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

  /**
   * Appends `task` to the log's write queue. Errors go to `onError`. The task of a deleted log is
   * dropped, because its path is gone or belongs to a new log of the same name.
   */
  #enqueue(log: LogView, task: () => Promise<void>): Promise<void> {
    if (this.#detached.has(log)) return Promise.resolve()
    return this.#writeQueues.run(log, async () => {
      try {
        if (!this.#isStopped && !this.#detached.has(log)) await task()
      } catch (error) {
        this.#onError(error)
      }
    })
  }

  async #store(
    log: LogView,
    files: IndexFiles,
    state: CapturedState & { offset: bigint },
  ): Promise<void> {
    const checksums = await this.checksumsOf(log)
    await this.#storeIndexes(log, files)
    const producers = await state.encodeProducers()
    checksums.record(segmentFileName(state.offset, '.snapshot'), producers)
    await this.#storeChecksums(log, state.epochs)
    await this.writeSnapshot(log, state.offset, producers)
    const names = await this.fileSystem.list(log.path)
    for (const name of new Set(checksums.names).difference(new Set(names))) checksums.forget(name)
    await this.#remove(log, oldSnapshots(log, names, state.offset))
  }

  /** Only verified indexes get checksums. Partial ones would pass for complete, so none is kept. */
  async #storeIndexes(log: LogView, { state, contents }: IndexFiles): Promise<void> {
    const checksums = await this.checksumsOf(log)
    if (state === 'partial') return this.#remove(log, [...contents.keys()])
    for (const [name, content] of contents) {
      await this.#replace(log, join(log.path, name), content)
      if (state === 'verified') checksums.record(name, [content])
      else checksums.forget(name)
    }
  }

  /** Writes nothing while the epochs are unknown, so that the next load still rebuilds them. */
  async #storeChecksums(log: LogView, newEpochs?: Buffer): Promise<void> {
    const checksums = await this.checksumsOf(log)
    const epochs = newEpochs?.toString() ?? checksums.epochs
    if (epochs === undefined) return
    await this.#replace(log, join(log.path, leaderEpochCheckpointName), checksums.encode(epochs))
    checksums.epochs = epochs
  }

  /** The indexes of a segment: from memory, from its files, or rebuilt. */
  async indexesOf(log: LogView, segment: Segment): Promise<SegmentIndexes> {
    const known = segment.indexes ?? this.#rebuilds.get(segment)
    if (known !== undefined) return known
    const indexes = (await this.readIndexes(log, segment)) ?? (await this.#rebuild(log, segment))
    segment.load(indexes)
    evictOtherIndexes(log, segment)
    return indexes
  }

  /** Undefined if a file is damaged or missing. The caller must then rebuild both. */
  async readIndexes(
    log: LogView,
    segment: Segment,
    options?: { mayHaveGrown: boolean },
  ): Promise<SegmentIndexes | undefined> {
    const contents: Buffer[] = []
    for (const suffix of ['.index', '.timeindex'] as const) {
      const name = segmentFileName(segment.baseOffset, suffix)
      const { state, content } = await this.readChecked(log, name, options)
      if (content === undefined) {
        if (this.#isCurrent(log, segment)) this.reportRebuild(log, name, state)
        return undefined
      }
      if (state === 'unverified') segment.indexState = state
      contents.push(content)
    }
    return { offset: new OffsetIndex(contents[0]), time: new TimeIndex(contents[1]) }
  }

  /**
   * The largest timestamp in a segment. Retention asks for that of every segment, so the time index
   * is read at most once for this, and does not stay in memory.
   */
  async maxTimestampOf(log: LogView, segment: Segment): Promise<bigint> {
    const isKnown = segment.maxTimestamp >= 0n || segment.wasLoaded || segment.indexes !== undefined
    if (isKnown) return segment.maxTimestamp
    const name = segmentFileName(segment.baseOffset, '.timeindex')
    const { state, content } = await this.readChecked(log, name)
    if (state === 'unverified') segment.indexState = state
    if (content === undefined) await this.indexesOf(log, segment)
    else segment.loadMaxTimestamp(new TimeIndex(content))
    return segment.maxTimestamp
  }

  /** Checks the largest timestamp from an unverified index against the batches, and corrects it. */
  async confirmMaxTimestamp(log: LogView, segment: Segment): Promise<void> {
    if (segment.indexState !== 'unverified' || this.#confirmed.has(segment)) return
    if (!isSealedAndWritten(log, segment)) return
    const indexes = await this.indexesOf(log, segment)
    const lease = await this.openSegment(segment, { create: false })
    const check = hasMaxTimestamp(lease.file, readableRange(log, segment), indexes)
    if (!(await check.finally(() => lease.release())) && this.#isCurrent(log, segment)) {
      this.reportRebuild(log, segmentFileName(segment.baseOffset, '.timeindex'), 'damaged')
      await this.#rebuild(log, segment)
    }
    this.#confirmed.add(segment)
  }

  /** Concurrent readers share one scan. */
  #rebuild(log: LogView, segment: Segment): Promise<SegmentIndexes> {
    const rebuild =
      this.#rebuilds.get(segment) ??
      this.#scanAndStore(log, segment).finally(() => this.#rebuilds.delete(segment))
    this.#rebuilds.set(segment, rebuild)
    return rebuild
  }

  async #scanAndStore(log: LogView, segment: Segment): Promise<SegmentIndexes> {
    const lease = await this.openSegment(segment, { create: false })
    const isFinal = isSealedAndWritten(log, segment)
    const scan = rebuildIndexes(
      lease.file,
      readableRange(log, segment),
      log.config.indexIntervalBytes,
    )
    const { indexes, isComplete } = await scan.finally(() => lease.release())
    if (!isFinal) return indexes
    segment.indexState = isComplete ? 'verified' : 'partial'
    if (isComplete) segment.forgetMaxTimestamp()
    segment.load(indexes)
    if (this.#isCurrent(log, segment) && !log.isTruncating) this.persistIndexes(log, segment)
    return indexes
  }

  #isCurrent(log: LogView, segment: Segment): boolean {
    return log.segments.includes(segment) && !this.#replaced.has(segment)
  }
}

function isSealedAndWritten(log: LogView, segment: Segment): boolean {
  return segment !== log.activeSegment && readableBytes(log, segment) === segment.sizeBytes
}

/** Omits the newest snapshot and those at segment starts, which truncations need. */
function oldSnapshots(log: LogView, names: readonly string[], newest: bigint): string[] {
  const bases = new Set(log.segments.map((segment) => segment.baseOffset))
  return names.filter((name) => {
    const offset = offsetOfFileName(name, '.snapshot')
    return offset !== undefined && offset < newest && !bases.has(offset)
  })
}

/** Parses the base offset from a segment or index file name. */
function baseOffsetOf(name: string): bigint | undefined {
  return (
    offsetOfFileName(name, '.log') ??
    offsetOfFileName(name, '.index') ??
    offsetOfFileName(name, '.timeindex')
  )
}

function indexFilesOf({ baseOffset, indexState }: Segment, indexes: SegmentIndexes): IndexFiles {
  const contents = new Map([
    [segmentFileName(baseOffset, '.index'), Buffer.from(indexes.offset.bytes)],
    [segmentFileName(baseOffset, '.timeindex'), Buffer.from(indexes.time.bytes)],
  ])
  return { state: indexState, contents }
}

function evictOtherIndexes(log: LogView, keep: Segment): void {
  const loaded = log.segments.filter(
    (segment) => segment.indexes !== undefined && segment !== keep && segment !== log.activeSegment,
  )
  for (const segment of loaded.slice(0, Math.max(0, loaded.length - maxLoadedSealedSegments))) {
    segment.indexes = undefined
  }
}
