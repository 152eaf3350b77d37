/**
 * Deletes the oldest segments of partitions that exceed `retention.ms` or `retention.bytes`.
 *
 * The task checks all partitions every `log.retention.check.interval.ms`, and sooner when a limit
 * is lowered or space runs out. Only a leader decides what to delete. It advances the log start
 * offset, which its followers adopt. The segment that receives appends (the active segment) cannot
 * be deleted, so the task *rolls* the log to a new segment when that one has expired.
 *
 * An expired record may still be needed. A queue (a share group) keeps the records that it has not
 * finished beyond the age limit, though not beyond the size limit. For a tiered topic, this task
 * applies only `local.retention.*`, which waits for the upload to the object store. The remote log
 * applies the total limits, which may also delete records that were never uploaded.
 *
 * Nothing expires by age unless the other brokers confirm this broker's clock.
 *
 * Invariant: retention deletes only committed records (those below the high watermark), and local
 * retention only records whose upload is confirmed.
 *
 * Example: segments start at the offsets 0, 100, 200 and 300, the first three are too old, and the
 * high watermark is 350. The log start offset normally becomes 300. It becomes 200 if the topic is
 * tiered and uploaded up to 200, and 100 if instead a queue has yet to finish offset 150.
 */

import { mapConcurrently, runSliced } from '@naru/async'
import {
  assert,
  type Clock,
  crashOnAssertion,
  type Logger,
  min,
  type Timer,
  TimeSlicer,
} from '@naru/base'
import {
  describeSegments,
  expiredOffset,
  isActiveSegmentExpired,
  isRetentionLowered,
  type LogDirectory,
  LogDirectoryError,
  type RetainedSegment,
} from '@naru/log'
import type { TopicConfig } from '@naru/model'
import type { LocalReplica } from '../partitions/local-replica.ts'
import type { Partitions } from '../partitions/partitions.ts'
import type { QueuePositions } from '../partitions/queue-positions.ts'
import { advanceStartOffset } from '../partitions/record-deletion.ts'
import { parallelLogs } from '../partitions/replica-logs.ts'

interface RetentionTaskOptions {
  readonly partitions: Partitions
  readonly clock: Clock
  readonly logger: Logger
  readonly intervalMs: number
  /** `producer.id.expiration.ms` */
  readonly producerExpirationMs: () => number
}

interface Expiry {
  readonly queues: QueuePositions
  readonly segments: readonly RetainedSegment[]
  /**
   * Returns the new log start offset, given the oldest offset that a queue has not finished.
   * Returns 0, which deletes nothing, if this broker has lost the leadership in the meantime.
   */
  startFor(unfinishedOffset?: bigint): bigint
}

/** Minimum time between expedited checks. */
const minIntervalMs = 3_000
/**
 * One check after a limit is lowered is not enough: the last records expire a little later, a
 * deletion lets full followers advance the high watermark, and leaders move. The check is repeated
 * after this share of the time since the change, until the periodic ones are as frequent.
 */
const recheck = { share: 1 / 4, minDelayMs: 500 }

export class RetentionTask {
  readonly #options: RetentionTaskOptions
  readonly #slicer: TimeSlicer
  #timer: Timer | undefined
  #running: Promise<void> | undefined
  /**
   * The check in progress for each directory. A run does not wait for a stalled disk, so its check
   * may still be here when the next run starts, which then skips that directory.
   */
  readonly #checks = new Map<LogDirectory, Promise<void>>()
  /** When a limit of each replica was lowered. Includes followers, which may come to lead. */
  readonly #lowered = new Map<LocalReplica, number>()
  /** The replicas in `#lowered` that have not used their one forced roll. See `mustRoll`. */
  readonly #unrolled = new Set<LocalReplica>()
  /**
   * The replicas for which `#deleteFinished` is running. The value is undefined while it waits for
   * the positions of the queues, and is then the deletion, for which `stop` must wait.
   */
  readonly #deferred = new Map<LocalReplica, Promise<void> | undefined>()
  #lastLoweredMs = 0
  /** When the next check of all replicas is due, and that of the lowered ones. */
  readonly #dueMs = { all: Number.POSITIVE_INFINITY, lowered: Number.POSITIVE_INFINITY }
  #lastRunMs = Number.NEGATIVE_INFINITY
  #isStopped = false

  constructor(options: RetentionTaskOptions) {
    this.#options = options
    this.#slicer = new TimeSlicer(options.clock)
  }

  start(): void {
    const { clock, intervalMs } = this.#options
    this.#dueMs.all = clock.monotonic() + intervalMs
    this.#schedule()
  }

