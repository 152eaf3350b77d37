import type { AwaitedTable } from '../topology/lookup-plan.ts'
import type { Idleness } from './idleness.ts'
import { type Head, type Input, mustWaitFor } from './input.ts'
import type { TaskScope } from './task-scope.ts'

/** The records that are due within this time share one lookup of end offsets. */
const dueStepMs = 100

/** An input, with the result of its last `peek`. */
interface Peeked {
  readonly input: Input
  readonly head: Head | undefined
}

/**
 * Holds back the records of a stream until a table has the versions that they may join.
 *
 * Say that an order of 12:00:00 looks up a table of prices, which has a lag of 5 s. The order first
 * waits for the table's backlog, in whatever order that is. A price of 11:59:59 could still follow,
 * so it also waits until the table has passed 12:00:05. A silent table never does. For that one,
 * the wall clock must pass 12:00:05, and a lookup must then find no backlog.
 */
export class TableGate {
  readonly #table: Peeked
  readonly #plan: AwaitedTable
  readonly #idleness: Idleness
  readonly #scope: TaskScope

  constructor(table: Peeked, plan: AwaitedTable, idleness: Idleness, scope: TaskScope) {
    this.#table = table
    this.#plan = plan
    this.#idleness = idleness
    this.#scope = scope
  }

  get topic(): string {
    return this.#plan.topic
  }

  admits(head: Head): boolean {
    // Both are checked, so that the lookup of end offsets and the idle timeout run together.
    const isLoaded = this.#table.input.isLoaded(head)
    return this.#hasPassed(head) && isLoaded
  }

  #hasPassed(head: Head): boolean {
    const { graceMs, delayMs } = this.#plan
    if (graceMs === undefined) return true
    const { input, head: next } = this.#table
    const time = this.#scope.futureLimit.isEarly(head.timestamp) ? head.mergeTime : head.timestamp
    const mergeTime = time + graceMs + delayMs
    if (input.time > mergeTime) return true
    // A window before the table may have the version already, and only time releases it.
    if (delayMs > 0 || (next?.mergeTime ?? Infinity) <= mergeTime) return false
    if (mustWaitFor(input.stateFor({ ...head, mergeTime }, true))) return false
    return this.#isSorted() && this.#hasLagElapsed(head, time, graceMs)
  }

  /** The rows of an unordered stream become versions only when time reaches them. */
  #isSorted(): boolean {
    const { sortedTopics } = this.#plan
    const isReached = (topic: string) =>
      this.#table.input.time >= (this.#scope.options.sourceTimes?.of(topic) ?? -1)
    // Time never passes the slowest of several streams.
    return sortedTopics.length === 0 || sortedTopics.some(isReached)
  }

  #hasLagElapsed(head: Head, time: number, graceMs: number): boolean {
    const { clock } = this.#idleness
    const { fetchedAt } = head.queue.batch
    const ageAtFetchMs = Math.max(0, clock.now() - (clock.monotonic() - fetchedAt) - time)
    if (ageAtFetchMs >= graceMs) return true
    const dueAt = Math.ceil((fetchedAt + graceMs - ageAtFetchMs) / dueStepMs) * dueStepMs
    return this.#idleness.hasReached(dueAt) && this.#table.input.isLoaded({ ...head, dueAt })
  }
}
