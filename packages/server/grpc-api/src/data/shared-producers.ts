import type { Client, Producer, ProducerOptions } from '@naru/client'
import type { WriteOptions } from './write-options.ts'

/** The producers of a caller or a stream, which batch its concurrent requests together. */
export class SharedProducers {
  readonly #client: Client
  readonly #settings: ProducerOptions
  readonly #producers = new Map<string, Producer>()
  #counter = 0

  constructor(client: Client, settings: ProducerOptions) {
    this.#settings = settings
    this.#client = client
  }

  with(options: WriteOptions): Producer {
    const key = `${options.acks} ${options.compression}`
    let producer = this.#producers.get(key)
    if (producer === undefined) {
      producer = this.#client.producer({ ...options, ...this.#settings })
      this.#producers.set(key, producer)
    }
    return producer
  }

  /** A counter for round-robin partitioning of records without a key. */
  nextRoundRobin(): number {
    this.#counter = (this.#counter + 1) & 0x7fffffff
    return this.#counter
  }
}
