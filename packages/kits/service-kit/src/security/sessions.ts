/**
 * Authenticates the callers of a service by logging in to the cluster with their credentials.
 *
 * A login is too expensive for each request, so each accepted Authorization header is cached as an
 * *entry*. Every `cacheMs`, an entry is dropped if it was idle, and otherwise verified by a new
 * login. A *session* has the client that acts as the caller. The entries of a token and of its
 * renewals form one *grant* and share a session, so that long-running work outlives the first
 * token. The session closes with its last entry.
 */
import { hash } from 'node:crypto'
import type { Clock, Logger, Timer } from '@naru/base'
import { type Client, NaruError, type SaslOptions } from '@naru/client'
import { HttpError } from '../http-error.ts'
import { type Credentials, type PasswordMechanism, parseAuthorization } from './credentials.ts'
import { LoginSlots } from './login-slots.ts'
import { Session } from './session.ts'

export interface SessionsOptions {
  readonly clock: Pick<Clock, 'setTimer'>
  readonly logger: Logger
  readonly mechanism: PasswordMechanism
  /** The claim of a token that names the user. Default: `sub`. */
  readonly subjectClaim?: string
  readonly cacheMs: number
  readonly maxSessions: number
  /** Resolves once the cluster has accepted the credentials. */
  connect(sasl: SaslOptions, onDisconnect?: () => void): Promise<Client>
}

/** Credentials that the cluster has accepted. */
interface Entry {
  readonly key: string
  readonly credentials: Credentials
  readonly grant: Grant
  /** False while the cluster cannot confirm the credentials. New requests then log in again. */
  isVerified: boolean
  /** Whether a request has arrived since the last verification. */
  wasUsed: boolean
  timer?: Timer
}

/** A session with the credentials that keep it open: a password, or a token and its renewals. */
interface Grant {
  readonly session: Session
  readonly entries: Set<Entry>
  /** The connections that were lost since the running check of the credentials began, plus one. */
  disconnects: number
}

/** The callers that have logged in. Idle ones expire, and the others are verified periodically. */
export class Sessions implements AsyncDisposable {
  readonly #options: SessionsOptions
  /** By hash of the header, which keeps the timing of a lookup independent of the secret. */
  readonly #entries = new Map<string, Entry>()
  readonly #logins = new Map<string, Promise<Entry>>()
  readonly #loginSlots: LoginSlots
  #isClosed = false

  constructor(options: SessionsOptions) {
    this.#options = options
    this.#loginSlots = new LoginSlots(options.clock)
  }

