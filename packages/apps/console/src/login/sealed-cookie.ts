import { createHmac, hash, randomBytes } from 'node:crypto'
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import type { Clock } from '@naru/base'
import { compactDecrypt } from 'jose/jwe/compact/decrypt'
import { CompactEncrypt } from 'jose/jwe/compact/encrypt'
import { LoginError } from './login-error.ts'

interface CookieConfig {
  readonly 'cluster.name': string
  readonly 'bootstrap.servers': string
  readonly 'oidc.issuer.url': string
  readonly 'public.url': string
  readonly 'session.secret': string
}

export interface CookieOptions {
  /** Distinguishes the cookies of one cluster. */
  readonly purpose: string
  readonly sameSite: 'Strict' | 'Lax'
  /** Default: until the browser closes. */
  readonly maxAgeMs?: number
}

export interface Opened<Value> {
  readonly value: Value
  readonly expiresAtMs: number
}

const alg = 'dir'
const enc = 'A256GCM'
/** Browsers drop a cookie of more than 4,096 bytes, including its name. */
const partBytes = 4000
/** Node accepts 16 KiB for all headers of a request. */
const maxParts = 3

/**
 * Holds JSON as a JWE (RFC 7516), so that the console has no state. A large value is split over
 * several cookies. They have no Path attribute, so the browser scopes them to the `api` directory
 * of their cluster, whatever prefix a proxy adds.
 */
export class SealedCookie<Value> {
  readonly #names: readonly string[]
  readonly #key: Buffer
  readonly #options: CookieOptions
  readonly #isHttps: boolean
  readonly #clock: Pick<Clock, 'now'>

  constructor(config: CookieConfig, clock: Pick<Clock, 'now'>, options: CookieOptions) {
    const scope = `${options.purpose} ${config['cluster.name']} ${config['bootstrap.servers']}`
    // The name depends on the cluster. Browsers share cookies between ports, so the consoles of
    // local clusters would otherwise overwrite each other's cookies.
    const name = `naru-${options.purpose}-${hash('sha256', scope).slice(0, 8)}`
    this.#names = Array.from({ length: maxParts }, (_, index) => `${name}-${index}`)
    const secret = config['session.secret'] || randomBytes(32)
    // The key depends on the cluster and the identity provider, so that a cookie's password or
    // refresh token is never sent to a different one.
    this.#key = createHmac('sha256', secret)
      .update(`${scope} ${config['oidc.issuer.url']}`)
      .digest()
    this.#options = options
    this.#isHttps = config['public.url'].startsWith('https:')
    this.#clock = clock
  }

  /** Returns Set-Cookie headers. Rejects with `LoginError` if the value is too large. */
  async seal(value: Value, expiresAtMs: number, isHttps = false): Promise<string[]> {
    const text = await new CompactEncrypt(deflateRawSync(JSON.stringify([expiresAtMs, value])))
      .setProtectedHeader({ alg, enc })
      .encrypt(this.#key)
    const maxBytes = maxParts * partBytes
    if (text.length > maxBytes)
      throw new LoginError('too-large', `A login must fit in ${maxBytes} bytes, got ${text.length}`)
    return this.#headers(text, isHttps)
  }

  /** Returns Set-Cookie headers. */
  clear(): string[] {
    return this.#headers('', false)
  }

  /** Returns undefined if the cookie is absent, forged or expired. */
  async open(cookies?: string): Promise<Value | undefined> {
    return (await this.openWithExpiry(cookies))?.value
  }

  async openWithExpiry(cookies = ''): Promise<Opened<Value> | undefined> {
    const text = this.#names
      .map((name) => new RegExp(`(?:^|; *)${name}=([\\w.-]+)`).exec(cookies)?.[1])
      .join('')
    if (text === '') return undefined
    try {
      const { plaintext } = await compactDecrypt(text, this.#key, {
        keyManagementAlgorithms: [alg],
        contentEncryptionAlgorithms: [enc],
      })
      const [expiresAtMs, value] = JSON.parse(inflateRawSync(plaintext).toString())
      return this.#clock.now() < expiresAtMs ? { value, expiresAtMs } : undefined
    } catch {
      return undefined
    }
  }

  /** Also deletes the parts that a larger value may have left. */
  #headers(text: string, isHttps: boolean): string[] {
    const { sameSite, maxAgeMs } = this.#options
    const flags = `HttpOnly; SameSite=${sameSite}${isHttps || this.#isHttps ? '; Secure' : ''}`
    return this.#names.map((name, index) => {
      const part = text.slice(index * partBytes, (index + 1) * partBytes)
      const ageMs = part === '' ? 0 : maxAgeMs
      return `${name}=${part}; ${flags}${ageMs === undefined ? '' : `; Max-Age=${ageMs / 1000}`}`
    })
  }
}
