/**
 * The contract between the input partitions of a task and the *merge* (input-merge.ts), which
 * always takes the earliest of their next records. `SourceInput` implements it for the
 * application's input topics, and `RepartitionInput` for repartition topics.
 */
import type { InputQueue } from './input-queue.ts'
import type { FetchProgress, InputRecord } from './ports.ts'
import type { Step } from './step-runner.ts'

/** A partition is paused while it holds this many records, unless the merge needs a later one. */
export const maxBufferedRecords = 1000

/** The next record of an input. */
export interface Head {
  /** The record's place in the merge. */
  readonly mergeTime: number
  /**
   * The record's own timestamp, which exceeds `mergeTime` if it is ahead of the wall clock. It is
   * -1 for a record that is going to fail, such as one that cannot be deserialized.
   */
  readonly timestamp: number
  /** The queue that has it as its first record. */
  readonly queue: InputQueue
  /**
   * A time on the monotonic clock. If set, the record waits for all that other inputs have received
   * until then, and not only until it was fetched. See table-gate.ts.
   */
  readonly dueAt?: number
}

/**
 * The state of an input, as seen by a record of another that is next in the merge.
 *
 * - `ahead`: it has reached the time of the record. The record goes.
 * - `silent`: it is empty, but its producer may just be slower. The record waits for the timeout.
 * - `backlog`: records for it may be in the log or in an upstream task. The record waits for them.
 * - `idle`: it has been silent for the timeout, and has no backlog. The record goes.
 */
export type InputState = 'ahead' | 'silent' | 'backlog' | 'idle'

export const mustWaitFor = (state: InputState) => state === 'silent' || state === 'backlog'

export interface Input {
  readonly topic: string
  /**
   * The event time that the input has reached. No record that is still to come is further behind
   * it than its source's lag, unless that record was out of order in the source itself.
   */
  time: number
  /** The highest `mergeTime` of the records that were taken. Earlier records may still follow. */
  readonly mergeTime: number
  /** The highest timestamp of the records that were taken, except those ahead of the clock. */
  readonly partitionTime: number
  /** The number of buffered records. */
  readonly size: number
  /** The offset of the first record that has not been taken. */
  readonly nextOffset: bigint | undefined
  /** What the input contributes to the position in a progress record. */
  readonly position: bigint
  /** The input's fields of the offset metadata. */
  readonly metadata: string
  restore(offset: bigint, partitionTime: number, metadata: string): void
  add(records: readonly InputRecord[], progress: FetchProgress, now: number): void
  /** Where to continue reading, or undefined to pause. The next `add` must start there. */
  fetchOffset(): bigint | undefined
  /** Brings `time` up to the next record. Returns whether there is any progress to commit. */
  advance(): boolean
  /** Null while the serde of the next record is waiting. */
  peek(): Head | undefined | null
  /**
   * Checks the parts of the input that have nothing buffered.
   * @param winsTies Whether their records precede a head with the same time.
   */
  stateFor(head: Head, winsTies: boolean): InputState
  /** Whether everything that was on its way to the input when `head` was fetched has been taken. */
  isLoaded(head: Head): boolean
  /** Removes what `peek` returned. */
  take(): Step
  /** Leaves the record of the last `take` to the next owner of the task. */
  putBack(): void
  /** Makes the idle timeouts start again. */
  resetIdleness(): void
}
