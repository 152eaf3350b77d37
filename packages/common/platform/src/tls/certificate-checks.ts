/**
 * Checks a listener's private key, certificate and truststore (together its *keys*) before a
 * connection depends on them. The *peers* are the other brokers. Their settings are unknown here,
 * so they are presumed to equal this broker's, and a problem that rests on that is *presumed*.
 */
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { duplexPair } from 'node:stream'
import tls from 'node:tls'
import type { CertificateSubject } from '@naru/base'
import { certificatesOf, type KeyMaterial, validityProblem } from './key-material.ts'
import { subjectOf } from './subject.ts'
import { trustOptions } from './trust.ts'

export interface KeyPurpose {
  /** The TLS versions and cipher suites. */
  readonly ciphers?: tls.SecureContextOptions
  /** Set if other brokers connect, whose truststore and settings are presumably the same. */
  readonly peers?: PeerExpectations | undefined
}

export interface PeerExpectations {
  /** Whether the certificate also authenticates the connections to the peers. */
  readonly isMutual: boolean
  /** The name that the peers verify, if any. */
  readonly host?: string | undefined
  readonly acceptsSubject?: ((subject: CertificateSubject) => boolean) | undefined
}

/** Descriptions of what is wrong, by its kind. */
export type KeyProblems = Map<ProblemKind, string>

export type ProblemKind = 'validity' | 'serverAuth' | 'clientAuth' | 'handshake' | PresumedKind

/** Problems only if the peers are configured like this broker, which they need not be. */
export const presumedKinds = ['trust', 'host', 'subject'] as const
type PresumedKind = (typeof presumedKinds)[number]

/** Extended key usages (RFC 5280 §4.2.1.12). */
const usages = {
  serverAuth: '1.3.6.1.5.5.7.3.1',
  clientAuth: '1.3.6.1.5.5.7.3.2',
  any: '2.5.29.37.0',
}
const handshakeTimeout = 10_000
/** A truststore with more authorities is a public bundle, which always has some that expire. */
const maxPrivateAuthorities = 20

/** Never rejects. Keys without a certificate have no problems. */
export async function findKeyProblems(
  material: KeyMaterial,
  { ciphers, peers }: KeyPurpose,
  nowMs: number,
): Promise<KeyProblems> {
  const problems: KeyProblems = new Map()
  const { cert } = material
  if (cert === undefined) return problems
  const add = (kind: ProblemKind, text: string | undefined) => {
    if (text !== undefined && !problems.has(kind)) problems.set(kind, text)
  }
  const leaf = new X509Certificate(cert)
  const sides = peers?.isMutual
    ? (['serverAuth', 'clientAuth'] as const)
    : (['serverAuth'] as const)
  add('validity', validityProblem(material, nowMs))
  for (const side of sides) {
    const isAllowed = leaf.keyUsage?.some((oid) => oid === usages[side] || oid === usages.any)
    if (isAllowed === false) add(side, `the certificate lacks the extended key usage ${side}`)
  }
  try {
    // Without peers, the truststore is for clients' certificates, and need not cover the listener's
    // own. The handshake then trusts the certificate itself.
    const trust = trustOptions(peers ? material.ca : cert)
    const errors = await verifyByHandshake({ ...material, ...ciphers, ...trust })
    for (const side of peers ? sides : []) {
      const code = errors[side]
      if (code) add(kindOf(code, side), `other brokers would reject the certificate: ${code}`)
    }
    const subject = subjectOf(leaf)
    if (peers?.acceptsSubject?.(subject) === false)
      add('subject', `${subject.name} is not in naru.broker.principals`)
    if (peers?.host && tls.checkServerIdentity(peers.host, leaf.toLegacyObject()))
      add('host', `the certificate does not name the host ${peers.host}`)
  } catch (error) {
    const { reason, message } = error as Error & { reason?: string }
    add('handshake', `no handshake succeeds with the certificate: ${reason ?? message}`)
  }
  return problems
}

function kindOf(code: string, side: 'serverAuth' | 'clientAuth'): ProblemKind {
  if (code === 'CERT_HAS_EXPIRED' || code === 'CERT_NOT_YET_VALID') return 'validity'
  return code === 'INVALID_PURPOSE' ? side : 'trust'
}

/**
 * Connects the keys to themselves in memory, so that OpenSSL verifies the chain as a peer's would.
 * Resolves with its error code for the certificate of each side.
 */
async function verifyByHandshake(keys: tls.SecureContextOptions) {
  const options = { ...keys, rejectUnauthorized: false }
  const server = tls.createServer({ ...options, requestCert: true, handshakeTimeout })
  server.on('tlsClientError', (error) => server.emit('error', error)).on('error', () => {})
  const [near, far] = duplexPair()
  const client = tls.connect({ ...options, socket: near, checkServerIdentity: () => undefined })
  client.on('error', () => {})
  try {
    server.emit('connection', far)
    const [[accepted]] = await Promise.all([
      once(server, 'secureConnection'),
      once(client, 'secureConnect'),
    ])
    const errorOf = (socket: tls.TLSSocket) =>
      socket.on('error', () => {}).authorized ? undefined : String(socket.authorizationError)
    return { serverAuth: errorOf(client), clientAuth: errorOf(accepted) }
  } finally {
    client.destroy()
    far.destroy()
  }
}

export interface CertificateExpiry {
  readonly store: 'keystore' | 'truststore'
  readonly subject: string
  readonly expiresAtMs: number
  readonly lifetimeMs: number
}

/**
 * The certificates whose expiry would break connections. If several have the same subject, only the
 * one that expires last counts, since it is the renewal of the others.
 */
export function expiriesOf({ cert, ca }: KeyMaterial): CertificateExpiry[] {
  const chain = cert === undefined ? [] : certificatesOf(cert)
  const trusted = ca === undefined ? [] : certificatesOf(ca)
  const authorities =
    trusted.length <= maxPrivateAuthorities
      ? trusted
      : trusted.filter((authority) => chain.some((issued) => issued.checkIssued(authority)))
  const latestOf = (store: CertificateExpiry['store'], certificates: X509Certificate[]) => {
    const expiries = certificates.map((certificate) => {
      const expiresAtMs = new Date(certificate.validTo).getTime()
      const lifetimeMs = expiresAtMs - new Date(certificate.validFrom).getTime()
      return { store, subject: subjectOf(certificate).name, expiresAtMs, lifetimeMs }
    })
    expiries.sort((a, b) => a.expiresAtMs - b.expiresAtMs)
    return [...new Map(expiries.map((expiry) => [expiry.subject, expiry])).values()]
  }
  return [...latestOf('keystore', chain), ...latestOf('truststore', authorities)]
}
