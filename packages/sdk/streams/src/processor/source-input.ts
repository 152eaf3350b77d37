import { decoded, runsOf } from './fetched-records.ts'
import { IdleDetector, type Idleness } from './idleness.ts'
import { type Head, type Input, type InputState, maxBufferedRecords } from './input.ts'
import type { InputQueue } from './input-queue.ts'
import { PartitionClock } from './partition-clock.ts'
import type { FetchProgress, InputRecord, TaskOptions } from './ports.ts'
import { encodeReplay, type Replay, replayIn, wasProcessed } from './replay.ts'
import type { Step } from './step-runner.ts'

/**
 * A partition of one of the application's input topics, as the merge of a task's inputs sees it.
 * input.ts documents the members. The queue buffers the records, the clock derives the partition's
 * event time, and the idle detector decides whether other inputs must wait while it is empty.
 */
export class SourceInput implements Input {
  time = -1
  readonly #queue: InputQueue
  readonly #idleness: Idleness
  readonly #idleDetector: IdleDetector
  /** Undefined if the task does not follow event time. */
  readonly #clock: PartitionClock | undefined
  readonly #upstream: TaskOptions['upstream']
  readonly #failovers: TaskOptions['failovers']
  #replay: Replay | undefined

  constructor(queue: InputQueue, idleness: Idleness, options: TaskOptions) {
    const { topic, partition } = queue
    const timing = options.subtopology.timedSources.get(topic)
    this.#queue = queue
    this.#idleness = idleness
    this.#idleDetector = new IdleDetector(idleness, topic, (ends) => ends.endOf(topic, partition))
    this.#clock = timing && new PartitionClock(queue, timing, idleness, options)
    this.#upstream = options.subtopology.time && options.upstream
    this.#failovers = options.failovers
  }

  get topic(): string {
    return this.#queue.topic
  }

  get metadata(): string {
    const replay =
      this.#replay && this.position < this.#replay.end ? encodeReplay(this.#replay) : ''
    return (this.#failovers?.fieldAt(this.#queue, this.position) ?? '') + replay
  }

  get partitionTime(): number {
    return this.#queue.partitionTime
  }

  get mergeTime(): number {
    return this.#queue.partitionTime
  }

  /** Whether the clock is checking that it may take over a later time (partition-clock.ts). */
  get isInRound(): boolean {
    return this.#clock?.isInRound ?? false
  }

  get formerLeader(): number | undefined {
    return this.#clock?.formerLeader
  }

  get size(): number {
    return this.#queue.size
  }

  get nextOffset(): bigint | undefined {
    return this.#queue.nextOffset
  }

  get position(): bigint {
    return this.nextOffset ?? 0n
  }

  restore(offset: bigint, partitionTime: number, metadata: string): void {
    this.#replay = replayIn(metadata)
    this.#queue.progress = { nextOffset: offset, isCaughtUp: false }
    this.#queue.partitionTime = partitionTime
    this.advance()
  }

  add(records: readonly InputRecord[], progress: FetchProgress, now: number): void {
    if (records.length > 0) this.#clock?.checkWriters(now)
    // The log has been truncated or created again, so its offsets now mean other records.
    if (this.#replay !== undefined) {
      const [first] = decoded(records)
      const expected = this.#queue.progress?.nextOffset ?? 0n
      if ((first?.offset ?? progress.nextOffset) < expected) this.#replay = undefined
    }
    this.#queue.progress = progress
    for (const run of runsOf(records)) this.#queue.add(run, { fetchedAt: now, bytesBefore: 0 })
  }

  fetchOffset(): bigint | undefined {
    return this.size < maxBufferedRecords ? this.#queue.progress?.nextOffset : undefined
  }

  advance(): boolean {
    if (this.#clock === undefined) return false
    const before = this.time
    const next = this.size > 0 ? this.#queue.peek() : undefined
    this.time = this.#clock.advance(before, next?.time ?? -1)
    return this.time > before
  }

  peek(): Head | undefined | null {
    const queue = this.#queue
    if (queue.size === 0) return undefined
    const step = queue.peek()
    if (step === undefined) return null
    const { time, timestamp } = step
    if (timestamp < 0) return { mergeTime: -1, timestamp, queue }
    // A record that is ahead of the wall clock is merged at the partition's time. At its own
    // timestamp, it would block the records behind it while other inputs overtake them.
    return { mergeTime: time < 0 ? Math.max(0, queue.partitionTime) : time, timestamp, queue }
  }

  stateFor(head: Head): InputState {
    if (this.size > 0) return 'ahead'
    if (this.#idleness.timeoutMs < 0) return 'idle'
    if (!this.#queue.progress?.isCaughtUp) return 'backlog'
    if (this.#upstream?.(this.topic).length) {
      if (this.time > head.mergeTime) return 'ahead'
      return this.#idleDetector.stateFor(head, this.position)
    }
    return this.#idleDetector.hasTimedOut() ? 'idle' : 'silent'
  }

  isLoaded(head: Head): boolean {
    return this.#idleDetector.isLoaded(head, this.position)
  }

  take(): Step {
    const { fetchedAt } = this.#queue.batch
    const record = this.#queue.first as InputRecord
    const step = this.#queue.take()
    // Only a record that advances time restarts the idle timeout. Otherwise, a partition that has
    // only unreadable or future records would block the other inputs forever.
    if (step.time >= 0) {
      this.#idleDetector.reset()
      this.#clock?.onTimedRecord(fetchedAt)
    }
    if (this.#replay === undefined || !wasProcessed(this.#replay, record)) return step
    return { position: step.position, timestamp: step.timestamp, time: step.time, run() {} }
  }

  putBack(): void {
    this.#queue.putBack()
  }

  resetIdleness(): void {
    this.#idleDetector.reset()
  }
}
