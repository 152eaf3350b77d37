import type { Address, ByteTransport, Random } from '@naru/base'
import { systemCryptography, tcpTransport } from '@naru/platform'
import type { TlsClientOptions } from '@naru/platform/tls'
import { trustOptions } from '@naru/platform/trust'
import { NaruError } from '../errors.ts'
import { SaslClient } from './sasl-client.ts'
import { type SecurityOptions, type SslOptions, validateSasl } from './security-options.ts'

/** The security settings of a client, in the form that each of its transports needs. */
export class Security {
  readonly sasl: SaslClient | undefined
  readonly #ssl: SslOptions | undefined
  #tls: Promise<TlsClientOptions> | undefined
  /** The `ca`, `cert` and `key` from which `#tls` was last loaded. */
  #keys: readonly unknown[] = []

  constructor({ ssl, sasl }: SecurityOptions, random: Random) {
    if (sasl !== undefined) validateSasl(sasl)
    this.sasl = sasl && new SaslClient(sasl, { random, cryptography: systemCryptography })
    this.#ssl = ssl === true ? {} : ssl || undefined
  }

  /** Undefined without TLS. */
  async tls(): Promise<TlsClientOptions | undefined> {
    if (this.#ssl === undefined) return undefined
    const ssl = { ...this.#ssl }
    const keys = [ssl.ca, ssl.cert, ssl.key]
    const previous = this.#tls
    if (previous !== undefined && keys.every((key, i) => key === this.#keys[i])) return previous
    this.#keys = keys
    // Renewed keys that do not load must not break a client that works.
    this.#tls = loadTls(ssl).catch((error: unknown) => previous ?? Promise.reject(error))
    return this.#tls
  }

  get transport(): Pick<ByteTransport, 'connect'> {
    if (this.#ssl === undefined) return tcpTransport
    return {
      connect: async (address: Address, timeoutMs: number) => {
        const { tlsConnector } = await import('@naru/platform/tls')
        return tlsConnector((await this.tls()) as TlsClientOptions).connect(address, timeoutMs)
      },
    }
  }

  /** The `authorization` header of gRPC calls. */
  async authorization(): Promise<string | undefined> {
    return this.sasl?.authorization({ isEncrypted: this.#ssl !== undefined })
  }
}

async function loadTls(options: SslOptions): Promise<TlsClientOptions> {
  const { checkHostname = true, cipherSuites, ...keys } = options
  const ciphers = cipherSuites && (await loadCiphers(cipherSuites))
  const { createSecureContext } = await import('node:tls')
  try {
    const context = createSecureContext({ ...keys, ...trustOptions(keys.ca), ...ciphers })
    return { context, checkHostname }
  } catch (cause) {
    const message = `ssl must have valid PEM keys and certificates: ${(cause as Error).message}`
    throw new NaruError('NARU_INVALID', message, { cause })
  }
}

async function loadCiphers(suites: readonly string[]) {
  const { cipherOptions } = await import('@naru/platform/cipher-suites')
  try {
    return cipherOptions(suites)
  } catch (cause) {
    throw new NaruError('NARU_INVALID', `ssl.cipherSuites ${(cause as Error).message}`, { cause })
  }
}
