import type { X509Certificate } from 'node:crypto'
import type { CertificateSubject } from '@naru/base'

/** A DER value. */
interface Element {
  readonly tag: number
  readonly content: Buffer
  readonly encoded: Buffer
}

/** The attribute types that have a keyword in RFC 2253 §2.3. */
const keywords = new Map([
  ['2.5.4.3', 'CN'],
  ['2.5.4.6', 'C'],
  ['2.5.4.7', 'L'],
  ['2.5.4.8', 'ST'],
  ['2.5.4.9', 'STREET'],
  ['2.5.4.10', 'O'],
  ['2.5.4.11', 'OU'],
  ['0.9.2342.19200300.100.1.1', 'UID'],
  ['0.9.2342.19200300.100.1.25', 'DC'],
])
const latin1 = (bytes: Buffer) => bytes.toString('latin1')
/** The string types by tag, decoded as in Java 25. Java 17 reads all of them as UTF-8. */
const stringDecoders = new Map<number, (bytes: Buffer) => string>([
  [12, (bytes) => bytes.toString()], // UTF8String
  [19, latin1], // PrintableString
  [20, latin1], // T61String
  [22, latin1], // IA5String
  [27, latin1], // GeneralString
  [30, (bytes) => new TextDecoder('utf-16be', { ignoreBOM: true }).decode(bytes)], // BMPString
])
const versionTag = 0xa0
/** Decoding takes quadratic time, and happens before the certificate is verified. */
const maxOidBytes = 128

/** `name` is empty, and thus not a principal, if the certificate is not valid DER. */
export function subjectOf({ raw, subject }: X509Certificate): CertificateSubject {
  // Node lists the most general name first, and may omit the subject.
  const legacyName = (subject ?? '').split('\n').reverse().join(',').replaceAll(' + ', '+')
  try {
    return { name: distinguishedName(subjectFieldOf(raw)), legacyName }
  } catch {
    return { name: '', legacyName: '' }
  }
}

/** Follows serialNumber, signature, issuer and validity (RFC 5280 §4.1). */
function subjectFieldOf(certificate: Buffer): Element {
  const fields = childrenOf(readElement(readElement(certificate).content))
  return fields[fields[0]?.tag === versionTag ? 5 : 4] as Element
}

function distinguishedName(name: Element): string {
  const relativeNames = childrenOf(name).map((set) => childrenOf(set).map(attributeOf).join('+'))
  return relativeNames.reverse().join(',')
}

function attributeOf(attribute: Element): string {
  const [type, value] = childrenOf(attribute) as [Element, Element]
  const oid = oidOf(type.content)
  const keyword = keywords.get(oid)
  const decode = stringDecoders.get(value.tag)
  if (keyword === undefined || decode === undefined) {
    return `${keyword ?? oid}=#${value.encoded.toString('hex')}`
  }
  return `${keyword}=${escaped(decode(value.content))}`
}

/** Java escapes more than RFC 2253 §2.4 requires: every `=` and `#`, and all outer blanks. */
function escaped(text: string): string {
  const characters = [...text]
  const isVisible = (character: string) => character !== ' ' && character !== '\r'
  const [first, last] = [characters.findIndex(isVisible), characters.findLastIndex(isVisible)]
  const parts = characters.map((character, index) => {
    if (character === '\0') return '\\00'
    const isSpecial = index < first || index > last || ',=+<>#;"\\'.includes(character)
    return isSpecial ? `\\${character}` : character
  })
  return parts.join('')
}

function oidOf(content: Buffer): string {
  if (content.length > maxOidBytes) {
    throw new RangeError(`An OID must have at most ${maxOidBytes} bytes, got ${content.length}`)
  }
  const arcs: bigint[] = []
  let arc = 0n
  for (const byte of content) {
    arc = (arc << 7n) | BigInt(byte & 0x7f)
    if (byte >= 0x80) continue
    arcs.push(arc)
    arc = 0n
  }
  // The first number holds two arcs (X.690 §8.19.4).
  const [head = 0n, ...rest] = arcs
  const root = head < 80n ? head / 40n : 2n
  return [root, head - 40n * root, ...rest].join('.')
}

function childrenOf({ content }: Element): Element[] {
  const children: Element[] = []
  for (let offset = 0; offset < content.length;) {
    const child = readElement(content.subarray(offset))
    children.push(child)
    offset += child.encoded.length
  }
  return children
}

/** @throws RangeError for the indefinite length of BER, which OpenSSL tolerates. */
function readElement(bytes: Buffer): Element {
  const first = bytes.readUInt8(1)
  const start = first < 0x80 ? 2 : 2 + first - 0x80
  const end = start + (first < 0x80 ? first : bytes.readUIntBE(2, first - 0x80))
  return {
    tag: bytes.readUInt8(0),
    content: bytes.subarray(start, end),
    encoded: bytes.subarray(0, end),
  }
}
