import { assert } from '@naru/base'
import type { SourceTiming } from '../topology/source-plan.ts'
import { defaultIdleTimeoutMs, type Idleness } from './idleness.ts'
import type { InputQueue } from './input-queue.ts'
import type { Lookup, TaskOptions, WriterProgress } from './ports.ts'
import { combinesStreams } from './writer-progress.ts'

/** The shortest round, and how often the writers of the topic are checked for changes. */
const minIntervalMs = 100
/** How often a partition that follows the wall clock advances. */
const clockStepMs = 1000

/** The times that a round is to confirm. */
interface Sample {
  /** On the monotonic clock. */
  readonly takenAt: number
  readonly partitionTime: number
  readonly sourceTime: number
  /** The value of `#timedRecords`. */
  readonly timedRecords: number
}

type Round =
  | { readonly state: 'level' }
  | { readonly state: 'waiting'; readonly sample: Sample }
  | {
      readonly state: 'reading'
      readonly sample: Sample
      readonly endOffset: bigint
      /** The time beyond which upstream applications have not finished writing. */
      readonly limit: number
    }

/**
 * The event time of one partition of an input topic. This is the only place where time advances
 * without a record. Everything downstream takes minimums (decision 0019).
 *
 * Invariant: the partition reaches a time only when its source has had a record of that time, and
 * the partition has delivered everything that was written to it before that record. A record that
 * is within its source's lag is therefore also within that lag of its partition.
 *
 * Usually, the partition's next record proves both. Otherwise a round does, in three states:
 *
 * - `level`: the source has no later time than the partition.
 * - `waiting`: a later time has been sampled. Producers get the idle timeout to deliver what
 *   precedes it, and upstream applications catch up. Then the end offset is looked up.
 * - `reading`: the task reads up to that offset, and then takes the sampled time.
 *
 * Say that partition 0 has reached 12:05, and partition 1 has been silent since 12:00. A round
 * moves partition 1 to 12:05, so that its windows close. If it was silent only because its leader
 * was down, the lookup finds a backlog, and those records set its time instead.
 *
 * In an unordered topic, a record proves nothing. It may come from a writer that has reached 12:05,
 * while another is still at 12:00. There, even the partition's own time needs a round.
 *
 * If upstream applications write the topic, the partition instead *adopts* the time that they have
 * published, once it has read what they had written by then. That time can be far beyond the last
 * record, as after a filter. Rounds remain for what their time does not cover, such as the records
 * of other producers.
 */
export class PartitionClock {
  readonly #queue: InputQueue
  readonly #timing: SourceTiming
  readonly #idleness: Idleness
  readonly #options: TaskOptions
  #round: Round = { state: 'level' }
  /** The number of records that were neither unreadable nor ahead of the clock. */
  #timedRecords = 0
  /** When the last of them was fetched, on the monotonic clock. */
  #activeAt: number
  /** The published time that the partition takes at an offset. */
  #adoption: { readonly time: number; readonly endOffset: bigint } | undefined
  /** The last progress of the writers, and when its `time` last rose, on the monotonic clock. */
  #writers: WriterProgress | undefined
  #writersAdvancedAt: number
  #isUnordered = false
  #checkedAt = -Infinity

