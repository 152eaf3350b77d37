import type { AwaitedTable } from '../topology/lookup-plan.ts'
import type { FutureLimit } from './future-limit.ts'
import type { Head, Input } from './input.ts'
import type { TaskScope } from './task-scope.ts'

/** An input, with the result of its last `peek`. */
interface Peeked {
  readonly input: Input
  readonly head: Head | undefined
}

/** Holds back the records of a stream until a table has the versions that they may join. */
export class TableGate {
  readonly #table: Peeked
  readonly #lagMs: number | undefined
  readonly #awaitsBacklog: boolean
  readonly #isHeld: boolean
  readonly #limit: FutureLimit

  /** @param isHeld Whether the time of the stream can be far behind its records. */
  constructor(
    table: Peeked,
    { lagMs, isDelayed }: AwaitedTable,
    scope: TaskScope,
    isHeld: boolean,
  ) {
    const followsClock = scope.options.idleWatermarkLagMs !== undefined
    this.#table = table
    this.#isHeld = isHeld
    this.#limit = scope.futureLimit
    // A busy task that holds results for the wall clock never reports a position.
    this.#awaitsBacklog = !(isDelayed && followsClock)
    this.#lagMs = this.#awaitsBacklog ? lagMs : (lagMs ?? 0)
  }

  admits(next: Head): boolean {
    const { time, timestamp = time } = next
    const isAhead = this.#isHeld && timestamp > time && !this.#limit.isEarly(timestamp)
    const head = isAhead ? { ...next, time: timestamp } : next
    // Both are checked, so that the lookup of end offsets and the idle timeout run together.
    const isLoaded = !this.#awaitsBacklog || this.#table.input.isLoaded(head)
    return this.#hasPassed(head) && isLoaded
  }

  /** Whether the table's time is beyond that of `head`, or the table is idle. */
  #hasPassed(head: Head): boolean {
    if (this.#lagMs === undefined) return true
    const { input, head: next } = this.#table
    const time = head.time + this.#lagMs
    if (input.time > time) return true
    if ((next?.time ?? Infinity) <= time) return false
    return input.standing({ ...head, time, isLookup: true }, true) !== 'behind'
  }
}
