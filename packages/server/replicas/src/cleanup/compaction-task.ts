/**
 * Compacts logs of topics with `cleanup.policy=compact`, every `log.cleaner.backoff.ms`, the
 * dirtiest log first.
 */

import { runSliced } from '@naru/async'
import { type Clock, type Logger, max, min, type Random, type Timer, TimeSlicer } from '@naru/base'
import {
  batchAt,
  type CompactionLimits,
  type Compactor,
  type DirtyRange,
  describeSegments,
  dirtyRange,
  type Log,
  LogDirectoryError,
  type RetainedSegment,
  segmentOf,
} from '@naru/log'
import { type CompactionConfig, isError } from '@naru/model'
import { entriesPerStep, type ProducerState } from '@naru/partition'
import { maxTimestampAt, noTimestamp } from '@naru/records'
import type { LocalReplica } from '../partitions/local-replica.ts'

interface CleanerConfig {
  readonly intervalMs: number
  /** `log.cleaner.threads` */
  readonly threads: number
  /** The limits of each cleaner thread. */
  readonly limits: CompactionLimits
}

export interface CompactionTaskOptions {
  readonly partitions: { all(): Iterable<LocalReplica> }
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** Called before each use: the values are dynamic. */
  readonly cleanerConfig: () => CleanerConfig
  /** Whether the tombstones and markers of the partition must outlast their delete horizon. */
  readonly hasLaggingReplica: (replica: LocalReplica) => boolean
  readonly openCompactor: () => Compactor
}

interface DirtyLog {
  readonly replica: LocalReplica
  readonly range: DirtyRange
  readonly config: CompactionConfig
}

export class CompactionTask {
  readonly #options: CompactionTaskOptions
  readonly #slicer: TimeSlicer
  readonly #compactors = new Set<Compactor>()
  /** Logs that are corrupt or use an unknown codec. They are not retried. */
  readonly #uncleanable = new WeakSet<Log>()
  #timer: Timer | undefined
  #running: Promise<void> | undefined
  #isStopped = false

  constructor(options: CompactionTaskOptions) {
    this.#options = options
    this.#slicer = new TimeSlicer(options.clock)
  }

  start(): void {
    const { clock, cleanerConfig } = this.#options
    this.#timer = clock.setTimer(cleanerConfig().intervalMs, () => {
      this.#timer = undefined
      this.#running = this.runOnce().finally(() => {
        if (!this.#isStopped) this.start()
      })
    })
  }

  /** Restarts a pending wait after the interval changed. */
  reschedule(): void {
    if (this.#timer === undefined || this.#isStopped) return
    this.#timer.cancel()
    this.start()
  }

  /** Aborts running compactions, leaving their logs unchanged. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    for (const compactor of this.#compactors) await compactor.close()
    await this.#running
  }

  async runOnce(): Promise<void> {
    const due: DirtyLog[] = []
    for (const replica of this.#options.partitions.all()) {
      if (this.#slicer.shouldYield()) await this.#slicer.yield()
      if (this.#isStopped) return
      const { disk } = replica.directory
      if (replica.config.compaction === undefined || disk.isStalled || replica.isHeld) continue
      const scan = this.#unlessFailed(replica, () => this.#dirtyLog(replica))
      const dirty = await disk.unlessStalled(scan)
      const isRequested = replica.log.compactionTarget > replica.log.cleanOffset
      if (dirty !== undefined && (dirty.range.isDue || isRequested)) due.push(dirty)
    }
    due.sort((a, b) => b.range.dirtyRatio - a.range.dirtyRatio)
    const threads = Math.min(this.#options.cleanerConfig().threads, due.length)
    await Promise.all(Array.from({ length: threads }, () => this.#compactAll(due)))
  }

  async #compactAll(due: DirtyLog[]): Promise<void> {
    if (this.#isStopped) return
    const compactor = this.#options.openCompactor()
    this.#compactors.add(compactor)
    for (let next = due.shift(); next !== undefined && !this.#isStopped; next = due.shift()) {
      const dirty = next
      await this.#unlessFailed(dirty.replica, () => this.#compact(dirty, compactor))
    }
    this.#compactors.delete(compactor)
    await compactor.close()
  }

  async #compact({ replica, range, config }: DirtyLog, compactor: Compactor): Promise<void> {
    const { clock, random, logger, cleanerConfig, hasLaggingReplica } = this.#options
    const { log, directory } = replica
    if (log.compactionPauses > 0 || directory.disk.isStalled || replica.isHeld) return
    const before = log.sizeBytes
    const startMs = clock.monotonic()
    const outcome = await directory.compact(
      log,
      {
        limits: cleanerConfig().limits,
        seed: random.bytes(8),
        ...(await producerRetention(replica, this.#slicer)),
        hasLaggingReplica: hasLaggingReplica(replica),
        nowMs: replica.deps.clusterTime.expiryTimeMs(),
        deleteRetentionMs: config.deleteRetentionMs,
        endOffset: range.endOffset,
      },
      compactor,
    )
    const ms = Math.round(clock.monotonic() - startMs)
    const details = { log: log.name, ms, bytes: before, bytesAfter: log.sizeBytes }
    if (outcome === 'full') logger.warn('log-not-compacted', { ...details, reason: 'disk full' })
    else logger.info(outcome === 'done' ? 'log-compacted' : 'log-compaction-aborted', details)
    if (log.skippedBatch === undefined) return
    const { offset, reason } = log.skippedBatch
    const hint = `Tombstones do not expire. If the batch is too large, restart the broker with a higher memory limit`
    logger.warn('batch-not-compacted', { log: log.name, offset: `${offset}`, reason, hint })
  }

  /** Undefined when there is nothing to compact. */
  async #dirtyLog(replica: LocalReplica): Promise<DirtyLog | undefined> {
    const { log, isOnline } = replica
    const config = replica.config.compaction
    if (config === undefined || !isOnline || log.logStartOffset === log.logEndOffset) {
      return undefined
    }
    await replica.open()
    const role = replica.readable({ allowFollower: true })
    if (isError(role) || log.damage.isStateIncomplete) return undefined
    const nowMs = replica.deps.clusterTime.expiryTimeMs()
    maybeRoll(log, config, nowMs)
    if (log.segments.length === 1) return undefined
    const segments = await describeSegments(log, { removalAgeMs: config.minLagMs || -1 })
    const range = dirtyRange(segments, config, {
      cleanOffset: log.cleanOffset,
      committedOffset: min(role.lastStableOffset, log.compactionLimit ?? role.lastStableOffset),
      oldestDirtyMs: await oldestDirtyMs(log, segments, config),
      nowMs,
    })
    return range === undefined ? undefined : { replica, range, config }
  }

  /** A failure of one log does not stop the others. */
  async #unlessFailed<T>(replica: LocalReplica, work: () => Promise<T>): Promise<T | undefined> {
    const { log } = replica
    if (this.#uncleanable.has(log) || log.damage.ranges.length > 0) return undefined
    const { foundCount } = log.damage
    try {
      return await work()
    } catch (error) {
      if (!replica.isOnline || replica.isRemoved) return undefined
      const isTransient = error instanceof LogDirectoryError && error.code === 'LOG_UNREADABLE'
      // Compaction resumes once the damage that it has met is repaired.
      if (!isTransient && log.damage.foundCount === foundCount) this.#uncleanable.add(log)
      this.#options.logger.error('log-compaction-failed', { log: log.name, err: error })
      return undefined
    }
  }
}

