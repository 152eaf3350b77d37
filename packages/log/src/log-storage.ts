/**
 * The files of logs: segments, indexes, producer snapshots and leader epochs. A snapshot is written after the indexes up to its offset.
 * Everything after the last valid snapshot is rebuilt from the segments.
 */
import type { Clock, FileSystem, FileSystemError, Logger } from '@naru/base'
import { readFileIfPresent, replaceFile } from './atomic-file.ts'
import { LogDirectoryError } from './errors.ts'
import {
  deletedSuffix,
  leaderEpochCheckpointName,
  offsetOfFileName,
  segmentFileName,
} from './file-names.ts'
import type { LogEnd } from './journal/checkpoint.ts'
import type { Log } from './log.ts'
import { OffsetIndex } from './offset-index.ts'
import type { Lease, OpenFiles } from './open-files.ts'
import { join } from './paths.ts'
import { Segment } from './segment.ts'
import { TimeIndex } from './time-index.ts'
import { scanIntactBatches } from './verified-scan.ts'

/** Sealed segments of one log that keep their indexes in memory. */
const loadedSealedSegmentsMax = 4

export class LogStorage {
  readonly clock: Clock
  readonly fileSystem: FileSystem
  readonly openFiles: OpenFiles
  readonly #logger: Logger
  readonly #onError: (error: unknown) => void
  /** The last write for each log. Writes of a log run one after the other. */
  readonly #storing = new Map<Log, Promise<void>>()
  readonly #forgotten = new WeakSet<Log>()
  /** Files that were retired since the start. */
  #retiredCount = 0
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

  /** The open segment file; creates it for the first write. */
  async openSegment(segment: Segment, { create }: { create: boolean }): Promise<Lease> {
    return this.openFiles.lease(segment.path) ?? this.openFiles.open(segment.path, { create })
  }

  /** Stores the indexes of `segment` and the derived state as of now, in the background and in order. */
  persistDerived(
    log: Log,
    segment: Segment,
    captured: { producers: Buffer; epochs: Buffer },
  ): void {
    const { indexes } = segment
    // During a truncation the state may still include what is being cut.
    if (indexes === undefined || this.#forgotten.has(log) || log.isTruncating) return
    const offset = log.logEndOffset
    log.derivedOffset = offset
    const files = contentOf(indexes)
    void this.#inTurn(log, () => this.#store(log, segment, { ...captured, ...files, offset }))
  }

  /** Stores the indexes of a sealed segment, before later snapshots. */
  persistIndexes(log: Log, segment: Segment): void {
    const { indexes } = segment
    if (indexes === undefined || this.#forgotten.has(log)) return
    const files = contentOf(indexes)
    void this.#inTurn(log, () => this.#storeIndexes(log, segment, files))
    this.unloadWhenStored(log, segment)
  }

  /** Lets go of the indexes of a sealed segment, after the pending write of them. They take up to 5 MB for a GB, and most are never read. */
  unloadWhenStored(log: Log, segment: Segment): void {
    const { indexes } = segment
    if (this.#forgotten.has(log)) return
    void this.#inTurn(log, async () => {
      // After a truncation others may be in the making.
      if (segment.indexes === indexes) segment.indexes = undefined
    })
  }

  /** Stores only the leader epochs, after a truncation. */
  persistEpochs(log: Log, epochs: Buffer): void {
    const path = join(log.path, leaderEpochCheckpointName)
    void this.#inTurn(log, () => replaceFile(this.fileSystem, path, epochs))
  }

  /** Removes the files after a new end. The caller makes that durable before the log grows again. */
  async removeAbove(log: Log, end: LogEnd): Promise<void> {
    const isAbove = (name: string) => {
      const snapshot = offsetOfFileName(name, '.snapshot')
      if (snapshot !== undefined) return snapshot > end.endOffset
      return (baseOffsetOf(name) ?? -1n) > end.segmentBaseOffset
    }
    await this.#remove(log, (await this.fileSystem.list(log.path)).filter(isAbove))
  }

  /** Removes all files of a log except its identity, durably. */
  async removeAll(log: Log): Promise<void> {
    const isOfContent = (name: string) =>
      baseOffsetOf(name) !== undefined ||
      offsetOfFileName(name, '.snapshot') !== undefined ||
      name === leaderEpochCheckpointName
    await this.#remove(log, (await this.fileSystem.list(log.path)).filter(isOfContent))
    await this.fileSystem.syncDirectory(log.path)
  }

  /** Cuts the file of a segment to its size in memory, durably. */
  async cutSegment(segment: Segment): Promise<void> {
    if ((await this.fileSystem.stat(segment.path)) === undefined) return
    const lease = await this.openSegment(segment, { create: false })
    try {
      await lease.file.truncate(segment.sizeBytes)
      await lease.file.datasync()
    } finally {
      lease.release()
    }
  }

  async #remove(log: Log, names: readonly string[]): Promise<void> {
    for (const name of names) {
      const path = join(log.path, name)
      await this.fileSystem.remove(path)
      // The next file of that name is another one.
      if (name.endsWith('.log')) await this.openFiles.forget(path)
    }
  }

