/** The deliveries of a `Receive` stream, until their outcomes are reported. */
import type { Clock, Timer } from '@naru/base'
import type { NaruError } from '@naru/client'
import type { AcquiredRecord, Outcome } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import type { Acknowledged, AcknowledgeFailure } from '@naru/proto/v1'
import { toKafkaError } from '../calls/client-error.ts'

type HeldRecord = Pick<AcquiredRecord, 'acknowledge'>

export interface QueueDeliveriesOptions {
  readonly clock: Clock
  readonly processingTimeoutMs: number
  /** Called at most once per event-loop tick. */
  report(outcomes: Acknowledged): void
}

export class QueueDeliveries {
  readonly #options: QueueDeliveriesOptions
  /** By id, oldest first. */
  readonly #held = new Map<
    string,
    { readonly id: number; readonly record: HeldRecord; deadlineMs: number }
  >()
  /** Deliveries that were released after the processing timeout, and are not acknowledged yet. */
  readonly #timedOut = new Set<string>()
  #outcomes: { confirmedIds: string[]; failures: AcknowledgeFailure[] } | undefined
  #timer: Timer | undefined
  #lastId = 0

  constructor(options: QueueDeliveriesOptions) {
    this.#options = options
  }

  /** Returns the id of the new delivery. */
  add(record: HeldRecord): number {
    const { clock, processingTimeoutMs } = this.#options
    const id = ++this.#lastId
    this.#held.set(`${id}`, { id, record, deadlineMs: clock.monotonic() + processingTimeoutMs })
    this.#timer ??= clock.setTimer(processingTimeoutMs, () => this.#expire())
    return id
  }

  /** Returns false if the delivery is unknown or already acknowledged. */
  acknowledge(deliveryId: string, outcome: Outcome): boolean {
    if (this.#timedOut.delete(deliveryId)) {
      const message = this.#timeoutMessage
      const reason = kafkaErrors.INVALID_RECORD_STATE.name
      this.#pending.failures.push({ deliveryId, reason, message, isOutcomeUnknown: false })
      return true
    }
    const delivery = this.#held.get(deliveryId)
    this.#held.delete(deliveryId)
    delivery?.record.acknowledge(outcome).then(
      () => this.#pending.confirmedIds.push(deliveryId),
      (error: NaruError) =>
        this.#pending.failures.push({
          deliveryId,
          reason: (error.kafka ?? toKafkaError(error)).name,
          message: error.message,
          isOutcomeUnknown: error.outcome === 'unknown',
        }),
    )
    return delivery !== undefined
  }

  /**
   * Restarts the timeout of the deliveries after an acknowledged one. A worker with more credit
   * than threads queues its records, and their wait is not processing time. A record that hangs
   * still times out, because only a bounded number of deliveries precede it.
   */
  restartTimeoutsAfter(acknowledgedId: number): void {
    const { clock, processingTimeoutMs } = this.#options
    const deadlineMs = clock.monotonic() + processingTimeoutMs
    for (const delivery of this.#held.values())
      if (delivery.id > acknowledgedId) delivery.deadlineMs = deadlineMs
  }

  /** Fails the attempts of the deliveries that are not acknowledged. */
  releaseAll(error: string): void {
    for (const { record } of this.#held.values())
      record.acknowledge({ type: 'release', error }).catch(() => {})
    this.#held.clear()
  }

  /** Reports the outcomes that are known, and stops the processing timeout. */
  close(): void {
    this.#timer?.cancel()
    this.#flush()
  }

  get #timeoutMessage(): string {
    return `The record was released after processing_timeout (${this.#options.processingTimeoutMs} ms)`
  }

  get #pending() {
    if (this.#outcomes === undefined) this.#options.clock.setImmediate(() => this.#flush())
    this.#outcomes ??= { confirmedIds: [], failures: [] }
    return this.#outcomes
  }

  #flush(): void {
    if (this.#outcomes !== undefined) this.#options.report(this.#outcomes)
    this.#outcomes = undefined
  }

  #expire(): void {
    const { clock } = this.#options
    this.#timer = undefined
    for (const [id, { record, deadlineMs }] of this.#held) {
      const remainingMs = deadlineMs - clock.monotonic()
      if (remainingMs > 0) {
        this.#timer = clock.setTimer(Math.ceil(remainingMs), () => this.#expire())
        return
      }
      this.#held.delete(id)
      this.#timedOut.add(id)
      // If the release fails, the lock is lost or will expire.
      record.acknowledge({ type: 'release', error: this.#timeoutMessage }).catch(() => {})
    }
  }
}
