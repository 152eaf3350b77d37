import { createSecureContext, getCACertificates, type SecureContext, type Server } from 'node:tls'
import { type Clock, type Logger, silentLogger } from '@naru/base'
import { systemClock } from '@naru/platform'
import { createFetch, type Fetch } from '@naru/platform/http'
import { followKeyMaterial, type KeyMaterial, ListenerKeys } from '@naru/platform/tls'
import { trustOptions } from '@naru/platform/trust'
import type { ServiceConfig } from '../config.ts'
import { invalid } from './cluster-security.ts'
import { listenerPrefix } from './keys.ts'

const listener = 'https'

/** The certificate of an HTTPS listener, and the authorities of other instances and services. */
export class ListenerTls {
  /** Undefined for an HTTP listener. */
  readonly identity: KeyMaterial | undefined
  /** Trusts the truststore, which no other connection of the process does. */
  readonly fetch: Fetch
  readonly keys: ListenerKeys
  #server: Server | undefined

  constructor(
    config: ServiceConfig,
    { clock, logger }: { clock: Clock; logger: Logger } = {
      clock: systemClock,
      logger: silentLogger,
    },
  ) {
    const settings = (name: string) =>
      config[(listenerPrefix + name) as keyof ServiceConfig]?.toString() || undefined
    const apply = ({ ca, ...identity }: KeyMaterial) => this.#server?.setSecureContext(identity)
    let trust: () => KeyMaterial
    try {
      this.keys = new ListenerKeys({ listener, settings, purpose: {}, apply, clock, logger })
      trust = followKeyMaterial((name) =>
        name.includes('truststore') ? settings(name) : undefined,
      )
    } catch (error) {
      throw invalid((error as Error).message.replace('ssl.', `${listenerPrefix}ssl.`))
    }
    const { ca, ...identity } = this.keys.material
    const isHttps = config.listeners.startsWith('https:')
    if (isHttps !== (identity.key !== undefined)) {
      throw invalid(
        `An https listener and ${listenerPrefix}ssl.keystore.location require each other`,
      )
    }
    this.identity = isHttps ? identity : undefined
    this.fetch = trustingFetch(trust)
  }

  /** Has `keys.reload` apply a replaced keystore to the new connections of `server`. */
  attach(server: Server): void {
    this.#server = server
  }
}

function trustingFetch(trust: () => KeyMaterial): Fetch {
  let loaded: { readonly ca: string; readonly secureContext: SecureContext } | undefined
  const loadTls = async () => {
    const { ca } = trust()
    if (ca === undefined) return undefined
    // An explicit list replaces Node's authorities, and the truststore only adds to them.
    if (ca !== loaded?.ca)
      loaded = {
        ca,
        secureContext: createSecureContext(trustOptions([...getCACertificates(), ca])),
      }
    return { secureContext: loaded.secureContext }
  }
  return createFetch(loadTls, { allowsProxy: true })
}