  /** Renames the files of a segment for removal. Returns the new names. */
  async retire(log: Log, segment: Segment): Promise<string[]> {
    const retired: string[] = []
    await this.#inTurn(log, async () => {
      for (const suffix of ['.log', '.index', '.timeindex', '.snapshot'] as const) {
        const path = join(log.path, segmentFileName(segment.baseOffset, suffix))
        if ((await this.fileSystem.stat(path)) !== undefined) {
          retired.push(await this.retireFile(path))
        }
      }
    })
    return retired
  }

  /** Renames a file to a unique name, under which the next start removes it. Returns that name. */
  async retireFile(path: string): Promise<string> {
    const retired = `${path}.${++this.#retiredCount}${deletedSuffix}`
    await this.fileSystem.rename(path, retired)
    return retired
  }

  /** Removes the indexes of segments that compaction replaces, after pending writes. */
  removeIndexes(log: Log, segments: readonly Segment[]): Promise<void> {
    return this.#inTurn(log, async () => {
      for (const { baseOffset } of segments) {
        for (const suffix of ['.index', '.timeindex'] as const) {
          await this.fileSystem.remove(join(log.path, segmentFileName(baseOffset, suffix)))
        }
      }
    })
  }

  /** Resolves when all pending writes for the log are done. */
  async settled(log: Log): Promise<void> {
    await this.#storing.get(log)
  }

  /** Before a log is deleted: waits for pending writes, and ignores later ones. */
  async forget(log: Log): Promise<void> {
    this.#forgotten.add(log)
    await this.#storing.get(log)
  }

  /** Ignores later writes: after an error they may rely on data that is missing. */
  stop(): void {
    this.#isStopped = true
  }

  isForgotten(log: Log): boolean {
    return this.#forgotten.has(log)
  }

  /** What a failed read is to those who wanted it. Another one may not fail. */
  unreadable(log: Log, error: FileSystemError): LogDirectoryError {
    this.#logger.error('log-unreadable', { log: log.name, err: error })
    return new LogDirectoryError('LOG_UNREADABLE', log.path, error.message, error)
  }

  /** Runs `work` after earlier work for the log. Errors go to the owner. */
  #inTurn(log: Log, work: () => Promise<void>): Promise<void> {
    const before = this.#storing.get(log) ?? Promise.resolve()
    const storing = before
      .then(() => (this.#isStopped ? undefined : work()))
      .catch((error: unknown) => this.#onError(error))
      .finally(() => {
        if (this.#storing.get(log) === storing) this.#storing.delete(log)
      })
    this.#storing.set(log, storing)
    return storing
  }

  async #store(
    log: Log,
    segment: Segment,
    state: { producers: Buffer; epochs: Buffer; index: Buffer; timeIndex: Buffer; offset: bigint },
  ): Promise<void> {
    await this.#storeIndexes(log, segment, state)
    await replaceFile(this.fileSystem, join(log.path, leaderEpochCheckpointName), state.epochs)
    const snapshot = join(log.path, segmentFileName(state.offset, '.snapshot'))
    await replaceFile(this.fileSystem, snapshot, state.producers)
    await this.#removeOldSnapshots(log, state.offset)
  }

  async #storeIndexes(
    log: Log,
    segment: Segment,
    { index, timeIndex }: { index: Buffer; timeIndex: Buffer },
  ): Promise<void> {
    const path = (suffix: '.index' | '.timeindex') =>
      join(log.path, segmentFileName(segment.baseOffset, suffix))
    await replaceFile(this.fileSystem, path('.index'), index)
    await replaceFile(this.fileSystem, path('.timeindex'), timeIndex)
  }

  /** Keeps the newest snapshot and those at segment starts, which truncations need. */
  async #removeOldSnapshots(log: Log, newest: bigint): Promise<void> {
    const bases = new Set(log.segments.map((segment) => segment.baseOffset))
    for (const name of await this.fileSystem.list(log.path)) {
      const offset = offsetOfFileName(name, '.snapshot')
      if (offset === undefined || offset >= newest || bases.has(offset)) continue
      await this.fileSystem.remove(join(log.path, name))
    }
  }

  /** The indexes of a segment: from memory, from its files, or rebuilt. */
  async indexesOf(log: Log, segment: Segment): Promise<NonNullable<Segment['indexes']>> {
    if (segment.indexes !== undefined) return segment.indexes
    const path = (suffix: '.index' | '.timeindex') =>
      join(log.path, segmentFileName(segment.baseOffset, suffix))
    const offset = await readFileIfPresent(this.fileSystem, path('.index'))
    const time = await readFileIfPresent(this.fileSystem, path('.timeindex'))
    const indexes =
      offset !== undefined && time !== undefined
        ? { offset: new OffsetIndex(offset), time: new TimeIndex(time) }
        : await this.#derivedIndexes(log, segment)
    segment.load(indexes)
    unloadOthers(log, segment)
    return indexes
  }

  /** The largest timestamp in a segment. Its indexes are read at most once for this. */
  async maxTimestampOf(log: Log, segment: Segment): Promise<bigint> {
    if (segment.maxTimestamp < 0n && !segment.wasLoaded) await this.indexesOf(log, segment)
    return segment.maxTimestamp
  }

  /** Beside the segment: others read it meanwhile. */
  async #derivedIndexes(log: Log, segment: Segment): Promise<NonNullable<Segment['indexes']>> {
    this.#logger.info('index-rebuilt', { log: log.name, segment: segment.path })
    const { baseOffset } = segment
    const indexes = { offset: new OffsetIndex(), time: new TimeIndex() }
    const scanned = new Segment({ directory: log.path, baseOffset, sizeBytes: 0, isNew: false })
    scanned.indexes = indexes
    const lease = await this.openSegment(segment, { create: false })
    try {
      await scanIntactBatches(lease.file, log.readableRange(segment), (header, position) => {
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

/** Of a segment or one of its indexes. */
function baseOffsetOf(name: string): bigint | undefined {
  return (
    offsetOfFileName(name, '.log') ??
    offsetOfFileName(name, '.index') ??
    offsetOfFileName(name, '.timeindex')
  )
}

function contentOf(indexes: NonNullable<Segment['indexes']>): { index: Buffer; timeIndex: Buffer } {
  return {
    index: Buffer.from(indexes.offset.bytes),
    timeIndex: Buffer.from(indexes.time.bytes),
  }
}

function unloadOthers(log: Log, keep: Segment): void {
  const loaded = log.segments.filter(
    (segment) => segment.indexes !== undefined && segment !== keep && segment !== log.activeSegment,
  )
  for (const segment of loaded.slice(0, Math.max(0, loaded.length - loadedSealedSegmentsMax))) {
    segment.indexes = undefined
  }
}
