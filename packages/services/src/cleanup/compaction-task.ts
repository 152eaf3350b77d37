/** Compacts logs of topics with `cleanup.policy=compact`, every `log.cleaner.backoff.ms`, the dirtiest log first. */
import { type Clock, type Logger, max, type Random, type Timer } from '@naru/base'
import {
  batchAt,
  type CompactionLimits,
  type Compactor,
  type DirtyRange,
  dirtyRange,
  type Log,
  LogDirectoryError,
  type RetainedSegment,
  segmentFacts,
} from '@naru/log'
import type { CompactionConfig } from '@naru/model'
import { maxTimestampAt, noTimestamp } from '@naru/records'
import type { PartitionHost } from '../partitions/partition-host.ts'
import type { Partitions } from '../partitions/partitions.ts'

interface CleanerConfig {
  readonly intervalMs: number
  /** `log.cleaner.threads` */
  readonly threads: number
  /** Of each thread. */
  readonly limits: CompactionLimits
}

export interface CompactionTaskOptions {
  readonly partitions: Pick<Partitions, 'all'>
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** Called before each use: the values are dynamic. */
  readonly cleanerConfig: () => CleanerConfig
  readonly openCompactor: () => Compactor
}

interface DirtyLog {
  readonly host: PartitionHost
  readonly range: DirtyRange
  readonly config: CompactionConfig
}

export class CompactionTask {
  readonly #options: CompactionTaskOptions
  readonly #compactors = new Set<Compactor>()
  /** Logs that cannot be compacted, since they are damaged or have an unknown codec. They are not tried again. */
  readonly #failed = new WeakSet<Log>()
  #timer: Timer | undefined
  #running: Promise<void> | undefined
  #isStopped = false

  constructor(options: CompactionTaskOptions) {
    this.#options = options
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

  /** Aborts a compaction, which leaves its log as it was. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    for (const compactor of this.#compactors) await compactor.close()
    await this.#running
  }

  async runOnce(): Promise<void> {
    const due: DirtyLog[] = []
    for (const host of this.#options.partitions.all()) {
      const dirty = await this.#unlessFailed(host, () => this.#dirtyLog(host))
      if (dirty?.range.isDue === true) due.push(dirty)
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
      await this.#unlessFailed(dirty.host, () => this.#compact(dirty, compactor))
    }
    this.#compactors.delete(compactor)
    await compactor.close()
  }

  async #compact({ host, range, config }: DirtyLog, compactor: Compactor): Promise<void> {
    const { clock, random, logger, cleanerConfig } = this.#options
    const { log, directory } = host
    const before = log.sizeBytes
    const beganMs = clock.monotonic()
    const outcome = await directory.compact(
      log,
      {
        limits: cleanerConfig().limits,
        seed: random.bytes(8),
        producedAt: await newestBatches(host),
        nowMs: clock.now(),
        deleteRetentionMs: config.deleteRetentionMs,
        endOffset: range.endOffset,
      },
      compactor,
    )
    const ms = Math.round(clock.monotonic() - beganMs)
    const details = { log: log.name, ms, bytes: before, bytesNow: log.sizeBytes }
    if (outcome === 'full') logger.warn('log-not-compacted', { ...details, reason: 'disk full' })
    else logger.info(outcome === 'done' ? 'log-compacted' : 'log-compaction-void', details)
  }

  /** Undefined when there is nothing to compact. */
  async #dirtyLog(host: PartitionHost): Promise<DirtyLog | undefined> {
    const { log, isOnline } = host
    const config = host.config.compaction
    if (config === undefined || !isOnline || log.logStartOffset === log.logEndOffset) {
      return undefined
    }
    await host.open()
    const replica = host.readable({ ofFollowers: true })
    if (!('isLeader' in replica)) return undefined
    const nowMs = this.#options.clock.now()
    rollOld(log, config, nowMs)
    if (log.segments.length === 1) return undefined
    const segments = await segmentFacts(log)
    const range = dirtyRange(segments, config, {
      cleanOffset: log.cleanOffset,
      committedOffset: replica.lastStableOffset,
      oldestDirtyMs: await oldestDirtyMs(log, segments, config),
      nowMs,
    })
    return range === undefined ? undefined : { host, range, config }
  }

  /** A failure of one log does not stop the others. */
  async #unlessFailed<T>(host: PartitionHost, work: () => Promise<T>): Promise<T | undefined> {
    const { log } = host
    if (this.#failed.has(log)) return undefined
    try {
      return await work()
    } catch (error) {
      if (!host.isOnline) return undefined
      const isPassing = error instanceof LogDirectoryError && error.code === 'LOG_UNREADABLE'
      if (!isPassing) this.#failed.add(log)
      this.#options.logger.error('log-compaction-failed', { log: log.name, err: error })
      return undefined
    }
  }
}

/** Closes an old active segment, since only closed ones are compacted. */
function rollOld(log: Log, { maxLagMs }: CompactionConfig, nowMs: number): void {
  const { firstTimestamp = noTimestamp, firstAppendMs = nowMs } = log.activeSegment
  const oldestMs = firstTimestamp >= 0n ? Number(firstTimestamp) : firstAppendMs
  if (nowMs - oldestMs > maxLagMs) log.roll()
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
  const { baseOffset, firstAppendMs } = log.segmentOf(offset)
  return firstAppendMs ?? segments.find((segment) => segment.baseOffset === baseOffset)?.newestMs
}

/** The first offset of each producer's newest batch. These batches stay, since a start may restore the producers from them. */
async function newestBatches(host: PartitionHost): Promise<bigint[]> {
  const producers = await host.producers()
  return [...producers.entries()].flatMap(({ batches }) => batches.at(-1)?.baseOffset ?? [])
}
