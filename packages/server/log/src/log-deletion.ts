import type { DelayedRemovals } from './delayed-removals.ts'
import type { FutureDirectory } from './directories/partition-directories.ts'
import { type QuarantineSuffix, quarantinePath } from './directories/quarantine.ts'
import type { DirectoryHealth } from './directory-health.ts'
import type { Log } from './log.ts'
import type { LogDirectoryOptions } from './log-directory-options.ts'
import { join } from './paths.ts'
import type { Segment } from './segment.ts'
import type { WritePipeline } from './write-pipeline.ts'

/**
 * An active segment whose records are all deleted is closed from this size on. Streams purges its
 * repartition topics all the time, and would otherwise get a new segment with each purge.
 */
const minRollBytes = 1 << 20

interface DeletionDependencies {
  readonly pipeline: WritePipeline
  readonly health: DirectoryHealth
  readonly removals: DelayedRemovals
  readonly checkpoint: () => Promise<void>
}

/** Crash-safe deletion of logs and their oldest segments. The caller serializes calls per log. */
export class LogDeletion {
  readonly #options: LogDirectoryOptions
  readonly #pipeline: WritePipeline
  readonly #health: DirectoryHealth
  readonly #removals: DelayedRemovals
  readonly #checkpoint: () => Promise<void>

  constructor(options: LogDirectoryOptions, deps: DeletionDependencies) {
    this.#options = options
    this.#pipeline = deps.pipeline
    this.#health = deps.health
    this.#removals = deps.removals
    this.#checkpoint = deps.checkpoint
  }

  /** Calls `onRenamed` once the rename is durable, so that checkpoints may omit the log. */
  async deleteLog(log: Log, suffix: QuarantineSuffix, onRenamed: () => void): Promise<void> {
    log.isPaused = true
    await this.#pipeline.groupCommit.waitForIdle(log)
    const unique = this.#options.random.bytes(16).toString('hex')
    const { fileSystem, openFiles } = this.#options
    const renamedPath = quarantinePath(log.path, { suffix, unique })
    await this.#pipeline.flusher.remove(log, async () => {
      await this.#pipeline.storage.detach(log)
      await this.#health.guard(fileSystem.rename(log.path, renamedPath))
      await openFiles.evictDirectory(log.path)
      await this.#health.guard(fileSystem.syncDirectory(this.#options.path))
      onRenamed()
    })
    if (suffix === 'delete') this.#removals.add(log.config.fileDeleteDelayMs, renamedPath)
  }

  async deleteFuture({ name, path }: FutureDirectory): Promise<void> {
    const { fileSystem, random, path: parent } = this.#options
    const unique = random.bytes(16).toString('hex')
    const options = { suffix: 'delete', unique } as const
    const renamedPath = quarantinePath(join(parent, name), options)
    await this.#health.guard(fileSystem.rename(path, renamedPath))
    await this.#health.guard(fileSystem.syncDirectory(parent))
    this.#removals.add(0, renamedPath)
  }

  /**
   * Makes `offset` the durable log start offset, and then queues the deletion of the segments below
   * it. Returns those deletions. The next mutation need not wait for them, because the write queue
   * of the log orders them with its own changes to the files.
   */
  async deleteRecords(log: Log, offset: bigint): Promise<Promise<void>[]> {
    // An earlier mutation may have advanced the start offset or truncated the log below `offset`.
    const isDone = offset <= log.logStartOffset && !log.hasSegmentBelowStart
    if (offset > log.logEndOffset || isDone) return []
    log.advanceStartOffset(offset)
    // Only closed segments are removed, and further appends would keep this one on the disk.
    const isReclaimable = offset === log.logEndOffset && log.activeSegment.sizeBytes >= minRollBytes
    if (isReclaimable && log.isLoaded) log.roll()
    await this.#pipeline.flusher.flush(log)
    // The checkpoint refers to this segment or a later one, even after further appends.
    const { segmentBaseOffset } = this.#pipeline.flusher.recoveryPointOf(log)
    await this.#checkpoint()
    const segments = log.dropSegmentsBelowStart(segmentBaseOffset)
    // Renaming hundreds of segments takes seconds. Until the confirmation, a client that asks for
    // the earliest offset gets the old one, which it can no longer read.
    log.confirmStartOffset()
    return segments.map((segment) => this.#scheduleSegmentDeletion(log, segment))
  }

  /**
   * Renames the files of a segment at once, and removes them later, since readers may still use
   * them.
   */
  async #scheduleSegmentDeletion(log: Log, segment: Segment): Promise<void> {
    const renamedPaths = await this.#pipeline.storage.markSegmentDeleted(log, segment)
    for (const path of renamedPaths) this.#removals.add(log.config.fileDeleteDelayMs, path)
  }
}
