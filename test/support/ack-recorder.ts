import type { Client, Producer, RecordMetadata } from '@naru/client'
import { isExtended } from './run-length.ts'

/** Paces a recorder in the short form. An unpaced one takes all the CPU time that it can get. */
export const backgroundLoad = { lingerMs: isExtended ? 0 : 50 }

/** Like `backgroundLoad`, for a test that spends most of its time on restarts. */
export const lightLoad = { lingerMs: isExtended ? 0 : 200 }

interface Acknowledged {
  readonly value: number
  readonly offset: bigint
}

/** Produces numbered records to each partition in a closed loop and records each ack. */
export class AckRecorder {
  readonly #producer: Producer
  readonly #topic: string
  readonly #byPartition: Acknowledged[][]
  readonly #next: number[]
  readonly #failures: unknown[] = []
  #loops: Promise<void>[] = []
  #isRunning = true
  #waiters: { count: number; resolve: () => void }[] = []
  acknowledged = 0

  /** `lingerMs` paces the loops, for a test that needs constant writes rather than many. */
  constructor(client: Client, options: { topic: string; partitions: number; lingerMs?: number }) {
    this.#producer = client.producer({ batchSize: 2_000, lingerMs: options.lingerMs ?? 0 })
    this.#topic = options.topic
    this.#byPartition = Array.from({ length: options.partitions }, () => [])
    this.#next = this.#byPartition.map(() => 0)
  }

  start(): void {
    this.#loops = this.#byPartition.map((_, partition) => this.#loop(partition))
  }

  /** Resolves once `count` records have been acknowledged in total, or a send has failed. */
  until(count: number): Promise<void> {
    if (this.acknowledged >= count || !this.#isRunning) return Promise.resolve()
    return new Promise((resolve) => this.#waiters.push({ count, resolve }))
  }

  async stop(): Promise<{ byPartition: Acknowledged[][]; failures: unknown[] }> {
    this.#isRunning = false
    await Promise.all(this.#loops)
    return { byPartition: this.#byPartition, failures: this.#failures }
  }

  async #loop(partition: number): Promise<void> {
    while (this.#isRunning) {
      const sends = Array.from({ length: 20 }, () => this.#send(partition))
      await Promise.all(sends)
    }
  }

  async #send(partition: number): Promise<void> {
    const value = this.#next[partition] as number
    this.#next[partition] = value + 1
    try {
      const metadata: RecordMetadata = await this.#producer.send({
        topic: this.#topic,
        partition,
        value: String(value),
      })
      this.#byPartition[partition]?.push({ value, offset: metadata.offset })
      this.acknowledged++
      this.#wake()
    } catch (error) {
      this.#failures.push(error)
      this.#isRunning = false
      this.#waiters.splice(0).forEach(({ resolve }) => {
        resolve()
      })
    }
  }

  #wake(): void {
    const ready = this.#waiters.filter(({ count }) => this.acknowledged >= count)
    this.#waiters = this.#waiters.filter((waiter) => !ready.includes(waiter))
    for (const { resolve } of ready) resolve()
  }
}
