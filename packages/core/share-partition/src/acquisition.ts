/**
 * Rules for which records a share fetch may acquire together.
 *
 * A record that crashes its consumer also fails all other records that the consumer holds. If they
 * were always redelivered together, healthy records would reach the delivery limit with it. Records
 * that have failed repeatedly (*suspects*) are therefore delivered in ever smaller groups. A record
 * is *abandoned* if its last attempt ended without an acknowledgement, as in a crash.
 */
import type { DeliveryCounters } from './counters.ts'
import { maxTimeMs, validateDelay } from './delays.ts'
import type { RecordRun } from './log-read.ts'
import { availableRange, type Range } from './range.ts'
import type { DeliverySettings } from './settings.ts'
import { type DeliveredRange, sizeOf } from './snapshot.ts'

/** The first state of records that have just been read. */
export function admittedRange(
  run: RecordRun,
  { settings, counters }: { settings: DeliverySettings; counters: DeliveryCounters },
  timestampMs: number,
): Range {
  const range = availableRange(run)
  if (settings.isOrderedByKey) range.keyHash = run.keyHash
  const { deliverAtMs: dueAtMs } = run
  if (dueAtMs === undefined || settings.maxDelayMs === 0) return range
  range.error = validateDelay(settings, dueAtMs, timestampMs)
  if (range.error !== undefined || Number.isNaN(dueAtMs)) counters.invalidDelays += sizeOf(range)
  if (range.error !== undefined) {
    range.state = 'archiving'
    range.deadLetterCause = 'delayRefused'
  } else if (dueAtMs > timestampMs) range.notBeforeMs = Math.min(dueAtMs, maxTimeMs)
  return range
}

/**
 * Returns a test of whether a range has to wait. The last attempt of an abandoned record never
 * overlaps with an attempt of another abandoned record, which might crash the worker.
 * `RecordBudget` separates them only within one fetch, but a worker may fetch again while it holds
 * records.
 */
export function waitsForSuspect(
  { deliveryCountLimit: limit }: DeliverySettings,
  acquired: () => IteratorObject<Range>,
): (range: Range) => boolean {
  /** The highest attempt of an abandoned record that is running, or 0. */
  let attempt: number | undefined
  return ({ wasAbandoned, deliveryCount }) => {
    if (!wasAbandoned) return false
    attempt ??= acquired().reduce((n, it) => Math.max(n, it.wasAbandoned ? it.deliveryCount : 0), 0)
    return attempt >= (deliveryCount + 1 < limit ? limit : 1)
  }
}

/**
 * The number of records that one acquisition may take. From half the delivery limit on, each
 * attempt halves the number, and the last delivers a record alone, as in Kafka.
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

  get remaining(): number {
    return this.#limit - this.#taken
  }

  /** Whether the records taken are close to the delivery limit. */
  get isThrottled(): boolean {
    return this.#suspectCount !== undefined
  }

  /** Returns how many of `available` records to acquire. After 0, the acquisition must end. */
  take(available: number, range: Range): number {
    const halvings = this.#halvingsOf(range)
    const suspectCount = halvings > 0 ? range.deliveryCount : undefined
    if (this.#taken === 0) {
      this.#suspectCount = suspectCount
      this.#limit = Math.max(1, Math.floor(this.#maxRecords / 2 ** halvings))
    } else if (suspectCount !== this.#suspectCount) return 0
    const count = Math.min(available, this.#limit - this.#taken)
    this.#taken += count
    return count
  }

  #halvingsOf({ deliveryCount, wasAbandoned }: Range): number {
    const threshold = Math.max(2, Math.ceil(this.#deliveryCountLimit / 2))
    // `wasAbandoned` matters if the limit is 1: a prefetched record is not charged for its first
    // crash, so it returns with a delivery count of 0.
    if ((deliveryCount > 0 || wasAbandoned) && deliveryCount + 1 >= this.#deliveryCountLimit)
      return Number.POSITIVE_INFINITY
    return Math.max(0, deliveryCount - threshold + 1)
  }
}

export function appendDelivered(delivered: DeliveredRange[], range: DeliveredRange): void {
  const { lastOffset, deliveryCount } = range
  const previous = delivered.at(-1)
  const isContinued =
    previous?.deliveryCount === deliveryCount && previous.lastOffset + 1n === range.firstOffset
  const { firstOffset } = isContinued ? (delivered.pop() as DeliveredRange) : range
  delivered.push({ firstOffset, lastOffset, deliveryCount })
}
