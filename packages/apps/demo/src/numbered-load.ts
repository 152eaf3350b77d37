import type { Producer } from '@naru/client'
import { waitFor } from './wait.ts'

/** Times are epoch milliseconds, comparable to cluster event timestamps. */
export interface Acknowledgement {
  readonly number: number
  readonly sentMs: number
  readonly atMs: number
}

export interface LoadOptions {
  readonly topic: string
  readonly perSecond: number
  /** Wait for each acknowledgement before sending the next record. */
  readonly isAwaited?: boolean
  /** Record `n` goes to partition `n % partitions`. By default, the producer chooses. */
  readonly partitions?: number
  /** Values are padded with spaces to this size. */
  readonly valueBytes?: number
  /** The number of records to send at once at the start. */
  readonly backlog?: number
}

/** Produces sequentially numbered records at a fixed rate and tracks their outcomes. */
export class NumberedLoad {
  /** In acknowledgement order. */
  readonly acknowledged: Acknowledgement[] = []
  readonly failures: unknown[] = []
  readonly #producer: Producer
  readonly #options: LoadOptions
  readonly #startMs = performance.now()
  readonly #timer: NodeJS.Timeout
  #next = 0
  #inFlight = 0

  constructor(producer: Producer, options: LoadOptions) {
    this.#producer = producer
    this.#options = options
    this.#timer = setInterval(() => this.#sendDue(), 1000 / options.perSecond)
  }

  /** Returns the acknowledgements after the first `count`. */
  since(count: number): readonly Acknowledgement[] {
    return this.acknowledged.slice(count)
  }

  /** Resolves after `count` more acknowledgements. Rejects if a send fails before any succeeds. */
  async waitForAcks(count: number): Promise<void> {
    const { acknowledged, failures } = this
    const target = acknowledged.length + count
    await waitFor(`acknowledgements from topic ${this.#options.topic}`, (reportProgress) => {
      if (acknowledged.length === 0 && failures.length > 0) throw failures[0]
      reportProgress(acknowledged.length)
      return acknowledged.length >= target
    })
  }

  /** Stops sending. */
  end(): void {
    clearInterval(this.#timer)
  }

  /** Resolves when all in-flight records are acknowledged or have failed. */
  async flush(): Promise<void> {
    await this.#producer.flush()
  }

  /** Derives the number of due records from the clock, because timers fire late under load. */
  #sendDue(): void {
    const { perSecond, isAwaited = false, backlog = 0 } = this.#options
    const due = backlog + ((performance.now() - this.#startMs) * perSecond) / 1000
    while (this.#next < due && !(isAwaited && this.#inFlight > 0)) void this.#send(this.#next++)
  }

  async #send(number: number): Promise<void> {
    const { topic, partitions, valueBytes = 0 } = this.#options
    const record = { topic, value: String(number).padEnd(valueBytes) }
    const sentMs = Date.now()
    this.#inFlight++
    try {
      await this.#producer.send(
        partitions === undefined ? record : { ...record, partition: number % partitions },
      )
      this.acknowledged.push({ number, sentMs, atMs: Date.now() })
    } catch (error) {
      this.failures.push(error)
    }
    this.#inFlight--
  }
}