/**
 * Rolls an active segment older than `max.compaction.lag.ms` or below the compaction target, since
 * only closed segments are compacted.
 */
function maybeRoll(log: Log, { maxLagMs }: CompactionConfig, nowMs: number): void {
  const { firstTimestamp = noTimestamp, firstAppendMs = nowMs } = log.activeSegment
  const oldestMs = firstTimestamp >= 0n ? Number(firstTimestamp) : firstAppendMs
  if (nowMs - oldestMs > maxLagMs || log.compactionTarget > log.activeSegment.baseOffset) log.roll()
}

/** Time of the first uncompacted record. Undefined without one, or without a maximum lag. */
async function oldestDirtyMs(
  log: Log,
  segments: readonly RetainedSegment[],
  { maxLagMs }: CompactionConfig,
): Promise<number | undefined> {
  if (maxLagMs > Number.MAX_SAFE_INTEGER) return undefined
  const offset = max(log.cleanOffset, log.logStartOffset)
  const batch = await batchAt(log, offset)
  if (batch === undefined) return undefined
  const timestamp = maxTimestampAt(batch, 0)
  if (timestamp >= 0n) return Number(timestamp)
  const { baseOffset, firstAppendMs } = segmentOf(log, offset)
  return (
    firstAppendMs ??
    segments.find((segment) => segment.baseOffset === baseOffset)?.largestTimestampMs
  )
}

async function producerRetention(
  replica: LocalReplica,
  slicer: TimeSlicer,
): Promise<{ producerBatchOffsets: BigInt64Array; markerEpochs: BigInt64Array }> {
  const steps = lastWrites(await replica.producers())
  const { batchOffsets, markerEpochs } = await runSliced(steps, slicer)
  return { producerBatchOffsets: batchOffsets, markerEpochs }
}

/**
 * The base offset of each producer's last batch, or its id and epoch if that epoch has only a
 * marker. These are retained, because recovery may rebuild producer state from them.
 */
function* lastWrites(producers: ProducerState) {
  const batchOffsets = new BigInt64Array(producers.entryCount)
  const markerEpochs = new BigInt64Array(2 * producers.entryCount)
  let batchCount = 0
  let markerCount = 0
  for (const { producerId, epoch, batches } of producers.entries()) {
    const last = batches.at(-1)
    if (last !== undefined) batchOffsets[batchCount++] = last.baseOffset
    else markerEpochs.set([producerId, BigInt(epoch)], 2 * markerCount++)
    if ((batchCount + markerCount) % entriesPerStep === 0) yield
  }
  return {
    batchOffsets: batchOffsets.slice(0, batchCount),
    markerEpochs: markerEpochs.slice(0, 2 * markerCount),
  }
}
