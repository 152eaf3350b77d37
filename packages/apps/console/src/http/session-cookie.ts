import { createCipheriv, createDecipheriv, hash, randomBytes } from 'node:crypto'
import type { Clock } from '@naru/base'

interface CookieConfig {
  readonly 'session.secret': string
  readonly 'session.timeout.ms': number
}

const cipher = 'aes-256-gcm'
const nonceBytes = 12
const authTagLength = 16

/** Holds the user's Authorization header in encrypted form, so that the console has no state. */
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
  seal(authorization: string, isHttps: boolean): string {
    const nonce = randomBytes(nonceBytes)
    const encryption = createCipheriv(cipher, this.#key, nonce, { authTagLength })
    const content = JSON.stringify([this.#clock.now() + this.#timeoutMs, authorization])
    const encrypted = [encryption.update(content), encryption.final()]
    const value = Buffer.concat([nonce, encryption.getAuthTag(), ...encrypted])
    return this.#header(value.toString('base64url')) + (isHttps ? '; Secure' : '')
  }

  /** Returns a Set-Cookie header. */
  clear(): string {
    return `${this.#header('')}; Max-Age=0`
  }

  /** Returns the Authorization header, unless the cookie is absent, forged or expired. */
  open(cookies = ''): string | undefined {
    const text = new RegExp(`(?:^|; *)${this.#name}=([\\w-]+)`).exec(cookies)?.[1]
    if (text === undefined) return undefined
    const value = Buffer.from(text, 'base64url')
    try {
      const nonce = value.subarray(0, nonceBytes)
      const decryption = createDecipheriv(cipher, this.#key, nonce, { authTagLength })
      decryption.setAuthTag(value.subarray(nonceBytes, nonceBytes + authTagLength))
      const parts = [
        decryption.update(value.subarray(nonceBytes + authTagLength)),
        decryption.final(),
      ]
      const [expiresAtMs, authorization] = JSON.parse(Buffer.concat(parts).toString())
      return this.#clock.now() < expiresAtMs ? authorization : undefined
    } catch {
      return undefined
    }
  }

  #header(value: string): string {
    return `${this.#name}=${value}; HttpOnly; SameSite=Strict`
  }
}
