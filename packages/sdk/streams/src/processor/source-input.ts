import {
  Backlog,
  clockStepMs,
  type Head,
  type Idleness,
  type Input,
  maxBufferedRecords,
  type Standing,
} from './input.ts'
import type { InputQueue } from './input-queue.ts'
import type { FetchProgress, InputRecord } from './ports.ts'
import type { Step } from './step-runner.ts'

/** A partition of a topic that other applications write. Its time is that of its records. */
export class SourceInput implements Input {
  time = -1
  idleSince: number | undefined
  activeAt = -Infinity
  removedTime = -1
  readonly #queue: InputQueue
  readonly #idleness: Idleness
  readonly #backlog: Backlog
  readonly #hasUpstream: () => boolean
  readonly #startedAt: number
  #clockTime = -1

  /** @param hasUpstream Whether other applications may have a backlog for the partition. */
  constructor(queue: InputQueue, idleness: Idleness, hasUpstream: () => boolean) {
    this.#queue = queue
    this.#idleness = idleness
    this.#backlog = new Backlog(idleness, queue.topic, (ends) =>
      ends.endOf(queue.topic, queue.partition),
    )
    this.#hasUpstream = hasUpstream
    this.#startedAt = idleness.clock.monotonic()
  }

  get topic(): string {
    return this.#queue.topic
  }

  get partitionTime(): number {
    return this.#queue.partitionTime
  }

  get frontier(): number {
    return Math.max(this.time, this.#clockTime, this.peek()?.time ?? -1)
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

  get metadata(): string {
    return this.#queue.placement?.encode() ?? ''
  }

  restore(offset: bigint, partitionTime: number, metadata: string): void {
    this.#queue.progress = { nextOffset: offset, isCaughtUp: false }
    this.#queue.placement?.restore(metadata)
    this.#queue.partitionTime = partitionTime
    this.time = partitionTime
  }

  add(records: readonly InputRecord[], progress: FetchProgress, now: number): void {
    this.#queue.add(records, progress, { fetchedAt: now, bytesBefore: 0 })
  }

  fetchOffset(): bigint | undefined {
    return this.size < maxBufferedRecords ? this.#queue.progress?.nextOffset : undefined
  }

  peek(): Head | undefined | null {
    const queue = this.#queue
    if (queue.size === 0) return undefined
    const step = queue.peek()
    if (step === undefined) return null
    const { time, timestamp, isUntimed } = step
    // A record from the future keeps its place in the partition.
    const place = time < 0 && !isUntimed ? Math.max(0, queue.partitionTime) : time
    return { time: place, timestamp, queue, isProgress: false, isUntimed }
  }

  standing(head: Head): Standing {
    if (this.size > 0) return 'ahead'
    if (this.#idleness.timeoutMs < 0) return 'idle'
    if (!this.#queue.progress?.isCaughtUp) return 'behind'
    return this.#idleness.isIdle(this, this.#backlog, head, this.#hasUpstream()) ? 'idle' : 'behind'
  }

  isLoaded(head: Head): boolean {
    return this.#backlog.isCleared(this.position, head, 0)
  }

  take(): Step {
    const { fetchedAt } = this.#queue.batch
    const step = this.#queue.take()
    // A partition whose records do not advance time must become idle, or it would stop the others.
    if (step.time >= 0) {
      this.idleSince = undefined
      this.activeAt = fetchedAt
    } else if (step.isUntimed && step.timestamp > this.removedTime) {
      if (step.timestamp <= this.#idleness.clock.now()) this.removedTime = step.timestamp
    }
    return step
  }

  putBack(): void {
    this.#queue.putBack()
  }

  /** Undoes what the last `take` did to the partition time. */
  revertTime(): void {
    this.#queue.revertTime()
  }

  resetIdleness(): void {
    this.idleSince = undefined
  }

  /**
   * Moves the frontier to `lagMs` before the last moment at which the partition was known to have
   * no backlog. The consumer's own lag would not do, because an outage freezes it.
   */
  followClock(lagMs: number): void {
    const idleness = this.#idleness
    const { ends, clock } = idleness
    const now = clock.monotonic()
    const idleAt = Math.max(this.#startedAt, this.activeAt) + lagMs
    if (this.size > 0 || now < idleAt) return
    const requestedAt = ends?.requestedAt ?? -Infinity
    if (now >= requestedAt + Math.min(lagMs, clockStepMs)) idleness.needsEndOffsets = true
    const lookup = ends?.lookups?.get(this.topic) ?? ends
    if (ends === undefined || lookup === undefined || lookup.requestedAt < idleAt) return
    if (this.position < ends.endOf(this.topic, this.#queue.partition)) return
    const { wallClockTime, heldTime = Infinity, clockLimit = Infinity } = lookup
    const time = Math.min(wallClockTime - lagMs, heldTime, clockLimit)
    this.#clockTime = Math.max(this.#clockTime, time)
  }
}
