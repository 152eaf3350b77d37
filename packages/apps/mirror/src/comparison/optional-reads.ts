/**
 * Reads the *optional* parts of a cluster, such as its ACLs, without which a mirror still copies
 * and promotes topics. A cluster may deny such a request, or never respond to it. That must cost
 * only the part itself, so each has its own connections.
 */
import { NaruError } from '@naru/client'
import { batchApi, Client } from '@naru/client/internal'
import { type Result, settle } from './result.ts'

export type OptionalPart = 'acls' | 'users' | 'quotas' | 'group-configs'

export class OptionalReader {
  readonly #client: Client
  /** Set if the last read that has ended got no response. */
  #timeout: Error | undefined
  #inFlight = 0

  constructor(client: Client) {
    this.#client = client
  }

  /**
   * Never rejects. After a timeout, fails at once and only tries again in the background.
   * Otherwise every comparison would wait, and the copied group offsets would grow old.
   */
  async read<T>(request: (client: Client) => Promise<T>, signal?: AbortSignal): Promise<Result<T>> {
    const timeout = this.#timeout
    if (timeout === undefined) return settle(this.#attempt(request), signal)
    if (this.#inFlight === 0) void this.#attempt(request)
    return timeout
  }

  async #attempt<T>(request: (client: Client) => Promise<T>): Promise<Result<T>> {
    this.#inFlight++
    const result = await settle(request(this.#client))
    this.#inFlight--
    this.#timeout = isTimeout(result) ? result : undefined
    return result
  }
}

export function isTimeout(result: unknown): result is NaruError {
  return NaruError.is(result, 'NARU_TIMEOUT')
}

const readers = new WeakMap<Client, Map<OptionalPart, OptionalReader>>()

/** `client` must be long-lived, because the reader's connections close only with it. */
export function optionalReader(client: Client, part: OptionalPart): OptionalReader {
  const byPart = readers.get(client) ?? new Map<OptionalPart, OptionalReader>()
  const reader =
    byPart.get(part) ?? new OptionalReader(new Client(client[batchApi].isolatedCluster()))
  readers.set(client, byPart.set(part, reader))
  return reader
}
