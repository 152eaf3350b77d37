import { Backlog, type Head, type Idleness, type Standing } from './input.ts'
import type { BatchInfo, InputQueue } from './input-queue.ts'
import type { InputRecord } from './ports.ts'
import { removedTimeOf, type StampedRecord } from './progress.ts'
import type { Step } from './step-runner.ts'

/** A record without a stamp was written with watermarks disabled. */
export type ChannelRecord = InputRecord & Partial<StampedRecord>

/** The records of one upstream task in one partition of a repartition topic. */
export class Channel {
  readonly queue: InputQueue<ChannelRecord>
  /** The highest time of the records that were removed. */
  time = -1
  /** The position of the last progress record that was removed. */
  position = 0n
  idleSince: number | undefined
  activeAt = -Infinity
  removedTime = -1
  readonly #idleness: Idleness
  readonly #backlog: Backlog

  constructor(index: number, queue: InputQueue<ChannelRecord>, idleness: Idleness) {
    this.queue = queue
    this.#idleness = idleness
    this.#backlog = new Backlog(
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

  /** The time of the first record, or of the last one if none is left. */
  get frontier(): number {
    return Math.max(this.time, this.queue.first?.time ?? -1)
  }

  /** Whether the channel was idle when it was last checked, and so probably still is. */
  get wasIdle(): boolean {
    const isTimedOut = this.idleSince === -Infinity || this.#idleness.timeoutMs === 0
    return isTimedOut && this.#backlog.wasCleared(this.position)
  }

  add(records: readonly ChannelRecord[], cursor: bigint, batch: BatchInfo): void {
    this.queue.add(records, { nextOffset: cursor, isCaughtUp: false }, batch)
    this.#absorb()
  }

  /** Removes the first record. A progress record has no step. */
  take(): Step | undefined {
    const record = this.queue.first as ChannelRecord
    const { position } = record
    const time = this.frontier
    // Records from the future leave the time behind, so the others must be able to pass.
    if (time > this.time || (position === undefined && record.timestamp <= time)) {
      this.idleSince = undefined
      this.activeAt = this.queue.batch.fetchedAt
    }
    if (position !== undefined) this.removedTime = Math.max(this.removedTime, removedTimeOf(record))
    this.time = time
    this.position = position ?? this.position
    const step = position === undefined ? this.queue.take() : this.queue.skip()
    this.#absorb()
    return step
  }

  /** Checks an empty channel. */
  standing(head: Head, winsTies: boolean): Standing {
    if (winsTies ? this.time > head.time : this.time >= head.time) return 'ahead'
    return this.#idleness.isIdle(this, this.#backlog, head, true) ? 'idle' : 'behind'
  }

  isLoaded(head: Head): boolean {
    return this.#backlog.isCleared(this.position, head, 0)
  }

  /**
   * Progress that no input caused, as when an idle source follows the clock, raises only the
   * frontier. It does not end idleness, and must not pass other idle channels as a record may.
   */
  #absorb(): void {
    while (this.queue.first?.position === this.position) {
      this.time = this.frontier
      this.queue.skip()
    }
  }
}
