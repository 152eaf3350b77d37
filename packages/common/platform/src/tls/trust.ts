/**
 * Makes a truststore mean what it means in Java: a chain is valid once it reaches any authority in
 * the store. OpenSSL by default goes on to a self-signed root, and trusting a company's root would
 * admit the certificates of all its issuing authorities instead of those of one.
 */
import { X509Certificate } from 'node:crypto'

/** Options of `node:tls`, for clients and servers. */
export interface TrustOptions {
  readonly ca?: string
  readonly allowPartialTrustChain?: true
}

type Pem = string | Uint8Array

const certificateBlock = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g

/** The DER that `openssl x509 -addtrust serverAuth -addtrust clientAuth` appends. */
const trustSettings = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex')

let defaultTrust: TrustOptions | undefined

/**
 * Returns the options that trust the PEM certificates in `ca`, or else Node's authorities. A store
 * that has the root of each of its certificates is passed on as it is.
 *
 * `allowPartialTrustChain` alone is not enough, because `tls.Server` and mysql2 silently drop that
 * option. An authority without its issuer is therefore also rewritten as a `TRUSTED CERTIFICATE`,
 * at which OpenSSL always ends a chain. The option covers what cannot be rewritten: a server's own
 * certificate in the store, and `NODE_EXTRA_CA_CERTS`.
 */
export function trustOptions(ca?: Pem | readonly Pem[]): TrustOptions {
  if (!ca) {
    defaultTrust ??=
      withoutIssuer(extraAuthorities()).size > 0 ? { allowPartialTrustChain: true } : {}
    return defaultTrust
  }
  // Node takes an empty string for no store at all, whereas an empty store must trust no one.
  const pem =
    [ca]
      .flat()
      .map((part) => Buffer.from(part).toString())
      .join('\n') || '\n'
  const anchors = withoutIssuer(pem.match(certificateBlock) ?? [])
  if (anchors.size === 0) return { ca: pem }
  const rewrite = (block: string) => {
    const anchor = anchors.get(block)
    return anchor?.ca ? toTrustedCertificate(anchor) : block
  }
  return { ca: pem.replace(certificateBlock, rewrite), allowPartialTrustChain: true }
}

function extraAuthorities(): string[] {
  if (!process.env['NODE_EXTRA_CA_CERTS']) return []
  return process.getBuiltinModule('node:tls').getCACertificates('extra')
}

/** The certificates whose issuer is not among `blocks`, by their block. */
function withoutIssuer(blocks: readonly string[]): Map<string, X509Certificate> {
  const parsed = blocks.flatMap((block) => {
    try {
      return [[block, new X509Certificate(block)] as const]
    } catch {
      // Node tolerates a malformed block too, and trusts nothing because of it.
      return []
    }
  })
  const hasIssuer = (certificate: X509Certificate) =>
    certificate.checkIssued(certificate) ||
    parsed.some(([, other]) => certificate.checkIssued(other))
  return new Map(parsed.filter(([, certificate]) => !hasIssuer(certificate)))
}

function toTrustedCertificate({ raw }: X509Certificate): string {
  const lines = Buffer.concat([raw, trustSettings])
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n')
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----`
}
