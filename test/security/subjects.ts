/** Certificates with subjects that no issuing tool would let a test choose. */
import { createPublicKey, sign, X509Certificate } from 'node:crypto'
import * as fc from 'fast-check'
import type { TestPki } from '../support/test-pki.ts'

function der(tag: number, ...parts: Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const { length } = content
  const long = length < 256 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.from([tag, ...(length < 128 ? [length] : long)]), content])
}

const oid = (hex: string) => der(6, Buffer.from(hex, 'hex'))
const sequence = (...parts: Buffer[]) => der(0x30, ...parts)

export const attributeTypes = { commonName: '550403', serialNumber: '550405' }

/** A name with one PrintableString in each relative name, the most general first. */
export function nameOf(...attributes: [type: string, text: string][]): Buffer {
  return sequence(
    ...attributes.map(([type, text]) => der(0x31, sequence(oid(type), der(19, Buffer.from(text))))),
  )
}

/** A certificate of the broker's key, signed by the authority. */
export function certificateOf({ authority, broker }: TestPki, subject: Buffer): X509Certificate {
  const algorithm = sequence(oid('2a864886f70d01010b'), der(5))
  const signed = sequence(
    der(2, Buffer.of(1)),
    algorithm,
    nameOf([attributeTypes.commonName, 'Test CA']),
    sequence(der(23, Buffer.from('200101000000Z')), der(24, Buffer.from('21200101000000Z'))),
    subject,
    createPublicKey(broker.key).export({ type: 'spki', format: 'der' }),
  )
  const signature = der(3, Buffer.of(0), sign('sha256', signed, authority.key))
  return new X509Certificate(sequence(signed, algorithm, signature))
}

const types = fc.constantFrom(
  ...['03', '04', '05', '06', '07', '08', '09', '0a', '0b', '0c', '11', '2a', '2e', '61'].map(
    (arc) => `5504${arc}`,
  ),
  // UID, DC, emailAddress, jurisdictionCountry, and 2.999 with an arc beyond 2^53.
  '0992268993f22c640101',
  '0992268993f22c640119',
  '2a864886f70d010901',
  '2b0601040182373c020103',
  '8837ffffffffffffffff7f',
)
const ascii = [...'ab1 ,=+<>#;"\\/@\r\n\t\0']
const textOf = (characters: string[]) =>
  fc.string({ unit: fc.constantFrom(...characters), maxLength: 6 })
const values = fc.oneof(
  textOf([...ascii, ...'ü日😀']).map((text) => der(12, Buffer.from(text))),
  textOf([...'ab1 ,=+/']).map((text) => der(19, Buffer.from(text))),
  textOf([...ascii, 'ü']).map((text) => der(20, Buffer.from(text, 'latin1'))),
  textOf(ascii).map((text) => der(22, Buffer.from(text))),
  textOf([...ascii, ...'ü日']).map((text) => der(30, Buffer.from(text, 'utf16le').swap16())),
  textOf([...'12 ']).map((text) => der(18, Buffer.from(text))),
  fc.constant(der(28, Buffer.from('00000061', 'hex'))),
  fc.constant(der(12, Buffer.alloc(300, 'a'))),
)
const attributes = fc.tuple(types, values).map(([type, value]) => sequence(oid(type), value))
const relativeNames = fc
  .array(attributes, { minLength: 1, maxLength: 3 })
  .map((members) => der(0x31, ...members))

export const names = fc
  .array(relativeNames, { minLength: 1, maxLength: 4 })
  .map((parts) => sequence(...parts))
