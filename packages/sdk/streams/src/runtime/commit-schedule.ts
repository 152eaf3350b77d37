/**
 * Decides when an instance commits. No task processes during a commit, so with a fixed interval of
 * 100 ms, commits that take a second would leave a tenth of the time for records.
 *
 * While there is a backlog, the interval therefore grows with the duration of the last commit.
 * Without a backlog, or if commits are fast, it is the configured one, so results wait no longer.
 */
import type { StreamsConfig } from './config.ts'

/** With a backlog, tasks process this many times as long as a commit takes. */
const processingPerCommit = 3
/** The share of the transaction timeout up to which an interval and its commit may grow. */
const timeoutShare = 0.5

type Config = Pick<StreamsConfig, 'commitIntervalMs' | 'transactionTimeoutMs'>

/** All moments are on the monotonic clock. */
export class CommitSchedule {
  readonly #config: Config
  #committedAt = -Infinity
  /** The duration of the last commit that had something to commit. */
  #durationMs = 0
  /** When a task last processed a record, or the last commit ended. */
  #progressAt = -Infinity

  constructor(config: Config) {
    this.#config = config
  }

  /** @param durationMs Undefined if there was nothing to commit. */
  onCommitted(now: number, durationMs: number | undefined): void {
    this.#committedAt = now
    this.#progressAt = now
    this.#durationMs = durationMs ?? this.#durationMs
  }

  onProgress(now: number): void {
    this.#progressAt = now
  }

  /**
   * A backlog may itself wait for the commit, as for the records of a repartition topic. A commit
   * is therefore due once the tasks have been stuck for as long as it would take.
   */
  dueAt(hasBacklog: boolean): number {
    const { commitIntervalMs, transactionTimeoutMs } = this.#config
    const earliest = this.#committedAt + commitIntervalMs
    if (!hasBacklog) return earliest
    const maxIntervalMs = timeoutShare * transactionTimeoutMs - this.#durationMs
    const intervalMs = Math.min(processingPerCommit * this.#durationMs, maxIntervalMs)
    const stuckAt = this.#progressAt + this.#durationMs
    return Math.max(earliest, Math.min(this.#committedAt + intervalMs, stuckAt))
  }
}
