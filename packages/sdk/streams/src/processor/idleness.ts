/**
 * Decides whether an empty input of a task is idle, so that the task may go on with its other
 * inputs, or has a backlog that the task must wait for. An empty buffer does not show which: the
 * records may be in the log, in an open transaction, or in an upstream task that has crashed.
 *
 * The task therefore asks its caller for a lookup of the end offsets, and compares them with the
 * input's position. For a partition, that is its next offset. For a channel (progress.ts), it is
 * the sum of the offsets processed upstream.
 */
import type { Clock } from '@naru/base'
import type { Head, InputState } from './input.ts'
import type { EndOffsets, Lookup } from './ports.ts'

export const defaultIdleTimeoutMs = 1000
/** How often to ask again while an upstream application sorts the records that come first. */
const sortingPollMs = 500

interface Ends extends EndOffsets {
  /** The position that each channel of a repartition topic reports once it has no backlog. */
  positionsOf(topic: string): readonly bigint[]
  /** The lookups of the input topics that feed a source topic. */
  lookupsOf(topic: string): readonly Lookup[]
}

/** The timer and the end offsets that the inputs of a task share. */
export class Idleness {
  /** Negative if the task never waits. */
  readonly timeoutMs: number
  readonly clock: Pick<Clock, 'now' | 'monotonic'>
  /** The earliest moment that an input waits for, on the monotonic clock. */
  wakeAt = Infinity
  /** The latest response to `needsEndOffsets`. */
  ends: Ends | undefined
  needsEndOffsets = false

  constructor(timeoutMs: number, clock: Idleness['clock']) {
    this.timeoutMs = timeoutMs
    this.clock = clock
  }

  /** Whether the monotonic clock has reached `moment`. If not, the task wakes up then. */
  hasReached(moment: number): boolean {
    if (this.clock.monotonic() >= moment) return true
    this.wakeAt = Math.min(this.wakeAt, moment)
    return false
  }

  /** Returns the end offsets if all lookups of `topic` are recent enough, or asks for new ones. */
  endsFor(topic: string, isRecent: (lookup: Lookup) => boolean): Ends | undefined {
    const stale = this.ends?.lookupsOf(topic).filter((lookup) => !isRecent(lookup))
    if (stale?.length === 0) return this.ends
    this.needsEndOffsets ||= stale?.some(({ isPending }) => !isPending) ?? true
    return undefined
  }
}

/** The position that an input had to reach at some lookups. */
interface Goal {
  readonly position: bigint
  readonly lookups: readonly Lookup[]
  /** The earliest `requestedAt` and `pendingTime` of the lookups. */
  readonly requestedAt: number
  readonly pendingTime: number
}

/** Decides the state of one empty partition or channel. */
export class IdleDetector {
  readonly #idleness: Idleness
  readonly #topic: string
  readonly #positionAt: (ends: Ends) => bigint
  #timer: 'stopped' | { readonly endsAt: number } | 'expired' = 'stopped'
  /** The position that shows that there is no backlog as of `lookups`. */
  #goal: Goal | undefined

  constructor(idleness: Idleness, topic: string, positionAt: (ends: Ends) => bigint) {
    this.#idleness = idleness
    this.#topic = topic
    this.#positionAt = positionAt
  }

  /** Makes the next record that waits start the timeout again. */
  reset(): void {
    this.#timer = 'stopped'
  }

  /** Starts the timer if necessary. */
  hasTimedOut(): boolean {
    if (this.#timer === 'expired') return true
    const { clock, timeoutMs } = this.#idleness
    if (this.#timer === 'stopped') this.#timer = { endsAt: clock.monotonic() + timeoutMs }
    if (this.#idleness.hasReached(this.#timer.endsAt)) this.#timer = 'expired'
    return this.#timer === 'expired'
  }

  stateFor(head: Head, position: bigint): InputState {
    if (!this.hasTimedOut()) return 'silent'
    return this.isLoaded(head, position, this.#idleness.timeoutMs / 10) ? 'idle' : 'backlog'
  }

  /** Whether the input was idle when it was last checked, and so probably still is. */
  wasIdle(position: bigint): boolean {
    return this.#timer === 'expired' && this.#goal !== undefined && position >= this.#goal.position
  }

  /**
   * Whether `position` includes all that had been written when `head` was fetched.
   * @param marginMs How much earlier than that a lookup may be, to limit their rate.
   */
  isLoaded(head: Head, position: bigint, marginMs = 0): boolean {
    const goal = this.#goal
    const writtenAt = head.dueAt ?? head.queue.batch.fetchedAt - marginMs
    // This runs for each record, and nearly all of them precede every lookup.
    const isCovered = goal && writtenAt <= goal.requestedAt && head.mergeTime < goal.pendingTime
    return (
      (isCovered || this.#updateGoal(head, marginMs)) && position >= (this.#goal as Goal).position
    )
  }

  /** Returns whether the goal's lookups cover `head`. */
  #updateGoal(head: Head, marginMs: number): boolean {
    const covers = (lookup: Lookup) =>
      precedes(head, lookup, marginMs) && head.mergeTime < (lookup.pendingTime ?? Infinity)
    // The goal is replaced only if its lookups are too old for this record. If it followed each new
    // lookup, a busy input would never reach it.
    if (this.#goal?.lookups.every(covers)) return true
    const isRecent = (lookup: Lookup) =>
      covers(lookup) ||
      (precedes(head, lookup, marginMs) &&
        !this.#idleness.hasReached(lookup.requestedAt + sortingPollMs))
    const ends = this.#idleness.endsFor(this.#topic, isRecent)
    const lookups = ends?.lookupsOf(this.#topic)
    if (ends === undefined || !lookups?.every(covers)) return false
    this.#goal = {
      position: this.#positionAt(ends),
      lookups,
      requestedAt: Math.min(...lookups.map((it) => it.requestedAt)),
      pendingTime: Math.min(...lookups.map((it) => it.pendingTime ?? Infinity)),
    }
    return true
  }
}

/** Whether a record was written before a lookup. */
function precedes({ queue, dueAt }: Head, { requestedAt, startOf }: Lookup, marginMs: number) {
  if (dueAt !== undefined) return dueAt <= requestedAt
  if (queue.batch.fetchedAt - marginMs <= requestedAt) return true
  return startOf !== undefined && (queue.nextOffset ?? 0n) < startOf(queue.topic, queue.partition)
}
