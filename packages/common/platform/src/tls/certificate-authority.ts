import { createPublicKey, generateKeyPairSync, randomBytes } from 'node:crypto'
import { isIP } from 'node:net'
import { loadForge } from './forge.ts'

/** PEM text. */
export interface KeyPair {
  readonly key: string
  readonly cert: string
}

export interface CertificateRequest {
  readonly commonName: string
  /** The DNS names and IP addresses of a server. */
  readonly hosts?: readonly string[]
  /** Negative for a certificate that has expired. Default: 825, the most that macOS accepts. */
  readonly validDays?: number
  /** Days until the certificate becomes valid. Default: it is valid since a day. */
  readonly delayDays?: number
  /** Restricts the certificate to these extended key usages. */
  readonly usages?: readonly ('serverAuth' | 'clientAuth')[]
  /** Whether the certificate may issue others. Default: only if it is self-signed. */
  readonly isAuthority?: boolean
  /** The private key to certify. Default: a new RSA key. */
  readonly key?: string
}

const dayMs = 86_400_000
/** GeneralName tags (RFC 5280 §4.2.1.6). */
const nameTypes = { dns: 2, ip: 7 }

/** Issues a certificate for development and tests: without `issuer`, a self-signed authority. */
export function issueCertificate(request: CertificateRequest, issuer?: KeyPair): KeyPair {
  const { commonName, hosts = [], validDays = 825, key = generateKey() } = request
  const { delayDays = Math.min(validDays, 0) - 1, usages = [] } = request
  const { isAuthority = issuer === undefined } = request
  const { md, pki } = loadForge()
  const certificate = pki.createCertificate()
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'pem' })
  certificate.publicKey = pki.publicKeyFromPem(publicKey.toString())
  certificate.serialNumber = `01${randomBytes(15).toString('hex')}`
  certificate.validity.notBefore = new Date(Date.now() + delayDays * dayMs)
  certificate.validity.notAfter = new Date(Date.now() + validDays * dayMs)
  certificate.setSubject([{ name: 'commonName', value: commonName }])
  const authority = issuer ? pki.certificateFromPem(issuer.cert) : certificate
  certificate.setIssuer(authority.subject.attributes)
  const altNames = hosts.map((host) =>
    isIP(host) === 0 ? { type: nameTypes.dns, value: host } : { type: nameTypes.ip, ip: host },
  )
  const usage = isAuthority
    ? { keyCertSign: true }
    : { digitalSignature: true, keyEncipherment: true }
  const keyIdentifier = authority.generateSubjectKeyIdentifier().getBytes()
  certificate.setExtensions([
    { name: 'basicConstraints', cA: isAuthority, critical: true },
    { name: 'keyUsage', ...usage, critical: true },
    { name: 'subjectKeyIdentifier' },
    { name: 'authorityKeyIdentifier', keyIdentifier },
    ...(altNames.length > 0 ? [{ name: 'subjectAltName', altNames }] : []),
    ...(usages.length > 0
      ? [{ name: 'extKeyUsage', ...Object.fromEntries(usages.map((name) => [name, true])) }]
      : []),
  ])
  certificate.sign(pki.privateKeyFromPem(issuer?.key ?? key), md.sha256.create())
  return { key, cert: pki.certificateToPem(certificate) }
}

function generateKey(): string {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
}
