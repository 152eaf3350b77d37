import { X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'
import type { Address, CertificateSubject, Clock, Logger } from '@naru/base'
import {
  type KeyMaterial,
  ListenerKeys,
  type PeerExpectations,
  type SettingLookup,
  subjectOf,
  TlsAcceptor,
  type TlsAcceptorOptions,
  type TlsClientOptions,
  tlsConnector,
} from '@naru/platform/tls'
import { trustOptions } from '@naru/platform/trust'

export interface ListenerTlsOptions extends Omit<TlsAcceptorOptions, 'context' | 'acceptsClient'> {
  readonly listener: string
  /** The listener's settings, which must name a keystore. */
  readonly settings: SettingLookup
  /** The TLS versions and cipher suites. */
  readonly ciphers: SecureContextOptions
  readonly checkHostname: boolean
  /** If set, both sides accept only their own subject and those that pass this test. */
  readonly isOtherBroker?: ((subject: CertificateSubject) => boolean) | undefined
  /** Set if other brokers connect to the listener. */
  readonly peers?: PeerExpectations | undefined
  readonly clock: Clock
  readonly logger: Logger
}

/** The keys of a listener, for connections to it and from it. `keys.reload` renews them. */
export class ListenerTls implements TlsClientOptions {
  readonly acceptor: TlsAcceptor
  readonly connector = tlsConnector(this)
  readonly checkHostname: boolean
  readonly keys: ListenerKeys
  readonly #options: ListenerTlsOptions
  #loaded: { readonly context: SecureContext; readonly subject: CertificateSubject }

  /** @throws KeyMaterialError */
  constructor(options: ListenerTlsOptions) {
    this.#options = options
    this.checkHostname = options.checkHostname
    const { ciphers, peers } = options
    const apply = (material: KeyMaterial) => this.#apply(material)
    this.keys = new ListenerKeys({ ...options, purpose: { ciphers, peers }, apply })
    const { contextOptions, ...loaded } = this.#contextOf(this.keys.material)
    this.#loaded = loaded
    const acceptsClient = this.acceptsServer
    this.acceptor = new TlsAcceptor({ ...options, context: contextOptions, acceptsClient })
  }

  get context(): SecureContext {
    return this.#loaded.context
  }

  /** The subject of the listener's own certificate. */
  get subject(): CertificateSubject {
    return this.#loaded.subject
  }

  readonly acceptsServer = (subject: CertificateSubject): boolean => {
    const { isOtherBroker } = this.#options
    if (isOtherBroker === undefined) return true
    // Java's spelling depends on the types of the strings, which differ between issuing tools.
    const isOwn = subject.legacyName === this.subject.legacyName
    return subject.name !== '' && (isOwn || isOtherBroker(subject))
  }

  onHandshakeFailed({ host, port }: Address, { message }: Error): void {
    this.#options.onRejected(host, `The handshake with ${host}:${port} failed: ${message}`)
  }

  #contextOf(material: KeyMaterial) {
    const contextOptions = { ...material, ...trustOptions(material.ca), ...this.#options.ciphers }
    const subject = subjectOf(new X509Certificate(material.cert as string))
    return { contextOptions, context: createSecureContext(contextOptions), subject }
  }

  #apply(material: KeyMaterial): void {
    const { contextOptions, ...loaded } = this.#contextOf(material)
    this.acceptor.update(contextOptions)
    this.#loaded = loaded
  }
}
