import { getCACertificates, type Server, setDefaultCACertificates } from 'node:tls'
import { type Clock, type Logger, sleep } from '@naru/base'
import { type KeyMaterial, keyMaterialVersion, readKeyMaterial } from '@naru/platform/key-material'
import type { ServiceConfig } from '../config.ts'
import { invalid } from './cluster-security.ts'
import { listenerPrefix } from './keys.ts'

const reloadIntervalMs = 5_000

/** The certificate of an HTTPS listener, and the authorities of other instances and services. */
export class ListenerTls {
  /** Undefined for an HTTP listener. */
  readonly identity: KeyMaterial | undefined
  readonly #get: (name: string) => string | undefined
  #version: string

  /** Adds the truststore to the authorities of the process: `fetch` has no option for them. */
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
    if (ca !== undefined) setDefaultCACertificates([...getCACertificates(), ca])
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
