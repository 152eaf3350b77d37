/**
 * Reads the *optional* parts of a cluster, such as its ACLs, without which a mirror still copies
 * and promotes topics. A cluster may deny such a request, or never respond to it. That must cost
 * only the part itself, so each has its own connections and a deadline.
 */
import type { Clock } from '@naru/base'
import { batchApi, Client } from '@naru/client/internal'
import { type Result, settle } from './result.ts'

export type OptionalPart = 'ACLs' | 'users' | 'quotas' | 'group configs'

export const optionalTimeoutMs = 15_000

export class OptionalReader {
  readonly #client: Client
  readonly #clock: Clock
  readonly #part: OptionalPart
  /** Set from a read that has missed its deadline until one that meets it. */
  #timeout: Error | undefined
  #inFlight = 0

  constructor(client: Client, clock: Clock, part: OptionalPart) {
    this.#client = client
    this.#clock = clock
    this.#part = part
  }

  /**
   * Never rejects. After a timeout, fails at once and only tries again in the background.
   * Otherwise every comparison would wait, and the copied group offsets would grow old.
   */
  async read<T>(request: (client: Client) => Promise<T>, signal?: AbortSignal): Promise<Result<T>> {
    const timeout = this.#timeout
    if (timeout === undefined) return settle(this.#attempt(request), signal)
    if (this.#inFlight === 0) void settle(this.#attempt(request))
    return timeout
  }

  #attempt<T>(request: (client: Client) => Promise<T>): Promise<Result<T>> {
    const { promise, resolve } = Promise.withResolvers<Result<T>>()
    let timeout: Error | undefined
    const timer = this.#clock.setTimer(optionalTimeoutMs, () => {
      timeout = new Error(
        `The request for ${this.#part} got no response in ${optionalTimeoutMs} ms`,
      )
      this.#timeout = timeout
      resolve(timeout)
    })
    this.#inFlight++
    void settle(request(this.#client)).then((result) => {
      timer.cancel()
      this.#inFlight--
      if (timeout === undefined) this.#timeout = undefined
      resolve(result)
    })
    return promise
  }
}

const readers = new WeakMap<Client, Map<OptionalPart, OptionalReader>>()

/** `client` must be long-lived, because the reader's connections close only with it. */
export function optionalReader(client: Client, clock: Clock, part: OptionalPart): OptionalReader {
  const byPart = readers.get(client) ?? new Map<OptionalPart, OptionalReader>()
  const reader =
    byPart.get(part) ??
    new OptionalReader(new Client(client[batchApi].isolatedCluster()), clock, part)
  readers.set(client, byPart.set(part, reader))
  return reader
}
