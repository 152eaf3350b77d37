import { loadForge } from './forge.ts'

/**
 * Returns the keys and certificates of a PKCS#12 file. Node's `pfx` option is no substitute: it
 * rejects a file without a key, and trusts the authorities in a keystore's chain.
 */
export function pkcs12ToPem(bytes: Buffer, password: string): string {
  const { asn1, pem, pkcs12, pki } = loadForge()
  const store = pkcs12.pkcs12FromAsn1(asn1.fromDer(bytes.toString('binary')), password)
  const bags = store.safeContents.flatMap(({ safeBags }) => safeBags)
  const blocks = bags.map((bag) => {
    if (bag.cert) return pki.certificateToPem(bag.cert)
    if (bag.key) return pki.privateKeyToPem(bag.key)
    // The library decodes only RSA, and leaves other algorithms in ASN.1.
    const type = bag.type === pki.oids['certBag'] ? 'CERTIFICATE' : 'PRIVATE KEY'
    return pem.encode({ type, body: asn1.toDer(bag.asn1).getBytes() })
  })
  return blocks.join('')
}
