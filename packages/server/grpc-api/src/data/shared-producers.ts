import type { Client, Producer } from '@naru/client'
import type { WriteOptions } from './write-options.ts'

/** The producers of one caller, which batch the records of its concurrent calls together. */
export class SharedProducers {
  readonly #client: Client
  readonly #producers = new Map<string, Producer>()
  #counter = 0

  constructor(client: Client) {
    this.#client = client
  }

  with(options: WriteOptions): Producer {
    const key = `${options.acks} ${options.compression}`
    let producer = this.#producers.get(key)
    if (producer === undefined) {
      producer = this.#client.producer(options)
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
