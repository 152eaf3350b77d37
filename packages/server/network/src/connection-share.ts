import type { ConnectionQuota } from '@naru/base'
import type { Authenticator, Principal } from '@naru/pipeline'

/**
 * Counts a connection toward its principal's *share* of the connection limit, which keeps one user
 * from taking all of it. Brokers are exempt, but a connection on which one forwards a gRPC client's
 * requests counts toward that client's share.
 */
export class ConnectionShare {
  readonly #quota: ConnectionQuota
  readonly #authenticator: Pick<Authenticator, 'isBroker'> | undefined
  #lease: Disposable | undefined
  #isReleased = false

  constructor(quota: ConnectionQuota, authenticator: Pick<Authenticator, 'isBroker'> | undefined) {
    this.#quota = quota
    this.#authenticator = authenticator
  }

  /** Replaces an earlier claim. False if the principal has used up its share. */
  readonly claim = (principal: Principal): boolean => {
    this.#lease?.[Symbol.dispose]()
    // Queued requests still run after a disconnect. A claim made then would never be released.
    if (this.#isReleased || this.#authenticator?.isBroker(principal)) return true
    this.#lease = this.#quota.claim(principal)
    return this.#lease !== undefined
  }

  release(): void {
    this.#isReleased = true
    this.#lease?.[Symbol.dispose]()
  }
}
