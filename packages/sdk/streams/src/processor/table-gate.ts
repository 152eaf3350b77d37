/**
 * Holds back the records of a stream until a table has the row versions that they should join.
 *
 * A join by event time gives each stream record the row that was valid at the record's timestamp.
 * That row may not have been read yet, for two reasons. It may be in the table's backlog. Or its
 * producer may still be sending it, which is allowed to take as long as the table's *lag*
 * (`graceMs`). Most tables rarely change, so the gate cannot rely on a later row to show that the
 * lag is over. For a silent table, it uses the wall clock.
 *
 * Invariant: a record waits for the wall clock no longer than the lag after it was fetched, rounded
 * up to `dueStepMs`, unless a broker has failed. A future timestamp does not prolong that wait.
 *
 * For example, an order of 12:00:00 looks up a table of prices with a lag of 5 s. The order first
 * waits for the table's backlog. A price of 11:59:59 could still follow, so the order also waits
 * until the table's event time has passed 12:00:05. If no price arrives, the order waits until the
 * wall clock shows 12:00:05, and the task then checks once more for a backlog. When the same order
 * is replayed a day later, the lag is long over, and the order does not wait for the clock.
 */
import type { AwaitedTable } from '../topology/lookup-plan.ts'
import type { Idleness } from './idleness.ts'
import { type Head, type Input, mustWaitFor } from './input.ts'
import { maxFailoverMs } from './ports.ts'
import type { TaskScope } from './task-scope.ts'

/**
 * Deadlines are rounded up to this step, so that many records share one request for end offsets.
 */
const dueStepMs = 100

/** An input partition, with its first buffered record. */
interface Peeked {
  readonly input: Input
  readonly head: Head | undefined
}

/** The gate between one stream partition and one table partition of a task. */
export class TableGate {
  readonly #table: Peeked
  readonly #plan: AwaitedTable
  /** The input topics that the table's rows come from. */
  readonly #sourceTopics: readonly string[]
  readonly #idleness: Idleness
  readonly #scope: TaskScope

  constructor(
    table: Peeked,
    plan: AwaitedTable,
    sourceTopics: readonly string[],
    idleness: Idleness,
    scope: TaskScope,
  ) {
    this.#table = table
    this.#plan = plan
    this.#sourceTopics = sourceTopics
    this.#idleness = idleness
    this.#scope = scope
  }

  get topic(): string {
    return this.#plan.topic
  }

  /** Whether `head`, the next record of the stream, may be processed now. */
  admits(head: Head): boolean {
    // The first check may request end offsets, and the second may start the idle timeout. Both
    // always run, so that the two waits overlap.
    const isLoaded = this.#table.input.isLoaded(head)
    return this.#hasPassed(head) && isLoaded
  }

  /** Whether the table can no longer get a version for `head`, unless that version is late. */
  #hasPassed(head: Head): boolean {
    const { graceMs, delayMs } = this.#plan
    if (graceMs === undefined) return true
    const { input, head: next } = this.#table
    // The table will not reach a timestamp in the future soon, so such a record uses its place in
    // the merge instead.
    const time = this.#scope.futureLimit.isEarly(head.timestamp) ? head.mergeTime : head.timestamp
    const mergeTime = time + graceMs + delayMs
    if (input.time > mergeTime) return true
    // With a delay, an operator upstream of the table, such as a window, may have the version
    // already. Only event time makes that operator emit it, so the table's silence proves nothing.
    if (delayMs > 0 || (next?.mergeTime ?? Infinity) <= mergeTime) return false
    const lagged = mergeTime === head.mergeTime ? head : { ...head, mergeTime }
    if (mustWaitFor(input.stateFor(lagged, true))) return false
    return (
      this.#isSorted() && this.#hasLagElapsed(head, time, graceMs) && this.#hasRecovered(head, time)
    )
  }

  /**
   * Whether the table has the rows that a failover may have delayed (runtime/failovers.ts). Most
   * tables rarely change, and waiting for those would stop every join whenever a host fails. Only
   * a table with a recent row is therefore expected to have more on their way.
   */
  #hasRecovered(head: Head, time: number): boolean {
    const { failovers } = this.#scope.options
    const { input } = this.#table
    if (failovers === undefined || input.partitionTime < time - maxFailoverMs) return true
    let dueAt = -Infinity
    for (const topic of this.#sourceTopics) dueAt = Math.max(dueAt, failovers.endedAt(topic))
    if (dueAt <= head.queue.batch.fetchedAt) return true
    return dueAt < Infinity && input.isLoaded({ ...head, dueAt })
  }

  /**
   * Whether no row is still being sorted on its way to the table. If the table is computed from an
   * unordered stream, each row waits until event time reaches it, and the table only looks idle.
   *
   * The table must have reached all of its streams. In a union of a stream that ends at 12:00 and
   * one that ends at 12:05, event time stays at 12:00, and five minutes of rows are still waiting.
   */
  #isSorted(): boolean {
    for (const topic of this.#plan.sortedTopics)
      if (this.#table.input.time < (this.#scope.options.sourceTimes?.of(topic) ?? -1)) return false
    return true
  }

  /** Whether the lag is over on the wall clock, and the table has all rows written until then. */
  #hasLagElapsed(head: Head, time: number, graceMs: number): boolean {
    if (graceMs === 0) return true
    const { clock } = this.#idleness
    const { fetchedAt } = head.queue.batch
    const ageAtFetchMs = Math.max(0, clock.now() - (clock.monotonic() - fetchedAt) - time)
    if (ageAtFetchMs >= graceMs) return true
    const dueAt = Math.ceil((fetchedAt + graceMs - ageAtFetchMs) / dueStepMs) * dueStepMs
    return this.#idleness.hasReached(dueAt) && this.#table.input.isLoaded({ ...head, dueAt })
  }
}
