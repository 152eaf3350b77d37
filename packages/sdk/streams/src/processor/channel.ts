/**
 * The state of one channel, in the task that reads it. Its rows are stamped with the upstream
 * task's event time and merge time. A progress record also tells how much input the upstream task
 * has processed (its position). progress.ts defines the stamp, and repartition-input.ts merges the
 * channels.
 */
import type { FutureLimit } from './future-limit.ts'
import { IdleDetector, type Idleness } from './idleness.ts'
import type { Head, InputState } from './input.ts'
import type { BatchInfo, InputQueue, InputStep } from './input-queue.ts'
import { type Block, rowsOf, type StoredRow } from './row-block.ts'
import type { SingleRecord } from './single-record.ts'

/** A row, or a progress record. */
export type ChannelRecord = StoredRow & Partial<Pick<SingleRecord, 'position'>>

/** A place in a partition: a record, and the number of its rows that have been taken. */
export interface Place {
  readonly offset: bigint
  readonly index: number
}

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
  /** Where the last owner of the task has stopped, until that record has been fetched. */
  #start: Place | undefined
  readonly #limit: FutureLimit

  constructor(
    index: number,
    queue: InputQueue<ChannelRecord>,
    idleness: Idleness,
    limit: FutureLimit,
  ) {
    this.queue = queue
    this.#limit = limit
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

  /** The place below which all rows of the channel have been taken. */
  get place(): Place {
    const start = this.#start?.offset === this.cursor ? this.#start : undefined
    const { offset = this.cursor, index = 0 } = this.queue.next ?? start ?? {}
    return { offset, index }
  }

  restore(start: Place): void {
    this.cursor = start.offset
    this.#start = start
  }

  /** Continues at the start of a record that the consumer has chosen. */
  reset(offset: bigint): void {
    this.restore({ offset, index: 0 })
  }

  add(records: readonly (Block | SingleRecord)[], cursor: bigint, batch: BatchInfo): void {
    this.cursor = cursor
    for (const record of records) {
      const taken = record.offset === this.#start?.offset ? this.#start.index : 0
      if ('bytes' in record) {
        const rows = () => this.#rowsOf(record, taken)
        this.queue.add({ length: record.length - taken, [Symbol.iterator]: rows }, batch)
      } else this.queue.add([this.#trusted(record)], batch)
    }
  }

  *#rowsOf(block: Block, from: number): Generator<ChannelRecord> {
    for (const row of rowsOf(block)) if (row.index >= from) yield this.#trusted(row)
  }

  /**
   * A writer without `maxFutureMs` may have stamped a time far in the future. That time is ignored,
   * because it would make all further records late.
   */
  #trusted(row: ChannelRecord): ChannelRecord {
    const isTrusted = !this.#limit.isExceededBy(row.mergeTime ?? -1)
    return isTrusted ? row : { ...row, time: -1, mergeTime: -1 }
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

  take(): InputStep {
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