  constructor(queue: InputQueue, timing: SourceTiming, idleness: Idleness, options: TaskOptions) {
    this.#queue = queue
    this.#timing = timing
    this.#idleness = idleness
    this.#options = options
    this.#activeAt = options.clock.monotonic()
    this.#writersAdvancedAt = this.#activeAt
    this.checkWriters(this.#activeAt)
  }

  /** Whether the partition is behind a time that it has yet to confirm. */
  get isInRound(): boolean {
    return this.#round.state !== 'level'
  }

  /** Set while rows may be missing because this broker was replaced (runtime/failovers.ts). */
  get formerLeader(): number | undefined {
    return this.#options.failovers?.formerLeaderAt(this.#queue, this.#position)
  }

  /** Applications come and go, so this precedes each batch of records. */
  checkWriters(now: number): void {
    if (now < this.#checkedAt + minIntervalMs) return
    const { order } = this.#timing
    const { upstream } = this.#options
    const { topic } = this.#queue
    this.#checkedAt = now
    if (order !== 'byWriters' || upstream === undefined) this.#isUnordered = order === 'unordered'
    else {
      this.#isUnordered =
        upstream(topic).some(({ isUnordered }) => isUnordered) || combinesStreams(upstream, topic)
    }
  }

  onTimedRecord(fetchedAt: number): void {
    this.#timedRecords++
    this.#activeAt = Math.max(this.#activeAt, fetchedAt)
  }

  /**
   * Returns the new time of the partition.
   * @param nextTime The time that its next record proves to have passed, or -1.
   */
  advance(time: number, nextTime: number): number {
    if (this.formerLeader !== undefined) {
      this.#round = { state: 'level' }
      return time
    }
    const adopted = this.#adopt(time)
    const proven = this.#isUnordered ? -1 : Math.max(this.#queue.partitionTime, nextTime)
    const own = Math.max(adopted, proven)
    if (nextTime < 0 || this.#isUnordered) return Math.max(this.#confirm(own), this.#wallTime())
    if (this.isInRound) this.#round = { state: 'level' }
    return own
  }

  /**
   * An adoption is replaced only once it is done. If it followed each new lookup, a partition that
   * is always a little behind would never reach it.
   */
  #adopt(time: number): number {
    const { topic, partition } = this.#queue
    const { ends } = this.#idleness
    const writers = ends?.progress?.get(topic)
    if (writers !== this.#writers) this.#onWriters(writers)
    if (this.#adoption === undefined && ends && writers?.isAdoptable && writers.time > time)
      this.#adoption = { time: writers.time, endOffset: ends.endOf(topic, partition) }
    const adoption = this.#adoption
    if (adoption === undefined || this.#position < adoption.endOffset) return time
    this.#adoption = undefined
    return this.#adopt(Math.max(time, adoption.time))
  }

  /** A writer that filters out all of its input is not silent. */
  #onWriters(writers: WriterProgress | undefined): void {
    const { time = -1, latestTime = -1 } = this.#writers ?? {}
    const now = this.#options.clock.monotonic()
    this.#writers = writers
    if (writers === undefined) return
    if (writers.time > time) this.#writersAdvancedAt = now
    if (writers.time > time || writers.latestTime > latestTime) this.#activeAt = now
  }

  /** Whether a round cannot confirm a time, because only adoption may take the partition there. */
  #awaitsWriters(time: number): boolean {
    const writers = this.#writers
    return (
      writers?.isAdoptable === true &&
      time <= writers.latestTime &&
      this.#timing.writerLimit === 'watermark' &&
      this.#options.idleWatermarkLagMs === undefined
    )
  }

  #confirm(time: number): number {
    if (this.#round.state === 'waiting' && this.#awaitsWriters(this.#round.sample.sourceTime))
      this.#round = { state: 'level' }
    if (this.#round.state === 'level') this.#sample(time)
    if (this.#round.state === 'waiting') this.#lookUp(this.#round.sample)
    if (this.#round.state !== 'reading' || this.#position < this.#round.endOffset) return time
    const { sample, limit } = this.#round
    const wasSilent = sample.timedRecords === this.#timedRecords
    const confirmed = Math.min(wasSilent ? sample.sourceTime : sample.partitionTime, limit)
    assert(
      confirmed <= this.#sourceTime,
      `A partition of ${this.#queue.topic} must not pass its source's time, got ${confirmed}`,
    )
    this.#round = { state: 'level' }
    return this.#confirm(Math.max(time, confirmed))
  }

  #sample(time: number): void {
    const sourceTime = this.#sourceTime
    if (sourceTime <= time || this.#awaitsWriters(sourceTime)) return
    const sample = {
      takenAt: this.#options.clock.monotonic(),
      partitionTime: this.#queue.partitionTime,
      sourceTime,
      timedRecords: this.#timedRecords,
    }
    this.#round = { state: 'waiting', sample }
  }

  #lookUp(sample: Sample): void {
    const { idleTimeoutMs = defaultIdleTimeoutMs } = this.#options
    const dueAt = sample.takenAt + Math.max(this.#idleness.timeoutMs, idleTimeoutMs, minIntervalMs)
    const found = this.#idleness.hasReached(dueAt) ? this.#lookupSince(dueAt) : undefined
    if (found === undefined) return
    const { lookup, endOffset } = found
    const limit = Math.min(lookup.pendingTime ?? Infinity, this.#writerLimitOf(sample, lookup))
    this.#round = { state: 'reading', sample, endOffset, limit }
  }

  #writerLimitOf(sample: Sample, { writers, requestedAt, wallClockTime }: Lookup): number {
    const { writerLimit } = this.#timing
    if (writers === undefined || writerLimit === 'none') return Infinity
    // A record that is newer than all that the writers have seen is from another producer. The
    // topic is then a source like any other, whose producers must keep within its lag.
    const hasOtherProducer = writers.isAdoptable && sample.sourceTime > writers.latestTime
    if (writerLimit === 'delay' || hasOtherProducer) return writers.heldTime
    // This application's idle lag also applies to a silent stream of a writer that has none.
    const { idleWatermarkLagMs: lagMs = Infinity } = this.#options
    if (requestedAt < this.#writersAdvancedAt + lagMs) return writers.time
    return Math.max(writers.time, Math.min(wallClockTime - lagMs, writers.heldTime))
  }

  /**
   * The time that `idleWatermarkLagMs` gives a silent partition, or -1. That is measured from a
   * lookup that found no backlog, because the clock also runs during an outage of the cluster.
   */
  #wallTime(): number {
    const { idleWatermarkLagMs: lagMs } = this.#options
    if (lagMs === undefined || this.#queue.size > 0) return -1
    const idleAt = this.#activeAt + lagMs
    if (!this.#idleness.hasReached(idleAt)) return -1
    const requestedAt = this.#idleness.ends?.requestedAt ?? -Infinity
    const stepAt = requestedAt + Math.min(lagMs, clockStepMs)
    this.#idleness.needsEndOffsets ||= this.#idleness.hasReached(stepAt)
    const found = this.#lookupSince(idleAt)
    if (found === undefined || this.#position < found.endOffset) return -1
    const { wallClockTime, writers, pendingTime = Infinity } = found.lookup
    return Math.min(wallClockTime - lagMs, writers?.heldTime ?? Infinity, pendingTime)
  }

  #lookupSince(moment: number): { lookup: Lookup; endOffset: bigint } | undefined {
    const { topic, partition } = this.#queue
    const ends = this.#idleness.endsFor(topic, ({ requestedAt }) => requestedAt >= moment)
    if (ends === undefined) return undefined
    return { lookup: ends.lookups?.get(topic) ?? ends, endOffset: ends.endOf(topic, partition) }
  }

  get #sourceTime(): number {
    let time = this.#queue.partitionTime
    for (const topic of this.#timing.followedTopics)
      time = Math.max(time, this.#options.sourceTimes?.of(topic) ?? -1)
    return time
  }

  get #position(): bigint {
    return this.#queue.nextOffset ?? 0n
  }
}
