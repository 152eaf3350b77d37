/** Fewer recoveries in a row are not a stall, because an outage or a rebalance can cause them. */
const minStalledRecoveries = 3

/** An instance keeps recovering, and repeats the same work each time. */
export interface Stall {
  /** The recoveries since the last progress. */
  readonly recoveries: number
  /** The error that caused the last one. */
  readonly cause: unknown
}

/** What a session has committed so far. */
export interface SessionProgress {
  /** The tasks that have committed a record, or a step of a job. */
  readonly advancedTasks: ReadonlySet<string>
  /** How long ago all tasks were first running, or 0. */
  readonly runningMs: number
}

/**
 * Detects an instance that keeps failing at the same work. In a *recovery*, an instance discards
 * its uncommitted work after an error, and starts a new *session* from its last commit.
 *
 * The count of recoveries is reset once the tasks that lost work have committed some. Just any
 * commit would not do: a session may commit metadata, or the records of other tasks, before it
 * reaches the work that fails.
 */
export class Recoveries {
  #current: Stall | undefined
  #discardedTasks: ReadonlySet<string> = new Set()
  readonly #transactionTimeoutMs: number

  constructor(transactionTimeoutMs: number) {
    this.#transactionTimeoutMs = transactionTimeoutMs
  }

  get stall(): Stall | undefined {
    return (this.#current?.recoveries ?? 0) >= minStalledRecoveries ? this.#current : undefined
  }

  /** @param discardedTasks The tasks that have lost uncommitted work. */
  onRecovery(cause: unknown, discardedTasks: ReadonlySet<string>): void {
    this.#current = { recoveries: (this.#current?.recoveries ?? 0) + 1, cause }
    this.#discardedTasks = discardedTasks
  }

  /**
   * A task that has moved to another instance, or has no input, never advances here. Running for a
   * whole transaction timeout without a failure therefore counts as progress too.
   */
  onCommit({ advancedTasks, runningMs }: SessionProgress): void {
    const hasAdvanced = advancedTasks.size > 0 && this.#discardedTasks.isSubsetOf(advancedTasks)
    if (hasAdvanced || runningMs >= this.#transactionTimeoutMs) this.#current = undefined
  }
}
