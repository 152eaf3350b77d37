import type { asn1, pki } from 'node-forge'
import { loadForge } from './forge.ts'

/** The attribute with which Java marks a `trustedCertEntry`. */
const trustedKeyUsage = '2.16.840.1.113894.746875.1.1'

/**
 * Returns the keys and certificates of a PKCS#12 file. Node's `pfx` option is no substitute: it
 * rejects a file without a key, and trusts the authorities in a keystore's chain.
 *
 * One file often serves as both stores. As in Java, a truststore then consists of the trusted
 * entries and each key's own certificate: the root of a key's chain would admit the certificates of
 * all its other authorities. A file without a key needs no marks, which OpenSSL omits by default.
 */
export function pkcs12ToPem(
  bytes: Buffer,
  password: string,
  { isTruststore = false } = {},
): string {
  const { asn1, pem, pkcs12, pki } = loadForge()
  // The library drops the attributes that its table lacks.
  pki.oids[trustedKeyUsage] = 'trustedKeyUsage'
  const store = pkcs12.pkcs12FromAsn1(asn1.fromDer(bytes.toString('binary')), password)
  const bags = store.safeContents.flatMap(({ safeBags }) => safeBags)
  const hasKey = bags.some(({ type }) => type !== pki.oids['certBag'])
  const used =
    isTruststore && hasKey
      ? bags.filter(
          ({ attributes }) => 'trustedKeyUsage' in attributes || 'localKeyId' in attributes,
        )
      : bags
  const blocks = used.map((bag) => {
    if (bag.key) return pki.privateKeyToPem(bag.key)
    // The library decodes only RSA, and leaves other algorithms in ASN.1.
    const type = bag.type === pki.oids['certBag'] ? 'CERTIFICATE' : 'PRIVATE KEY'
    return pem.encode({ type, body: asn1.toDer(bag.cert ? asn1Of(bag.cert) : bag.asn1).getBytes() })
  })
  return blocks.join('')
}

/**
 * The library's encoder changes the parameters of RSASSA-PSS in the signature algorithm, which must
 * equal the signed copy in the certificate (RFC 5280 §4.1.1.2).
 */
function asn1Of(certificate: pki.Certificate): asn1.Asn1 {
  const encoded = loadForge().pki.certificateToAsn1(certificate)
  const signedFields = certificate.tbsCertificate.value as asn1.Asn1[]
  // Version 1 omits the version field.
  const algorithm = signedFields[certificate.version === 0 ? 1 : 2] as asn1.Asn1
  return { ...encoded, value: (encoded.value as asn1.Asn1[]).with(1, algorithm) }
}
