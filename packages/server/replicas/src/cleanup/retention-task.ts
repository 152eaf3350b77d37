/** Deletes expired segments, every `log.retention.check.interval.ms`. */
import { mapConcurrently, runSliced } from '@naru/async'
import { type Clock, crashOnAssertion, type Logger, min, type Timer, TimeSlicer } from '@naru/base'
import {
  describeSegments,
  expiredSegments,
  isActiveSegmentExpired,
  type LogDirectory,
  LogDirectoryError,
} from '@naru/log'
import type { LocalReplica } from '../partitions/local-replica.ts'
import type { Partitions } from '../partitions/partitions.ts'
import { advanceStartOffset } from '../partitions/record-deletion.ts'
import { parallelLogs } from '../partitions/replica-logs.ts'
import { retentionPolicyOf } from './retention-policy.ts'

interface RetentionTaskOptions {
  readonly partitions: Partitions
  readonly clock: Clock
  readonly logger: Logger
  readonly intervalMs: number
  /** `producer.id.expiration.ms` */
  readonly producerExpirationMs: () => number
}

/** Minimum time between expedited checks. */
const minIntervalMs = 3_000

export class RetentionTask {
  readonly #options: RetentionTaskOptions
  readonly #slicer: TimeSlicer
  #timer: Timer | undefined
  #running: Promise<void> | undefined
  /** The checks in progress. That of a stalled directory outlasts its run. */
  readonly #checks = new Map<LogDirectory, Promise<void>>()
  #lastRunMs = Number.NEGATIVE_INFINITY
  #isStopped = false

  constructor(options: RetentionTaskOptions) {
    this.#options = options
    this.#slicer = new TimeSlicer(options.clock)
  }

  start(): void {
    const { clock, intervalMs } = this.#options
    this.#timer = clock.setTimer(intervalMs, () => this.#run())
  }

  /** Runs the next check early, because disk space or room for producers is needed. */
  expedite(): void {
    if (this.#timer === undefined || this.#running !== undefined) return
    if (this.#options.clock.monotonic() < this.#lastRunMs + minIntervalMs) return
    this.#timer.cancel()
    this.#run()
  }

  #run(): void {
    this.#running = this.runOnce().finally(() => {
      this.#running = undefined
      this.#lastRunMs = this.#options.clock.monotonic()
      if (this.#timer !== undefined) this.start()
    })
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#timer = undefined
    await this.#running
    await Promise.all(this.#checks.values())
  }

  async runOnce(): Promise<void> {
    const byDirectory = await runSliced(groupByDirectory(this.#options.partitions), this.#slicer)
    for (const [directory, replicas] of byDirectory) {
      if (this.#checks.has(directory)) continue
      const check = this.#check(replicas).finally(() => this.#checks.delete(directory))
      this.#checks.set(directory, check)
      check.catch(crashOnAssertion)
      await directory.disk.unlessStalled(check)
    }
  }

  /** A deletion waits for a checkpoint, which lists every log. Concurrent deletions share one. */
  async #check(replicas: readonly LocalReplica[]): Promise<void> {
    await mapConcurrently(replicas, parallelLogs, async (replica) => {
      if (this.#slicer.shouldYield()) await this.#slicer.yield()
      if (replica.isRemoved || this.#isStopped) return
      try {
        await this.#apply(replica)
      } catch (error) {
        if (!(error instanceof LogDirectoryError)) throw error
        this.#options.logger.warn('retention-failed', { log: replica.log.name, err: error })
      }
    })
  }

  async #apply(replica: LocalReplica): Promise<void> {
    const { log, isTiered, config } = replica
    await replica.expireProducers(this.#options.producerExpirationMs())
    // A retention hold does not apply to the local copies of uploaded records.
    const policy = () => (isTiered ? config.tiering.localRetention : retentionPolicyOf(replica))
    if (!replica.isOnline || (!isTiered && config.retentionMs < 0 && config.retentionBytes < 0))
      return
    // Avoids loading an empty log.
    if (!isTiered && log.logStartOffset === log.logEndOffset) return
    const leader = await replica.open()
    // Followers adopt the leader's log start offset.
    if (leader === undefined) return
    replica.remoteLog?.applyRetention()
    const nowMs = this.#options.clock.now()
    // An uploaded record with a future timestamp must not stay on the disk (KAFKA-20609).
    const maxTimestampMs = isTiered ? nowMs : undefined
    const dating = { maxTimestampMs, removalAgeMs: policy().retentionMs }
    let segments = await describeSegments(log, dating)
    const active = segments.at(-1)
    if (active === undefined) return
    const isIdle = log.confirmedOffset === log.logEndOffset
    if (isIdle && isActiveSegmentExpired(active, policy(), nowMs)) {
      log.roll()
      segments = await describeSegments(log, dating)
    }
    if (replica.isTiered !== isTiered || replica.leader !== leader) return
    // Rule T4.
    const uploadedOffset = isTiered ? (replica.remoteLog?.range?.endOffset ?? 0n) : undefined
    const highWatermark = min(leader.highWatermark, uploadedOffset ?? leader.highWatermark)
    const count = expiredSegments(segments, policy(), { nowMs, highWatermark })
    const next = segments[count]
    if (count === 0 || next === undefined) return
    await advanceStartOffset(replica, next.baseOffset)
    this.#options.logger.info('segments-deleted', { log: log.name, count, start: next.baseOffset })
  }
}

function* groupByDirectory(partitions: Partitions) {
  const groups = new Map<LogDirectory, LocalReplica[]>()
  for (const replica of partitions.all()) {
    const group = groups.get(replica.directory) ?? []
    group.push(replica)
    groups.set(replica.directory, group)
    yield
  }
  return groups
}
