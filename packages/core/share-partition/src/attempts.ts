/**
 * Decides what becomes of a share group's record when a delivery attempt ends. The record is
 * finished, becomes available for another attempt, or waits in the state `archiving` until it has
 * been reported in the dead-letter topic.
 */
import type { Acknowledgement } from './acknowledgements.ts'
import type { DeliveryCounters } from './counters.ts'
import { retryBackoffMs, validateDelay } from './delays.ts'
import { endAttempt, type Lock, type Range, revertAttempt } from './range.ts'
import type { DeliverySettings } from './settings.ts'
import { type DeadLetterCause, sizeOf } from './snapshot.ts'
import type { UnfinishedRecords } from './unfinished-records.ts'

const abandonments = {
  sessionEnded: 'The worker or its connection failed before the record was acknowledged',
  lockExpired: 'The lock of the record expired before the record was acknowledged',
}
/**
 * The total length of the error texts that one operation keeps for dead letters. Further texts are
 * dropped, because all of them go into one write of the state.
 */
const maxErrorCharacters = 2 << 20

export interface AttemptContext {
  readonly records: UnfinishedRecords
  readonly settings: DeliverySettings
  readonly counters: DeliveryCounters
}

/** Ends the attempts of one operation. The ranges must come from `UnfinishedRecords.isolate`. */
export class Attempts {
  readonly #context: AttemptContext
  readonly #timestampMs: number
  #errorCharacters = 0

  constructor(context: AttemptContext, timestampMs: number) {
    this.#context = context
    this.#timestampMs = timestampMs
  }

  /** Applies any acknowledgement but a renewal. */
  acknowledge(range: Range, { type, retryAtMs = 0, error }: Acknowledgement): void {
    const { counters } = this.#context
    if (type === 'postpone') this.#postpone(range, retryAtMs)
    else if (type === 'release') {
      counters.released += sizeOf(range)
      range.wasAbandoned = false
      this.#fail(range, error)
    } else if (type === 'reject') {
      counters.rejected += sizeOf(range)
      this.#giveUp(range, 'rejected', error)
    } else {
      if (type === 'accept') counters.accepted += sizeOf(range)
      endAttempt(range, 'finished')
    }
  }

  /**
   * Ends an attempt that was not acknowledged. That counts as a failure, or a record that crashes
   * its consumers would be delivered forever. There are two exceptions, in which the member may
   * never have started the record: the first time that a prefetched record is abandoned, and a lock
   * that was inherited from an earlier leader or session and not renewed.
   */
  abandon(range: Range, reason: keyof typeof abandonments): void {
    const { origin } = range.lock as Lock
    const isCounted = origin === 'delivered' || (origin === 'prefetched' && range.wasAbandoned)
    if (origin !== 'inherited') range.wasAbandoned = true
    if (reason === 'lockExpired') this.#context.counters.lockExpired += sizeOf(range)
    else if (isCounted) this.#context.counters.released += sizeOf(range)
    if (isCounted) this.#fail(range, abandonments[reason])
    else revertAttempt(range)
  }

  #postpone(range: Range, dueAtMs: number): void {
    const { settings } = this.#context
    const problem = validateDelay(settings, dueAtMs, this.#timestampMs)
    if (problem !== undefined) this.#giveUp(range, 'delayRefused', problem)
    else {
      revertAttempt(range)
      if (dueAtMs > this.#timestampMs) range.notBeforeMs = dueAtMs
    }
  }

  #fail(range: Range, error: string | undefined): void {
    const { records, settings } = this.#context
    const { firstOffset, lastOffset, deliveryCount } = range
    if (deliveryCount >= settings.deliveryCountLimit) {
      this.#giveUp(range, 'deliveryCountExceeded', error)
      return
    }
    endAttempt(range, 'available')
    if (settings.retryBackoffMs === 0 || settings.retryBackoffMaxMs === 0) return
    for (let offset = firstOffset; offset <= lastOffset; offset++) {
      const [record] = records.isolate({ firstOffset: offset, lastOffset: offset }) as [Range]
      record.notBeforeMs = this.#timestampMs + retryBackoffMs(settings, offset, deliveryCount)
    }
  }

  #giveUp(range: Range, cause: DeadLetterCause, error: string | undefined): void {
    const { settings, counters } = this.#context
    if (!settings.hasDeadLetterQueue) {
      endAttempt(range, 'finished')
      counters.archived += sizeOf(range)
      counters.discarded += sizeOf(range)
      return
    }
    endAttempt(range, 'archiving')
    range.deadLetterCause = cause
    this.#errorCharacters += error?.length ?? 0
    if (this.#errorCharacters <= maxErrorCharacters) range.error = error
  }
}
