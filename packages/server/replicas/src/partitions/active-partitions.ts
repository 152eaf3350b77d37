import type { Clock } from '@naru/base'
import type { TopicId } from '@naru/model'

/** A replica reports its commits at most this often, which keeps the reports off the write path. */
export const reportIntervalMs = 2_500
/** A partition that has committed records this recently probably has a producer waiting. */
const activeWithinMs = 5_000
/** Bounds the work of a tick. If more partitions are active, their order matters little. */
export const maxReports = 1_000

export interface ActivePartition {
  readonly topicId: TopicId
  readonly partition: number
}

/** The partitions that have recently committed records on this broker. */
export class ActivePartitions {
  readonly #clock: Clock
  /** A ring buffer. It holds no replicas, so that it keeps no deleted log in memory. */
  readonly #reports: (ActivePartition & { readonly atMs: number })[] = []
  #next = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  report({ topicId, partition }: ActivePartition): void {
    this.#reports[this.#next] = { topicId, partition, atMs: this.#clock.monotonic() }
    this.#next = (this.#next + 1) % maxReports
  }

  /** May list a partition more than once, or one that no longer exists. */
  list(): ActivePartition[] {
    const sinceMs = this.#clock.monotonic() - activeWithinMs - reportIntervalMs
    return this.#reports.filter(({ atMs }) => atMs >= sinceMs)
  }
}
