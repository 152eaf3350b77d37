/** Deletes expired segments, every `log.retention.check.interval.ms`. */
import type { Clock, Logger, Timer } from '@naru/base'
import { expiredSegments, isActiveSegmentExpired, LogDirectoryError, segmentFacts } from '@naru/log'
import type { PartitionHost } from '../partitions/partition-host.ts'
import type { Partitions } from '../partitions/partitions.ts'

interface RetentionTaskOptions {
  readonly partitions: Partitions
  readonly clock: Clock
  readonly logger: Logger
  readonly intervalMs: number
  /** `producer.id.expiration.ms` */
  readonly producerExpirationMs: () => number
}

/** Between expedited checks. */
const minIntervalMs = 3_000

export class RetentionTask {
  readonly #options: RetentionTaskOptions
  #timer: Timer | undefined
  #running: Promise<void> | undefined
  #lastRunMs = Number.NEGATIVE_INFINITY

  constructor(options: RetentionTaskOptions) {
    this.#options = options
  }

  start(): void {
    const { clock, intervalMs } = this.#options
    this.#timer = clock.setTimer(intervalMs, () => this.#run())
  }

  /** Runs the next check early, because disk space is needed. */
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
    this.#timer?.cancel()
    this.#timer = undefined
    await this.#running
  }

  async runOnce(): Promise<void> {
    for (const host of this.#options.partitions.all()) {
      try {
        await this.#apply(host)
      } catch (error) {
        if (!(error instanceof LogDirectoryError)) throw error
        this.#options.logger.warn('retention-failed', { log: host.log.name, err: error })
      }
    }
  }

  async #apply(host: PartitionHost): Promise<void> {
    const { log, config } = host
    host.expireProducers(this.#options.producerExpirationMs())
    if (!host.isOnline || (config.retentionMs < 0 && config.retentionBytes < 0)) return
    // An empty log is not even loaded for this.
    if (log.logStartOffset === log.logEndOffset) return
    const leader = await host.open()
    // Followers take over the start of their leader's log.
    if (leader === undefined) return
    const nowMs = this.#options.clock.now()
    const active = (await segmentFacts(log)).at(-1)
    if (active === undefined) return
    const isIdle = log.confirmedOffset === log.logEndOffset
    if (isIdle && isActiveSegmentExpired(active, config, nowMs)) log.roll()
    const segments = await segmentFacts(log)
    const { highWatermark } = leader
    const count = expiredSegments(segments, config, { nowMs, highWatermark })
    const next = segments[count]
    if (count === 0 || next === undefined) return
    await host.moveStart(next.baseOffset)
    this.#options.logger.info('segments-deleted', { log: log.name, count, start: next.baseOffset })
  }
}
