import type { Range } from './range-list.ts'
import type { DeliverySettings } from './settings.ts'
import { type DeliveredRange, sizeOf } from './snapshot.ts'

/** Decides, in offset order, which ranges may be delivered. It must see every unfinished range. */
export class DeliveryOrder {
  readonly #settings: DeliverySettings
  readonly #ranges: readonly Range[]
  readonly #timestampMs: number
  readonly #unfinishedKeys = new Set<number>()
  #isSuspectAcquired: boolean | undefined

  constructor(settings: DeliverySettings, ranges: readonly Range[], timestampMs: number) {
    this.#settings = settings
    this.#ranges = ranges
    this.#timestampMs = timestampMs
  }

  /** A range whose keys are `unread` could have any key, so nothing after it may be delivered. */
  next(range: Range): 'deliverable' | 'waiting' | 'unread' {
    const { state, notBeforeMs, keyHash } = range
    if (state === 'finished') return 'waiting'
    if (this.#settings.isOrderedByKey && keyHash !== null) {
      if (keyHash === undefined) return 'unread'
      if (this.#unfinishedKeys.has(keyHash)) return 'waiting'
      this.#unfinishedKeys.add(keyHash)
    }
    if (this.#waitsForSuspect(range)) return 'waiting'
    return state === 'available' && notBeforeMs <= this.#timestampMs ? 'deliverable' : 'waiting'
  }

  /**
   * Abandoned records make their last attempts one at a time. A `RecordBudget` alone would not
   * separate them, because a concurrent worker fetches again while it holds the first.
   */
  #waitsForSuspect({ wasAbandoned, deliveryCount }: Range): boolean {
    const limit = this.#settings.deliveryCountLimit
    if (!wasAbandoned || deliveryCount + 1 < limit) return false
    this.#isSuspectAcquired ??= this.#ranges.some(
      (other) => other.state === 'acquired' && other.wasAbandoned && other.deliveryCount >= limit,
    )
    return this.#isSuspectAcquired
  }
}

/**
 * The number of records that one acquisition may take. A record that crashes its consumer would
 * take its neighbors to the delivery limit with it. So from half the limit on, each attempt halves
 * the number, and the last delivers a record alone, as in Kafka.
 */
export class RecordBudget {
  readonly #maxRecords: number
  readonly #deliveryCountLimit: number
  #limit: number
  #taken = 0
  /** The delivery count of the records taken, if they are suspects. */
  #suspectCount: number | undefined

  constructor(maxRecords: number, { deliveryCountLimit }: DeliverySettings) {
    this.#maxRecords = maxRecords
    this.#limit = maxRecords
    this.#deliveryCountLimit = deliveryCountLimit
  }

  get isExhausted(): boolean {
    return this.#taken >= this.#limit
  }

  /** Whether the records taken are close to the delivery limit. */
  get isThrottled(): boolean {
    return this.#suspectCount !== undefined
  }

  /** Returns how many of the range's records to acquire. After 0, the acquisition must end. */
  take(range: Range): number {
    const halvings = this.#halvingsAt(range.deliveryCount)
    const suspectCount = halvings > 0 ? range.deliveryCount : undefined
    if (this.#taken === 0) {
      this.#suspectCount = suspectCount
      this.#limit = Math.max(1, Math.floor(this.#maxRecords / 2 ** halvings))
    } else if (suspectCount !== this.#suspectCount) return 0
    const count = Math.min(sizeOf(range), this.#limit - this.#taken)
    this.#taken += count
    return count
  }

  #halvingsAt(deliveryCount: number): number {
    const threshold = Math.max(2, Math.ceil(this.#deliveryCountLimit / 2))
    if (deliveryCount > 0 && deliveryCount + 1 >= this.#deliveryCountLimit)
      return Number.POSITIVE_INFINITY
    return Math.max(0, deliveryCount - threshold + 1)
  }
}

export function appendDelivered(delivered: DeliveredRange[], range: Range): void {
  const { lastOffset, deliveryCount } = range
  const previous = delivered.at(-1)
  const isContinued =
    previous?.deliveryCount === deliveryCount && previous.lastOffset + 1n === range.firstOffset
  const { firstOffset } = isContinued ? (delivered.pop() as DeliveredRange) : range
  delivered.push({ firstOffset, lastOffset, deliveryCount })
}