  /** Runs the next check early, because disk space or room for producers is needed. */
  expedite(): void {
    const nowMs = this.#options.clock.monotonic()
    if (this.#timer === undefined || nowMs < this.#lastRunMs + minIntervalMs) return
    this.#advance('all', nowMs)
  }

  /** Checks a replica soon if one of its limits was lowered. */
  onConfigChanged(replica: LocalReplica, before: TopicConfig): void {
    const { config, isTiered } = replica
    const isLowered =
      isRetentionLowered(before, config) ||
      (isTiered && isRetentionLowered(before.tiering.localRetention, config.tiering.localRetention))
    if (!isLowered) return
    this.#lastLoweredMs = this.#options.clock.monotonic()
    this.#lowered.set(replica, this.#lastLoweredMs)
    this.#unrolled.add(replica)
    this.#advance('lowered', this.#lastLoweredMs + recheck.minDelayMs)
  }

  #advance(check: 'all' | 'lowered', dueMs: number): void {
    if (dueMs >= this.#dueMs[check]) return
    this.#dueMs[check] = dueMs
    this.#schedule()
  }

  #schedule(): void {
    if (this.#running !== undefined || this.#isStopped) return
    const { clock } = this.#options
    const { all, lowered } = this.#dueMs
    this.#timer?.cancel()
    this.#timer = clock.setTimer(Math.max(0, Math.min(all, lowered) - clock.monotonic()), () => {
      this.#running = (all <= lowered ? this.#runAll() : this.#runLowered()).finally(() => {
        this.#running = undefined
        this.#schedule()
      })
    })
  }

  async #runAll(): Promise<void> {
    await this.runOnce()
    this.#lastRunMs = this.#options.clock.monotonic()
    this.#dueMs.all = this.#lastRunMs + this.#options.intervalMs
  }

  async #runLowered(): Promise<void> {
    await this.runOnce(this.#recentlyLowered())
    const nowMs = this.#options.clock.monotonic()
    const delayMs = Math.max(recheck.minDelayMs, (nowMs - this.#lastLoweredMs) * recheck.share)
    this.#dueMs.lowered = this.#lowered.size > 0 ? nowMs + delayMs : Number.POSITIVE_INFINITY
  }

  *#recentlyLowered(): Generator<LocalReplica> {
    const { clock, intervalMs } = this.#options
    const oldestMs = clock.monotonic() - intervalMs / recheck.share
    for (const [replica, loweredMs] of this.#lowered) {
      if (replica.isRemoved || loweredMs < oldestMs) {
        this.#lowered.delete(replica)
        this.#unrolled.delete(replica)
      }
      yield replica
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#timer = undefined
    await this.#running
    await Promise.all(this.#checks.values())
    await Promise.allSettled(this.#deferred.values())
  }

  async runOnce(selected: Iterable<LocalReplica> = this.#options.partitions.all()): Promise<void> {
    const byDirectory = await runSliced(groupByDirectory(selected), this.#slicer)
    for (const [directory, replicas] of byDirectory) {
      if (this.#checks.has(directory)) continue
      const check = this.#check(replicas).finally(() => this.#checks.delete(directory))
      this.#checks.set(directory, check)
      check.catch(crashOnAssertion)
      await directory.disk.unlessStalled(check)
    }
  }

  /**
   * Checks the replicas of one directory concurrently. Each deletion waits for a write of the
   * directory's checkpoint file, which lists every log, and concurrent deletions share that write.
   */
  async #check(replicas: readonly LocalReplica[]): Promise<void> {
    await mapConcurrently(replicas, parallelLogs, async (replica) => {
      if (this.#slicer.shouldYield()) await this.#slicer.yield()
      if (replica.isRemoved || this.#isStopped) return
      await this.#apply(replica).catch((error: unknown) => this.#onFailure(replica, error))
      replica.deps.queues?.()?.review(replica).catch(crashOnAssertion)
    })
  }

  #onFailure({ log, isRemoved }: LocalReplica, error: unknown): void {
    if (!(error instanceof LogDirectoryError)) throw error
    if (!isRemoved) this.#options.logger.warn('retention-failed', { log: log.name, err: error })
  }

  async #apply(replica: LocalReplica): Promise<void> {
    const { log, isTiered, config } = replica
    await replica.expireProducers(this.#options.producerExpirationMs())
    const policy = () => (isTiered ? config.tiering.localRetention : replica.config)
    if (!replica.isOnline || (!isTiered && config.retentionMs < 0 && config.retentionBytes < 0))
      return
    // Avoids loading an empty log.
    if (!isTiered && log.logStartOffset === log.logEndOffset) return
    const leader = await replica.open()
    await replica.deps.appendTimes?.apply(replica)
    // Followers adopt the leader's log start offset.
    if (leader === undefined) return
    replica.remoteLog?.applyRetention()
    const nowMs = replica.deps.clusterTime.expiryTimeMs()
    // An uploaded record with a future timestamp must not stay on the disk (KAFKA-20609).
    const maxTimestampMs = isTiered ? this.#options.clock.now() : undefined
    const { retentionMs: removalAgeMs, countsFromAppend } = policy()
    const dating = { maxTimestampMs, removalAgeMs, countsFromAppend }
    let segments = await describeSegments(log, dating)
    const active = segments.at(-1)
    if (active === undefined) return
    const isIdle = log.confirmedOffset === log.logEndOffset
    // Operators lower a limit to free a full disk, and a follower with a full disk is out of sync.
    // The active segment would not expire while it receives writes, so it is rolled once.
    const mustRoll = replica.isUnderReplicated && this.#unrolled.delete(replica)
    // The decision to roll uses the topic's total size limit. With `local.retention.bytes=0`, the
    // local limit would cause a roll, and so an upload, at every check.
    const rollPolicy = { ...policy(), retentionBytes: config.retentionBytes }
    if (mustRoll || (isIdle && isActiveSegmentExpired(active, rollPolicy, nowMs))) {
      log.roll()
      segments = await describeSegments(log, dating)
    }
    if (replica.isTiered !== isTiered || replica.leader !== leader) return
    // The disk has the only copy of what is not uploaded (T4, docs/internals/TIERED-STORAGE.md).
    const uploadedOffset = isTiered ? (replica.remoteLog?.range?.endOffset ?? 0n) : undefined
    const deletable = min(leader.highWatermark, uploadedOffset ?? leader.highWatermark)
    const isShortOfSpace = (replica.directory.reserve?.shortfallBytes ?? 0) > 0
    const highWatermark = isShortOfSpace
      ? deletable
      : leader.holds.limit(deletable, this.#options.clock.monotonic())
    const startFor = (unfinishedOffset?: bigint) => {
      if (replica.isTiered !== isTiered || replica.leader !== leader) return 0n
      const start = expiredOffset(segments, policy(), { nowMs, highWatermark, unfinishedOffset })
      assert(
        start <= leader.highWatermark && start <= (uploadedOffset ?? start),
        () =>
          `Retention of ${log.name} up to ${start} includes records that are not committed or not uploaded`,
      )
      return start
    }
    // A new follower begins with the snapshot at the local start offset. If that were still queued,
    // the start could move on before each attempt, and the follower would never catch up.
    if (isTiered && startFor() > log.logStartOffset) await log.storage.waitForIdle(log)
    // Queues can read uploaded records from the store, so they do not delay a tiered topic.
    const queues = isTiered ? undefined : replica.deps.queues?.()
    if (!queues?.mayHaveQueues(replica.topicId)) return this.#delete(replica, segments, startFor())
    // First delete what the size limit requires even if the queues have finished nothing.
    await this.#delete(replica, segments, startFor(0n))
    if (startFor() <= log.logStartOffset || this.#deferred.has(replica)) return
    this.#deleteFinished(replica, { queues, segments, startFor }).catch(crashOnAssertion)
  }

  /**
   * Asks the queues' coordinators how far they have got, and deletes the expired records that they
   * have finished. The check does not await this, so an unavailable coordinator cannot delay it.
   */
  async #deleteFinished(replica: LocalReplica, { queues, segments, startFor }: Expiry) {
    this.#deferred.set(replica, undefined)
    try {
      const start = startFor(await queues.unfinishedOffset(replica, startFor()))
      if (this.#isStopped || replica.isRemoved || start <= replica.log.logStartOffset) return
      const deletion = this.#delete(replica, segments, start)
      this.#deferred.set(replica, deletion)
      await deletion
    } catch (error) {
      this.#onFailure(replica, error)
    } finally {
      this.#deferred.delete(replica)
    }
  }

  async #delete(replica: LocalReplica, segments: readonly RetainedSegment[], start: bigint) {
    const { log } = replica
    const count = segments.slice(1).filter(({ baseOffset }) => baseOffset <= start).length
    if (count === 0 && start <= log.logStartOffset) return
    await advanceStartOffset(replica, start)
    this.#options.logger.info('segments-deleted', { log: log.name, count, start })
  }
}

function* groupByDirectory(replicas: Iterable<LocalReplica>) {
  const groups = new Map<LogDirectory, LocalReplica[]>()
  for (const replica of replicas) {
    const group = groups.get(replica.directory) ?? []
    group.push(replica)
    groups.set(replica.directory, group)
    yield
  }
  return groups
}
