import { createSecureContext, getCACertificates, type Server } from 'node:tls'
import { type Clock, type Logger, sleep } from '@naru/base'
import { createFetch, type Fetch } from '@naru/platform/http'
import { type KeyMaterial, keyMaterialVersion, readKeyMaterial } from '@naru/platform/key-material'
import type { ServiceConfig } from '../config.ts'
import { invalid } from './cluster-security.ts'
import { listenerPrefix } from './keys.ts'

const reloadIntervalMs = 5_000

/** The certificate of an HTTPS listener, and the authorities of other instances and services. */
export class ListenerTls {
  /** Undefined for an HTTP listener. */
  readonly identity: KeyMaterial | undefined
  /** Trusts the truststore, which no other connection of the process does. */
  readonly fetch: Fetch
  readonly #get: (name: string) => string | undefined
  #version: string

  constructor(config: ServiceConfig) {
    this.#get = (name) =>
      config[(listenerPrefix + name) as keyof ServiceConfig]?.toString() || undefined
    this.#version = keyMaterialVersion(this.#get)
    const { ca, ...identity } = this.#read()
    const isHttps = config.listeners.startsWith('https:')
    if (isHttps !== (identity.key !== undefined)) {
      throw invalid(
        `An https listener and ${listenerPrefix}ssl.keystore.location require each other`,
      )
    }
    this.identity = isHttps ? identity : undefined
    // An explicit list replaces Node's authorities, and the truststore only adds to them.
    const loadTls = async () =>
      ca === undefined
        ? undefined
        : { secureContext: createSecureContext({ ca: [...getCACertificates(), ca] }) }
    this.fetch = createFetch(loadTls, { allowsProxy: true })
  }

  /** Applies a replaced keystore to new connections, until `signal` aborts. */
  async watch(
    server: Server,
    { clock, logger, signal }: { clock: Clock; logger: Logger; signal: AbortSignal },
  ) {
    while (!signal.aborted) {
      await sleep(clock, reloadIntervalMs, signal)
      const version = keyMaterialVersion(this.#get)
      if (version === this.#version) continue
      this.#version = version
      try {
        const { ca, ...identity } = this.#read()
        server.setSecureContext(identity)
        logger.info('certificate-reloaded')
      } catch (err) {
        logger.error('certificate-reload-failed', { err })
      }
    }
  }

  #read(): KeyMaterial {
    try {
      return readKeyMaterial(this.#get)
    } catch (error) {
      throw invalid((error as Error).message.replace('ssl.', `${listenerPrefix}ssl.`))
    }
  }
}
