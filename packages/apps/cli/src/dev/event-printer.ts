import { messageOf, printHint, warn } from '@naru/cli-kit'
import { warnOfError } from '@naru/cli-kit/client'
import { type Client, connect, type SecurityOptions } from '@naru/client'
import { systemClock } from '@naru/platform'
import { eventLine } from '../cluster/event-rows.ts'

/**
 * Covers request latency: the broker measures age from the request's arrival, which can be delayed
 * right after a broker failure.
 */
const maxAgeMs = 60_000

/** Prints new cluster events while enabled. */
export class EventPrinter {
  readonly #bootstrap: string
  readonly #security: SecurityOptions
  #subscription: AbortController | undefined

  constructor(bootstrap: string, security: SecurityOptions) {
    this.#security = security
    this.#bootstrap = bootstrap
  }

  async toggle(): Promise<void> {
    if (this.#subscription === undefined) {
      printHint('showing events; press e to hide them')
      await this.show()
    } else {
      printHint('events hidden; press e to show them')
      this.hide()
    }
  }

  hide(): void {
    this.#subscription?.abort()
    this.#subscription = undefined
  }

  /** Resolves once subsequent events are certain to be printed. */
  async show(): Promise<void> {
    if (this.#subscription !== undefined) return
    const subscription = new AbortController()
    this.#subscription = subscription
    try {
      const client = await connect(this.#bootstrap, {
        ...this.#security,
        clientId: 'naru-dev',
        onError: warnOfError,
      })
      void this.#print(client, subscription.signal).catch((error) =>
        this.#fail(error, subscription),
      )
    } catch (error) {
      this.#fail(error, subscription)
    }
  }

  async #print(client: Client, signal: AbortSignal): Promise<void> {
    await using connected = client
    const { cluster } = connected.admin
    const line = eventLine('table')
    // The brokers run on this machine, so their timestamps are from the same clock.
    const startMs = systemClock.now()
    for await (const event of cluster.events({ maxAgeMs, follow: true, signal })) {
      if ((event.timestampMs ?? startMs) >= startMs) process.stdout.write(line(event))
    }
  }

  #fail(error: unknown, subscription: AbortController): void {
    if (this.#subscription === subscription) this.#subscription = undefined
    warn(`cannot show events: ${messageOf(error)}`)
  }
}
