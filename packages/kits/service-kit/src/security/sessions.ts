import { hash } from 'node:crypto'
import type { Clock, Logger, Timer } from '@naru/base'
import { type Client, NaruError, type SaslOptions } from '@naru/client'
import { HttpError } from '../http-error.ts'
import { type Credentials, type PasswordMechanism, parseAuthorization } from './credentials.ts'
import { Session } from './session.ts'

export interface SessionsOptions {
  readonly clock: Pick<Clock, 'setTimer'>
  readonly logger: Logger
  readonly mechanism: PasswordMechanism
  readonly cacheMs: number
  readonly maxSessions: number
  /** Resolves once the cluster has accepted the credentials. */
  connect(sasl: SaslOptions): Promise<Client>
}

interface Entry {
  readonly session: Session
  readonly credentials: Credentials
  /** False while the cluster cannot confirm the credentials. New requests then log in again. */
  isVerified: boolean
  timer?: Timer
}

/** Each login costs a connection and, with SCRAM, a key derivation. */
const maxLoginsInFlight = 32

/** The callers that have logged in. Idle ones expire, and the others are verified periodically. */
export class Sessions implements AsyncDisposable {
  readonly #options: SessionsOptions
  /** By hash of the header, which keeps the timing of a lookup independent of the secret. */
  readonly #entries = new Map<string, Entry>()
  readonly #logins = new Map<string, Promise<Session>>()
  #isClosed = false

  constructor(options: SessionsOptions) {
    this.#options = options
  }

  /** Rejects with status 401 for invalid credentials, and 429 if there are too many callers. */
  async authenticate(header: string | undefined): Promise<Session> {
    if (header === undefined) throw unauthorized('Basic or Bearer credentials are required')
    const key = hash('sha256', header)
    const entry = this.#entries.get(key)
    const session = entry?.isVerified ? entry.session : await this.#startLogin(key, header)
    session.wasUsed = true
    return session
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    await Promise.all([...this.#entries.keys()].map((key) => this.#remove(key)))
  }

  #startLogin(key: string, header: string): Promise<Session> {
    const running = this.#logins.get(key)
    if (running !== undefined) return running
    if (this.#logins.size >= maxLoginsInFlight)
      throw new HttpError(429, 'Too many logins are in flight')
    const login = this.#login(key, header).finally(() => this.#logins.delete(key))
    this.#logins.set(key, login)
    return login
  }

  async #login(key: string, header: string): Promise<Session> {
    const credentials = parseAuthorization(header, this.#options.mechanism)
    if (credentials === undefined) throw unauthorized('The Authorization header is malformed')
    const client = await this.#connect(credentials)
    const existing = this.#entries.get(key)
    if (existing === undefined && this.#makeRoom()) {
      const session = new Session(credentials.principal, client, header)
      const entry = { session, credentials, isVerified: true }
      this.#entries.set(key, entry)
      this.#scheduleExpiry(key, entry)
      return session
    }
    await client.destroy()
    if (existing === undefined) {
      throw new HttpError(429, 'Too many callers are active (authentication.max.callers)')
    }
    existing.isVerified = true
    return existing.session
  }

  async #connect({ sasl }: Credentials): Promise<Client> {
    try {
      return await this.#options.connect(sasl)
    } catch (error) {
      if (!NaruError.is(error)) throw error
      if (error.code === 'NARU_AUTHENTICATION') throw unauthorized('The credentials are invalid')
      // The details would show the cluster's addresses to a caller that is not authenticated.
      this.#options.logger.warn('login-unavailable', { err: error })
      throw new HttpError(503, 'The cluster cannot verify the credentials')
    }
  }

  /** Only a successful login evicts a session, and only an idle one. */
  #makeRoom(): boolean {
    if (this.#isClosed) return false
    if (this.#entries.size < this.#options.maxSessions) return true
    const [key] = this.#entries.entries().find(([, { session }]) => !session.isRetained) ?? []
    if (key !== undefined) void this.#remove(key)
    return key !== undefined
  }

  #scheduleExpiry(key: string, entry: Entry): void {
    entry.timer = this.#options.clock.setTimer(
      this.#options.cacheMs,
      () => void this.#expire(key, entry),
    )
  }

  async #expire(key: string, entry: Entry): Promise<void> {
    const { session, credentials } = entry
    if (!session.wasUsed && !session.isRetained) return this.#remove(key)
    session.wasUsed = false
    session.forgetPermissions()
    const failure = await this.#connect(credentials).then(
      (client) => client.destroy(),
      (error: unknown) => error,
    )
    if (this.#entries.get(key) !== entry) return
    if (failure instanceof HttpError && failure.statusCode === 401) return this.#remove(key)
    entry.isVerified = failure === undefined
    this.#scheduleExpiry(key, entry)
  }

  async #remove(key: string): Promise<void> {
    const entry = this.#entries.get(key)
    this.#entries.delete(key)
    entry?.timer?.cancel()
    await entry?.session.close()
  }
}

function unauthorized(message: string): HttpError {
  return new HttpError(40101, message)
}
