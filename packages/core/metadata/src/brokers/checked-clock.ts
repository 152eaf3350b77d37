/**
 * A broker's side of the comparison in `clock-votes.ts`. The broker advances the majority's last
 * time with its monotonic clock, and checks its wall clock against this *reference* at each
 * reading. It thus notices a jump at once, and keeps its verdict while the controller changes.
 *
 * When a laptop wakes up, all wall clocks jump, but the monotonic clocks may not. Each broker then
 * disagrees with its reference until the others have sent a heartbeat. A disagreement is therefore
 * neither reported nor corrected until it has *settled*.
 */
import type { Clock, ClusterTime } from '@naru/base'
import type { NodeId } from '@naru/model'
import { type ClockComparison, clocksAgree, clockToleranceMs } from './clock-votes.ts'

/** How long a disagreement must last to settle. */
export const clockSettleMs = 2_000
/** A response that took longer, as in a pause of either process, no longer tells the time. */
const maxRoundTripMs = clockToleranceMs / 10

/** A settled disagreement among the brokers' clocks. */
export interface ClockDispute {
  readonly hasMajority: boolean
  /** Relative to the majority's clock. Without a majority, all clocks, relative to the earliest. */
  readonly clocks: readonly { readonly nodeId: NodeId; readonly aheadMs: number }[]
}

export class CheckedClock implements ClusterTime {
  /** The machine's clock. */
  readonly own: Pick<Clock, 'now' | 'monotonic'>
  /** Until the controller's first verdict, which takes a session timeout at most. */
  #isUnchecked = true
  /** Whether the controller has no other clock to compare this one with. */
  #isAlone = false
  /** The reference minus the monotonic time. */
  #referenceOffsetMs: number | undefined
  /** Without a majority, the same for every vote. */
  #voteOffsetsMs: readonly number[] = []
  #hasMajority = false
  readonly #ownDisagreement = new Persistence()
  readonly #anyDisagreement = new Persistence()
  #dispute: ClockDispute | undefined

  constructor(clock: Pick<Clock, 'now' | 'monotonic'>) {
    this.own = clock
  }

  get dispute(): ClockDispute | undefined {
    return this.#dispute
  }

  /** How far this clock is ahead of the reference, or 0 if there is none. */
  get skewMs(): number {
    const ownMs = this.own.now()
    return ownMs - (this.#referenceMs() ?? ownMs)
  }

  /** Whether it is settled that this clock is far from the majority's. */
  get isOutvoted(): boolean {
    return this.#ownDisagreement.isSettled && this.recordTimeMs() === undefined
  }

  /** Takes the comparison in the response to the heartbeat that left at the monotonic `sentMs`. */
  onComparison(comparison: ClockComparison | undefined, sentMs: number): void {
    const nowMs = this.own.monotonic()
    if (nowMs - sentMs > maxRoundTripMs) return
    this.#isAlone = comparison === undefined
    const { majorityMs, outliers = [] } = comparison ?? {}
    if (!this.#isAlone && majorityMs === undefined && outliers.length === 0) return
    this.#isUnchecked = false
    this.#hasMajority = majorityMs !== undefined
    this.#voteOffsetsMs = this.#hasMajority ? [] : outliers.map(({ timeMs }) => timeMs - nowMs)
    // The reference outlasts its majority, as in a rolling restart, while some clock supports it.
    const keptMs = this.#referenceOffsetMs
    if (majorityMs !== undefined) this.#referenceOffsetMs = majorityMs - nowMs
    else if (keptMs !== undefined && !this.#voteOffsetsMs.some((ms) => clocksAgree(ms, keptMs)))
      this.#referenceOffsetMs = undefined

    const baseMs = majorityMs ?? Math.min(...outliers.map(({ timeMs }) => timeMs))
    const clocks = outliers.map(({ nodeId, timeMs }) => ({ nodeId, aheadMs: timeMs - baseMs }))
    const isDisputed = clocks.some(({ aheadMs }) => !clocksAgree(aheadMs, 0))
    this.#ownDisagreement.observe(!clocksAgree(this.skewMs, 0), nowMs)
    this.#anyDisagreement.observe(isDisputed, nowMs)
    const hasMajority = this.#hasMajority
    this.#dispute = this.#anyDisagreement.isSettled ? { hasMajority, clocks } : undefined
  }

  recordTimeMs(): number | undefined {
    // Without a majority, no other broker is known to be better off.
    return this.#dateMs(this.#ownDisagreement.isSettled && !this.#hasMajority)
  }

  appendTimeMs(): number | undefined {
    return this.#dateMs(this.#ownDisagreement.isSettled)
  }

  agreedTimeMs(): number {
    const ownMs = this.own.now()
    const referenceMs = this.#referenceMs() ?? ownMs
    return clocksAgree(ownMs, referenceMs) ? ownMs : referenceMs
  }

  expiryTimeMs(): number {
    const ownMs = this.own.now()
    const referenceMs = this.#isAlone ? ownMs : this.#referenceMs()
    const isConfirmed = referenceMs !== undefined && clocksAgree(ownMs, referenceMs)
    return isConfirmed ? Math.min(ownMs, referenceMs) : Number.NEGATIVE_INFINITY
  }

  plausibleTimes(): { earliestMs: number; latestMs: number } {
    const ownMs = this.own.now()
    const nowMs = this.own.monotonic()
    const referenceMs = this.#referenceMs() ?? ownMs
    const otherMs = clocksAgree(ownMs, referenceMs) ? ownMs : referenceMs
    const times = { earliestMs: Math.min(ownMs, otherMs), latestMs: Math.max(ownMs, otherMs) }
    for (const offsetMs of this.#voteOffsetsMs) {
      times.earliestMs = Math.min(times.earliestMs, Math.floor(nowMs + offsetMs))
      times.latestMs = Math.max(times.latestMs, Math.floor(nowMs + offsetMs))
    }
    return times
  }

  #dateMs(mayCorrect: boolean): number | undefined {
    const ownMs = this.own.now()
    if (this.#isUnchecked) return undefined
    const referenceMs = this.#referenceMs()
    if (referenceMs === undefined) {
      // Nothing shows which clock is right. A late date cannot make a record expire early.
      const { latestMs } = this.plausibleTimes()
      return clocksAgree(ownMs, latestMs) ? ownMs : latestMs
    }
    if (clocksAgree(ownMs, referenceMs)) return ownMs
    return mayCorrect ? referenceMs : undefined
  }

  #referenceMs(): number | undefined {
    const offsetMs = this.#referenceOffsetMs
    return offsetMs === undefined ? undefined : Math.floor(this.own.monotonic() + offsetMs)
  }
}

/** Tracks whether a condition has held in every observation for `clockSettleMs`. */
class Persistence {
  isSettled = false
  #sinceMs: number | undefined

  observe(isTrue: boolean, nowMs: number): void {
    this.#sinceMs = isTrue ? (this.#sinceMs ?? nowMs) : undefined
    this.isSettled = nowMs - (this.#sinceMs ?? nowMs) >= clockSettleMs
  }
}
