import { Semaphore } from '@naru/async'
import type { Address, Clock } from '@naru/base'
import { formatAddress } from '../connection/diagnosis.ts'
import { closedError, NaruError } from '../errors.ts'

export const maxCallsPerBroker = 8

interface Options {
  readonly clock: Pick<Clock, 'monotonic'>
  /** A call that has waited this long fails instead of being sent. */
  readonly maxWaitMs: number
  readonly closed: AbortSignal
}

/**
 * Limits the concurrent unary gRPC calls of a client. Each has a connection of its own, so an
 * application that explains thousands of partitions at once would otherwise stall a broker with
 * handshakes. The limit is per broker, so that a hung one does not delay the calls to the others.
 */
export class CallLimiter {
  readonly #options: Options
  readonly #semaphores = new Map<string, Semaphore>()

  constructor(options: Options) {
    this.#options = options
  }

  /** Starts the calls to one address in order. */
  async run<T>(address: Address, call: () => Promise<T>): Promise<T> {
    const { clock, maxWaitMs, closed } = this.#options
    const key = formatAddress(address)
    const semaphore = this.#semaphores.get(key) ?? new Semaphore(maxCallsPerBroker)
    this.#semaphores.set(key, semaphore)
    const startMs = clock.monotonic()
    await semaphore.acquire()
    try {
      if (closed.aborted) throw closedError('client')
      if (clock.monotonic() - startMs >= maxWaitMs) {
        const text = `gRPC at ${key} did not complete the earlier calls in ${maxWaitMs} ms`
        throw new NaruError('NARU_TIMEOUT', text, { reason: 'REQUEST_TIMEOUT', address })
      }
      return await call()
    } finally {
      semaphore.release()
    }
  }
}
