/**
 * The state of one channel, in the task that reads it. Its records are stamped with the upstream
 * task's event time and merge time. A progress record also tells how much input the upstream task
 * has processed (its position). progress.ts defines the stamp, and repartition-input.ts merges the
 * channels.
 */
import { IdleDetector, type Idleness } from './idleness.ts'
import type { Head, InputState } from './input.ts'
import type { BatchInfo, InputQueue } from './input-queue.ts'
import type { InputRecord } from './ports.ts'
import type { StampedRecord } from './progress.ts'
import type { Step } from './step-runner.ts'

/** A record without a stamp was written with watermarks disabled. */
export type ChannelRecord = InputRecord & Partial<StampedRecord>

/** Buffers the records of one channel, and tracks how far its upstream task has come. */
export class Channel {
  readonly queue: InputQueue<ChannelRecord>
  readonly idleDetector: IdleDetector
  /** The event time of the upstream task, as of the first record that is left. */
  time = -1
  /** The position of the last progress record that was removed. */
  position = 0n
  /** The highest merge time of the records that were removed. */
  #mergeTime = -1

  constructor(index: number, queue: InputQueue<ChannelRecord>, idleness: Idleness) {
    this.queue = queue
    this.idleDetector = new IdleDetector(
      idleness,
      queue.topic,
      (ends) => ends.positionsOf(queue.topic)[index] ?? 0n,
    )
  }

  /** The offset below which all records of the channel have been buffered. */
  get cursor(): bigint {
    return this.queue.progress?.nextOffset ?? 0n
  }

  set cursor(nextOffset: bigint) {
    this.queue.progress = { nextOffset, isCaughtUp: false }
  }

  /** The merge time of the first record, or of the last one if none is left. */
  get frontier(): number {
    return Math.max(this.#mergeTime, this.queue.first?.mergeTime ?? -1)
  }

  add(records: readonly ChannelRecord[], cursor: bigint, batch: BatchInfo): void {
    this.queue.add(records, { nextOffset: cursor, isCaughtUp: false }, batch)
  }

  /** Removes the progress records at the front. Returns whether there were any. */
  advance(): boolean {
    const { queue } = this
    const { size } = queue
    for (let record = queue.first; record !== undefined; record = queue.first) {
      this.time = Math.max(this.time, record.time ?? -1)
      if (record.position === undefined) break
      // Only new input restarts the idle timeout. If the position is unchanged, the upstream task
      // has merely taken over the time of other partitions, and is still idle.
      if (record.position !== this.position && this.frontier > this.#mergeTime)
        this.idleDetector.reset()
      this.position = record.position
      this.#mergeTime = this.frontier
      queue.skip()
    }
    return queue.size < size
  }

  take(): Step {
    const { timestamp } = this.queue.first as ChannelRecord
    const { frontier } = this
    // A record dated in the future does not advance the merge time. If it restarted the idle
    // timeout, a channel with only such records would block the other channels forever.
    if (frontier > this.#mergeTime || timestamp <= frontier) this.idleDetector.reset()
    this.#mergeTime = frontier
    return this.queue.take()
  }

  stateFor(head: Head, winsTies: boolean): InputState {
    const isAhead = winsTies ? this.#mergeTime > head.mergeTime : this.#mergeTime >= head.mergeTime
    if (isAhead || this.queue.size > 0) return 'ahead'
    return this.idleDetector.stateFor(head, this.position)
  }
}
