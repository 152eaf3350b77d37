import type { Address } from './byte-transport.ts'
import type { Clock } from './clock.ts'
import type { Logger } from './logger.ts'
import type { StreamService } from './message-network.ts'

/**
 * A link that fails for less than this is not logged, since every restart of a peer causes that.
 */
const graceMs = 3_000
const repeatIntervalMs = 60_000

/** `peer` is the node id, which is unknown for a bootstrap address. */
interface Link {
  readonly peer?: number | undefined
  readonly address: Address
}

interface Outage {
  readonly sinceMs: number
  lastFailureMs: number
  attempts: number
  isLogged: boolean
}

/** Logs each link to another node that keeps failing, at most once a minute, and its recovery. */
export class LinkLog {
  readonly #service: StreamService
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #logger: Logger
  readonly #outages = new Map<number | string, Outage>()
  /** When each link was last logged. Kept after a recovery, so a flapping link is limited too. */
  readonly #loggedAtMs = new Map<number | string, number>()

  constructor(
    service: StreamService,
    { clock, logger }: { readonly clock: Pick<Clock, 'monotonic'>; readonly logger: Logger },
  ) {
    this.#service = service
    this.#clock = clock
    this.#logger = logger
  }

  onFailed(link: Link, cause: string): void {
    const key = keyOf(link)
    const nowMs = this.#clock.monotonic()
    let outage = this.#outages.get(key)
    // After a long gap, a new outage begins. Links are opened on demand, so the peer may have been
    // reachable in between.
    if (outage === undefined || nowMs - outage.lastFailureMs > repeatIntervalMs) {
      const isLogged = outage?.isLogged ?? false
      outage = { sinceMs: nowMs, lastFailureMs: nowMs, attempts: 0, isLogged }
      this.#outages.set(key, outage)
    }
    outage.attempts++
    outage.lastFailureMs = nowMs
    const loggedAtMs = this.#loggedAtMs.get(key) ?? Number.NEGATIVE_INFINITY
    if (nowMs - outage.sinceMs < graceMs || nowMs - loggedAtMs < repeatIntervalMs) return
    outage.isLogged = true
    this.#loggedAtMs.set(key, nowMs)
    this.#logger.warn('link-failing', { ...this.#describe(link, outage), cause })
  }

  onEstablished(link: Link): void {
    const key = keyOf(link)
    const outage = this.#outages.get(key)
    this.#outages.delete(key)
    if (outage?.isLogged) this.#logger.info('link-restored', this.#describe(link, outage))
  }

  #describe({ peer, address }: Link, { attempts, sinceMs }: Outage) {
    const durationMs = Math.round(this.#clock.monotonic() - sinceMs)
    return { service: this.#service, peer, address: keyOf({ address }), attempts, durationMs }
  }
}

function keyOf({ peer, address }: Link): number | string {
  return peer ?? `${address.host}:${address.port}`
}
