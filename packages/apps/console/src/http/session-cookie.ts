import { hash, randomBytes } from 'node:crypto'
import type { Clock } from '@naru/base'
import { compactDecrypt } from 'jose/jwe/compact/decrypt'
import { CompactEncrypt } from 'jose/jwe/compact/encrypt'

interface CookieConfig {
  readonly 'session.secret': string
  readonly 'session.timeout.ms': number
}

const alg = 'dir'
const enc = 'A256GCM'

/** Holds the user's Authorization header as a JWE (RFC 7516), so that the console has no state. */
export class SessionCookie {
  readonly #name: string
  readonly #key: Buffer
  readonly #timeoutMs: number
  readonly #clock: Pick<Clock, 'now'>

  constructor(clusterId: string, config: CookieConfig, clock: Pick<Clock, 'now'>) {
    // Browsers share cookies between ports, and so between the consoles of local clusters.
    this.#name = `naru-${hash('sha256', clusterId).slice(0, 8)}`
    this.#key = hash('sha256', config['session.secret'] || randomBytes(32), 'buffer')
    this.#timeoutMs = config['session.timeout.ms']
    this.#clock = clock
  }

  /** Returns a Set-Cookie header. */
  async seal(authorization: string, isHttps: boolean): Promise<string> {
    const content = JSON.stringify([this.#clock.now() + this.#timeoutMs, authorization])
    const value = await new CompactEncrypt(Buffer.from(content))
      .setProtectedHeader({ alg, enc })
      .encrypt(this.#key)
    return this.#header(value) + (isHttps ? '; Secure' : '')
  }

  /** Returns a Set-Cookie header. */
  clear(): string {
    return `${this.#header('')}; Max-Age=0`
  }

  /** Returns the Authorization header, unless the cookie is absent, forged or expired. */
  async open(cookies = ''): Promise<string | undefined> {
    const text = new RegExp(`(?:^|; *)${this.#name}=([\\w.-]+)`).exec(cookies)?.[1]
    if (text === undefined) return undefined
    try {
      const { plaintext } = await compactDecrypt(text, this.#key, {
        keyManagementAlgorithms: [alg],
        contentEncryptionAlgorithms: [enc],
      })
      const [expiresAtMs, authorization] = JSON.parse(Buffer.from(plaintext).toString())
      return this.#clock.now() < expiresAtMs ? authorization : undefined
    } catch {
      return undefined
    }
  }

  #header(value: string): string {
    return `${this.#name}=${value}; HttpOnly; SameSite=Strict`
  }
}
