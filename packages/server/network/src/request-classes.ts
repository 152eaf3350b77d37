import { type Clock, TimeSlicer } from '@naru/base'

/** What is known about a request before it is decoded. */
export interface RequestOutline {
  readonly apiKey: number
  readonly frameBytes: number
}

/** Above every API. The key is the client's choice, and must not create unlimited classes. */
const maxApiKey = 127
/** Smaller differences do not make another class. */
const minFrameBytes = 64
const minCostMs = 0.25
/** Sizes and costs have this many levels. */
const levelCount = 8
/** The weight of a turn in the moving average of their costs. */
const latestTurnWeight = 1 / 4
/** Covers ApiVersions, a login, Metadata and FindCoordinator. */
const setupRequests = 8

/** What a connection has cost recently. */
export class ConnectionCost {
  #requestCount = 0
  #averageTurnMs = 0

  /** New connections have a level of their own, so that a storm of them delays no other client. */
  get costLevel(): number {
    if (this.#requestCount < setupRequests) return levelCount
    return levelOf(this.#averageTurnMs / minCostMs)
  }

  recordRequest(): void {
    this.#requestCount++
  }

  readonly recordTurn = (elapsedMs: number): void => {
    this.#averageTurnMs += (elapsedMs - this.#averageTurnMs) * latestTurnWeight
  }
}

/**
 * Groups waiting requests that are likely to cost about the same: by API, by size, and by what
 * their connections' recent turns have cost. Each class has a slicer, and so an equal share of the
 * time. A cheap request thus waits for one turn of an expensive class, however long its queue is.
 *
 * Fair queuing by connection would not do that. When 1,000 consumers join a group at once, none has
 * used any time yet, and all of them would be ahead of the next client.
 */
export class RequestClasses {
  readonly #clock: Pick<Clock, 'monotonic' | 'setImmediate'>
  readonly #slicers = new Map<number, TimeSlicer>()

  constructor(clock: Pick<Clock, 'monotonic' | 'setImmediate'>) {
    this.#clock = clock
  }

  slicerOf({ apiKey, frameBytes }: RequestOutline, { costLevel }: ConnectionCost): TimeSlicer {
    const api = Math.min(apiKey, maxApiKey)
    const size = levelOf(frameBytes / minFrameBytes)
    const key = (api * levelCount + size) * (levelCount + 1) + costLevel
    let slicer = this.#slicers.get(key)
    if (slicer === undefined) {
      slicer = new TimeSlicer(this.#clock)
      this.#slicers.set(key, slicer)
    }
    return slicer
  }
}

/** 0 below 1, and one more for each factor of four. */
function levelOf(ratio: number): number {
  return ratio < 1 ? 0 : Math.min(1 + Math.floor(Math.log2(ratio) / 2), levelCount - 1)
}
