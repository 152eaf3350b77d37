import { Semaphore } from '@naru/async'
import type { Address } from '@naru/base'
import { formatAddress } from '../connection/diagnosis.ts'
import { NaruError } from '../errors.ts'

export const maxCallsInFlight = 32

interface Entry<C> {
  readonly channel: Promise<C>
  readonly inFlight: Semaphore
  /** Includes the calls that wait for their turn. */
  calls: number
  /** Why the channel is no longer trusted. */
  failure?: NaruError
}

/**
 * Runs the concurrent calls to a broker on one channel, a few at a time. An application that
 * explains thousands of partitions at once would otherwise pause the broker until it is fenced.
 *
 * A channel is closed with its last call. An idle one could lead to a host that has died meanwhile,
 * and a call that could have failed over would then have an unknown outcome.
 */
export class SharedChannels<C extends { close(): void }> {
  readonly #entries = new Map<string, Entry<C>>()

  /**
   * Runs `call` on the channel to `address`, which `open` creates if there is none. A call waits
   * for as long as the broker responds to the earlier ones. Once one of them times out or loses its
   * connection, those that wait reject with NARU_UNREACHABLE, and are known not to have been sent.
   */
  async use<T>(
    address: Address,
    open: () => Promise<C>,
    call: (channel: C) => Promise<T>,
  ): Promise<T> {
    const key = formatAddress(address)
    const entry = this.#entryOf(key, open)
    entry.calls++
    let channel: C | undefined
    try {
      channel = await entry.channel
      return await callInTurn(entry, address, call)
    } finally {
      if (--entry.calls === 0) {
        if (this.#entries.get(key) === entry) this.#entries.delete(key)
        channel?.close()
      }
    }
  }

  /** Replaces a failed channel, because overlapping calls could keep it open forever. */
  #entryOf(key: string, open: () => Promise<C>): Entry<C> {
    const current = this.#entries.get(key)
    if (current !== undefined && current.failure === undefined) return current
    const entry = { channel: open(), inFlight: new Semaphore(maxCallsInFlight), calls: 0 }
    this.#entries.set(key, entry)
    return entry
  }
}

async function callInTurn<C, T>(
  entry: Entry<C>,
  address: Address,
  call: (channel: C) => Promise<T>,
): Promise<T> {
  await entry.inFlight.acquire()
  try {
    if (entry.failure !== undefined) throw unsentError(address, entry.failure)
    return await call(await entry.channel)
  } catch (error) {
    if (NaruError.is(error, 'NARU_UNREACHABLE') || NaruError.is(error, 'NARU_TIMEOUT'))
      entry.failure ??= error
    throw error
  } finally {
    entry.inFlight.release()
  }
}

function unsentError(address: Address, cause: NaruError): NaruError {
  const text = `The call was not sent, because an earlier one failed: ${cause.message}`
  return new NaruError('NARU_UNREACHABLE', text, { reason: cause.reason, address, cause })
}
