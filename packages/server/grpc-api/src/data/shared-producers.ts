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
      // Blocked writes to a stalled partition would hold the memory that other calls need.
      producer = this.#client.producer({ ...options, maxBlockMs: 0 })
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
