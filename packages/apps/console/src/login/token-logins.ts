import { randomUUID } from 'node:crypto'
import type { Clock, Logger } from '@naru/base'
import type { Identity, IdentityProvider, Tokens } from './identity-provider.ts'
import { LoginError } from './login-error.ts'

/** A login through the identity provider. The browser holds it in a cookie. */
export interface TokenLogin extends Tokens {
  /** Stays the same through renewals. */
  readonly id: string
  readonly identity: Identity
  readonly renewAtMs: number
  /** The end of `session.timeout.ms`, which no renewal extends. */
  readonly endsAtMs: number
}

export interface TokenLoginsOptions {
  readonly provider: Pick<IdentityProvider, 'refresh' | 'revoke'>
  readonly clock: Pick<Clock, 'now' | 'setTimer'>
  readonly logger: Logger
  readonly timeoutMs: number
}

/** A browser that has missed the response to a renewal can repeat its request for this long. */
const keepRenewalMs = 60_000
const keepFailureMs = 2000
const minRenewalIntervalMs = 1000
const maxEndedLogins = 10_000

/**
 * Renews and ends the logins of single sign-on. A renewal spends the refresh token, and yields a
 * new *version* of the login. A provider may revoke a refresh token that it receives twice, so all
 * requests with the same version share one renewal.
 */
export class TokenLogins {
  readonly #options: TokenLoginsOptions
  /** In flight or recent, by the version of the login that they replace. */
  readonly #renewals = new Map<string, Promise<TokenLogin>>()
  readonly #ended = new Set<string>()
  readonly #streams = new Set<{ readonly id: string; readonly close: () => void }>()

  constructor(options: TokenLoginsOptions) {
    this.#options = options
  }

  begin(tokens: Tokens): TokenLogin {
    const { identity } = tokens
    if (identity === undefined) throw new LoginError('failed', 'The provider issued no ID token')
    const endsAtMs = this.#options.clock.now() + this.#options.timeoutMs
    return { ...tokens, id: randomUUID(), identity, renewAtMs: this.#renewAtMs(tokens), endsAtMs }
  }

  /** Whether the cluster may receive the login's token. */
  isUsable({ id, expiresAtMs }: TokenLogin): boolean {
    return this.#options.clock.now() < expiresAtMs && !this.#ended.has(id)
  }

  isDue({ renewAtMs }: TokenLogin): boolean {
    return this.#options.clock.now() >= renewAtMs
  }

  /**
   * Returns the newest version of the login, after a refresh if that is due. Rejects with
   * `LoginError`, and ends the login unless the provider is merely unavailable.
   */
  async renew(login: TokenLogin): Promise<TokenLogin> {
    this.#requireActive(login)
    if (!this.isDue(login)) return login
    const renewed = await (this.#renewals.get(versionOf(login)) ?? this.#startRenewal(login))
    this.#requireActive(login)
    // If the result has itself been renewed since, follow the chain. A late request would otherwise
    // put a spent refresh token back into the cookie.
    return this.#renewals.has(versionOf(renewed)) ? this.renew(renewed) : renewed
  }

  /** Calls `close` when the login ends, unless the result has been disposed of. */
  onEnd({ id }: TokenLogin, close: () => void): Disposable {
    const stream = { id, close }
    if (this.#ended.has(id)) close()
    else this.#streams.add(stream)
    return { [Symbol.dispose]: () => void this.#streams.delete(stream) }
  }

  /** Closes the login's streams on this instance, and revokes its refresh tokens. */
  end(login: TokenLogin): void {
    if (this.#ended.has(login.id)) return
    this.#ended.add(login.id)
    for (const oldest of this.#ended) {
      if (this.#ended.size <= maxEndedLogins) break
      this.#ended.delete(oldest)
    }
    for (const { id, close } of this.#streams) if (id === login.id) close()
    this.#revoke(login)
    // Also revokes the tokens of renewals that this cookie has missed. Not every provider does so.
    for (const [version, renewal] of this.#renewals) {
      if (!version.startsWith(login.id)) continue
      renewal.then(
        (renewed) => {
          if (renewed.refreshToken !== login.refreshToken) this.#revoke(renewed)
        },
        () => {},
      )
    }
  }

  #requireActive({ id }: TokenLogin): void {
    if (this.#ended.has(id)) throw new LoginError('expired', 'The login has ended')
  }

  #startRenewal(login: TokenLogin): Promise<TokenLogin> {
    const { clock, logger } = this.#options
    const version = versionOf(login)
    const forgetAfter = (ms: number) => clock.setTimer(ms, () => this.#renewals.delete(version))
    const renewal = this.#refresh(login)
    this.#renewals.set(version, renewal)
    renewal.then(
      () => forgetAfter(keepRenewalMs),
      ({ problem, message: reason }: LoginError) => {
        logger.warn('oidc-refresh-failed', { subject: login.identity.subject, reason })
        if (problem !== 'unavailable') this.end(login)
        forgetAfter(keepFailureMs)
      },
    )
    return renewal
  }

  async #refresh(login: TokenLogin): Promise<TokenLogin> {
    if (login.refreshToken === undefined)
      throw new LoginError('expired', 'The token has expired, and there is no refresh token')
    const fresh = await this.#options.provider.refresh(login.refreshToken)
    const { identity = login.identity, refreshToken = login.refreshToken } = fresh
    // OpenID Connect Core §12.2.
    if (identity.subject !== login.identity.subject)
      throw new LoginError('failed', 'The refreshed ID token names another user')
    const tokens = { ...fresh, identity, refreshToken }
    return { ...login, ...tokens, renewAtMs: this.#renewAtMs(tokens) }
  }

  /** Half of the token's lifetime is left for retries. */
  #renewAtMs({ expiresAtMs, refreshToken }: Tokens): number {
    if (refreshToken === undefined) return expiresAtMs
    const nowMs = this.#options.clock.now()
    return nowMs + Math.max(minRenewalIntervalMs, (expiresAtMs - nowMs) / 2)
  }

  #revoke({ refreshToken }: Tokens): void {
    if (refreshToken === undefined) return
    this.#options.provider.revoke(refreshToken).catch(({ message: reason }: LoginError) => {
      this.#options.logger.warn('oidc-revocation-failed', { reason })
    })
  }
}

function versionOf({ id, renewAtMs }: TokenLogin): string {
  return `${id} ${renewAtMs}`
}
