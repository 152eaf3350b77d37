/**
 * The active controller's comparison of the brokers' wall clocks. The time in each heartbeat is a
 * *vote*, which the controller advances with its monotonic clock. Its own wall clock thus counts
 * only once, through the heartbeats of its broker.
 *
 * A *majority* is more than half of the registered brokers, so that a controller that has heard
 * from few of them confirms nothing. A broker stops counting after a long absence: otherwise, one
 * that was never unregistered could suspend retention for good.
 */
import type { NodeId } from '@naru/model'
import type { BrokerImage } from '../image.ts'

/** Clocks agree if they are at most this far apart. Far above drift and the delay of heartbeats. */
export const clockToleranceMs = 300_000
/** How long a silent broker counts towards the size of a majority. */
export const maxAbsenceMs = 600_000

export interface ClockReading {
  readonly nodeId: NodeId
  readonly timeMs: number
}

/** With neither a majority nor outliers, the controller is still waiting for heartbeats. */
export interface ClockComparison {
  /** The median of the votes, if a majority agrees with it. */
  readonly majorityMs?: number
  /** The votes that are far from `majorityMs`. Without a majority, all votes. */
  readonly outliers: readonly ClockReading[]
}

export function clocksAgree(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= clockToleranceMs
}

type Brokers = ReadonlyMap<NodeId, Pick<BrokerImage, 'isFenced'>>

/** Every `nowMs` is monotonic. */
export class ClockVotes {
  readonly #startedMs: number
  readonly #lifetimeMs: number
  /** `offsetMs` is the wall time minus `heardMs`, and undefined for a broker that sends no time. */
  readonly #votes = new Map<NodeId, { heardMs: number; offsetMs: number | undefined }>()

  /** A vote counts for `lifetimeMs`. */
  constructor({ nowMs, lifetimeMs }: { nowMs: number; lifetimeMs: number }) {
    this.#startedMs = nowMs
    this.#lifetimeMs = lifetimeMs
  }

  onHeartbeat(nodeId: NodeId, wallTimeMs: number | undefined, nowMs: number): void {
    const offsetMs = wallTimeMs === undefined ? undefined : wallTimeMs - nowMs
    this.#votes.set(nodeId, { heardMs: nowMs, offsetMs })
  }

  /** Undefined if there are no two clocks to compare. */
  compare(brokers: Brokers, nowMs: number): ClockComparison | undefined {
    const readings: ClockReading[] = []
    let silentCount = 0
    let isWaiting = false
    for (const [nodeId, { isFenced }] of brokers) {
      const vote = this.#votes.get(nodeId)
      const ageMs = nowMs - (vote?.heardMs ?? this.#startedMs)
      if (vote === undefined || ageMs > this.#lifetimeMs) {
        if (!isFenced || ageMs <= maxAbsenceMs) silentCount++
        isWaiting ||= !isFenced
      } else if (vote.offsetMs !== undefined) {
        readings.push({ nodeId, timeMs: Math.floor(nowMs + vote.offsetMs) })
      }
    }
    const brokerCount = readings.length + silentCount
    if (brokerCount < 2) return undefined
    readings.sort((a, b) => a.timeMs - b.timeMs)
    const medianMs = readings[(readings.length - 1) >> 1]?.timeMs ?? 0
    const outliers = readings.filter(({ timeMs }) => !clocksAgree(timeMs, medianMs))
    if (2 * (readings.length - outliers.length) > brokerCount)
      return { majorityMs: medianMs, outliers }
    return { outliers: isWaiting ? [] : readings }
  }
}