  /** Rejects with status 401 for invalid credentials, and 429 if there are too many callers. */
  async authenticate(header: string | undefined, clientAddress = ''): Promise<Session> {
    if (header === undefined) throw unauthorized('Basic or Bearer credentials are required')
    const known = this.#entries.get(hash('sha256', header))
    const entry = known?.isVerified ? known : await this.#startLogin(header, clientAddress)
    entry.wasUsed = true
    return entry.grant.session
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    await Promise.all([...this.#entries.values()].map((entry) => this.#remove(entry)))
  }

  #startLogin(header: string, clientAddress: string): Entry | Promise<Entry> {
    const { mechanism, subjectClaim } = this.#options
    const credentials = parseAuthorization(header, mechanism, subjectClaim)
    if (credentials === undefined) throw unauthorized('The Authorization header is malformed')
    const key = hash('sha256', credentials.header)
    const known = this.#entries.get(key)
    const running = known?.isVerified ? known : this.#logins.get(key)
    if (running !== undefined) return running
    const login = this.#loginSlots
      .run(clientAddress, credentials.principal, () => this.#login(key, credentials))
      .finally(() => this.#logins.delete(key))
    this.#logins.set(key, login)
    return login
  }

  async #login(key: string, credentials: Credentials): Promise<Entry> {
    const entries = new Set<Entry>()
    const newest = () => newestOf(entries)?.credentials ?? credentials
    const client = await this.#connect(renewing(newest), () => void this.#checkRevocation(entries))
    const existing = this.#entries.get(key)
    if (existing !== undefined || !this.#makeRoom(credentials)) {
      await client.destroy()
      if (existing === undefined)
        throw new HttpError(429, 'Too many callers are active (authentication.max.callers)')
      existing.isVerified = true
      return existing
    }
    const renewed = this.#entries
      .values()
      .find((each) => each.credentials.grant === credentials.grant)
    const grant = renewed?.grant ?? {
      session: new Session(credentials.principal, client, () => newest().header),
      entries,
      disconnects: 0,
    }
    const entry = { key, credentials, grant, isVerified: true, wasUsed: false }
    grant.entries.add(entry)
    this.#entries.set(key, entry)
    this.#scheduleExpiry(entry)
    if (renewed !== undefined) await client.destroy()
    return entry
  }

  /**
   * Verifies the credentials after a lost connection, because a broker closes the connections of
   * revoked credentials. If another connection is lost meanwhile, the check is repeated: the broker
   * that accepted the login may not have known of the revocation yet.
   */
  async #checkRevocation(entries: ReadonlySet<Entry>): Promise<void> {
    const grant = newestOf(entries)?.grant
    if (grant === undefined || grant.disconnects++ > 0) return
    do {
      grant.disconnects = 1
      const entry = newestOf(entries)
      if (entry === undefined || !isUnauthorized(await this.#verify(entry))) continue
      // A token that expires earlier has expired too.
      const revoked = [...entries].filter(
        ({ credentials }) => credentials.expiresAt <= entry.credentials.expiresAt,
      )
      await Promise.all(revoked.map((each) => this.#remove(each)))
    } while (grant.disconnects > 1)
    grant.disconnects = 0
  }

  /** Resolves with the failure, if any. */
  #verify({ credentials }: Entry): Promise<unknown> {
    return this.#connect(credentials.sasl).then(
      (client) => client.destroy(),
      (error: unknown) => error,
    )
  }

  async #connect(sasl: SaslOptions, onDisconnect?: () => void): Promise<Client> {
    try {
      return await this.#options.connect(sasl, onDisconnect)
    } catch (error) {
      if (!NaruError.is(error)) throw error
      if (error.code === 'NARU_AUTHENTICATION') throw unauthorized('The credentials are invalid')
      // The details would show the cluster's addresses to a caller that is not authenticated.
      this.#options.logger.warn('login-unavailable', { err: error })
      throw new HttpError(503, 'The cluster cannot verify the credentials')
    }
  }

  /**
   * Makes room for one entry, or returns false. This runs only after a successful login, so wrong
   * passwords evict nothing. It evicts an entry that no work in flight needs, or else one of the
   * principal with the most entries, if that keeps at least as many as the new entry's principal.
   */
  #makeRoom({ principal }: Credentials): boolean {
    if (this.#isClosed) return false
    if (this.#entries.size < this.#options.maxSessions) return true
    const entries = [...this.#entries.values()]
    const shares = Map.groupBy(entries, ({ credentials }) => credentials.principal)
    const largest = shares.values().reduce((a, b) => (b.length > a.length ? b : a))
    const isUnfair = largest.length > (shares.get(principal)?.length ?? 0) + 1
    const victim = entries.find((entry) => !isNeeded(entry)) ?? (isUnfair ? largest[0] : undefined)
    if (victim !== undefined) void this.#remove(victim)
    return victim !== undefined
  }

  #scheduleExpiry(entry: Entry): void {
    entry.timer = this.#options.clock.setTimer(
      this.#options.cacheMs,
      () => void this.#expire(entry),
    )
  }

  async #expire(entry: Entry): Promise<void> {
    if (!entry.wasUsed && !isNeeded(entry)) return this.#remove(entry)
    entry.wasUsed = false
    entry.grant.session.forgetPermissions()
    const failure = await this.#verify(entry)
    if (this.#entries.get(entry.key) !== entry) return
    if (isUnauthorized(failure)) return this.#remove(entry)
    entry.isVerified = failure === undefined
    this.#scheduleExpiry(entry)
  }

  async #remove(entry: Entry): Promise<void> {
    const { session, entries } = entry.grant
    this.#entries.delete(entry.key)
    entry.timer?.cancel()
    entries.delete(entry)
    if (entries.size === 0) await session.close()
  }
}

/** Whether work is in flight that would end without these credentials. */
function isNeeded(entry: Entry): boolean {
  return entry.grant.session.isRetained && entry === newestOf(entry.grant.entries)
}

function newestOf(entries: ReadonlySet<Entry>): Entry | undefined {
  return [...entries].sort((a, b) => a.credentials.expiresAt - b.credentials.expiresAt).at(-1)
}

/** Lets a client log in again with the newest token (KIP-368). */
function renewing(newest: () => Credentials): SaslOptions {
  const { sasl } = newest()
  if (sasl.mechanism !== 'OAUTHBEARER') return sasl
  return { mechanism: sasl.mechanism, token: async () => newest().header.slice('Bearer '.length) }
}

function isUnauthorized(error: unknown): boolean {
  return error instanceof HttpError && error.statusCode === 401
}

function unauthorized(message: string): HttpError {
  return new HttpError(40101, message)
}
