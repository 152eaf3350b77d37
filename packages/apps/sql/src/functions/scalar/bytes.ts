import { decodeUtf8, encodeUtf8 } from '@naru/base'
import { EvaluationError } from '../../errors.ts'
import { BIGINT, BYTES, DOUBLE, INTEGER, type SqlType, STRING } from '../../types/sql-type.ts'
import { parseBase64 } from '../../types/text.ts'
import type { SqlValue } from '../../types/value.ts'
import { fixed, optional, scalar, withKsqldb } from '../builders.ts'
import { checkStringLength } from '../limits.ts'

function unknownEncoding(encoding: string): EvaluationError {
  return new EvaluationError(`The encoding must be hex, utf8, ascii or base64, got '${encoding}'`)
}

function invalid(text: string, encoding: string): never {
  throw new EvaluationError(`'${text.slice(0, 100)}' is not valid ${encoding}`)
}

/** How text and bytes that an encoding lacks are treated. */
interface Charsets {
  readonly ascii: Charset
  readonly utf8: Charset
}

interface Charset {
  encode(text: string): Buffer
  decode(bytes: Buffer): string
}

const requireAscii = (text: string) => (/\P{ASCII}/u.test(text) ? invalid(text, 'ascii') : text)

const failing: Charsets = {
  ascii: {
    encode: (text) => Buffer.from(requireAscii(text)),
    decode: (bytes) => requireAscii(bytes.toString('latin1')),
  },
  utf8: { encode: encodeUtf8, decode: decodeUtf8 },
}

const replacing: Charsets = {
  ascii: {
    encode: (text) => Buffer.from(text.replace(/\P{ASCII}/gu, '?')),
    decode: (bytes) => bytes.toString('latin1').replace(/\P{ASCII}/gu, '\ufffd'),
  },
  utf8: { encode: (text) => Buffer.from(text), decode: (bytes) => bytes.toString() },
}

function toBytes(charsets: Charsets, text: string, encoding: string): Buffer {
  switch (encoding.toLowerCase()) {
    case 'hex': {
      const digits = /^0x/i.test(text)
        ? text.slice(2).padStart(text.length - 2 + (text.length % 2), '0')
        : text.replace(/^x'(.*)'$/i, '$1')
      // `Buffer.from` would silently skip invalid characters.
      const isValid = digits.length % 2 === 0 && /^[\da-f]*$/i.test(digits)
      return isValid ? Buffer.from(digits, 'hex') : invalid(digits, 'hex')
    }
    case 'base64':
      return parseBase64(text) ?? invalid(text, 'base64')
    case 'ascii':
      return charsets.ascii.encode(text)
    case 'utf8':
      return charsets.utf8.encode(text)
    default:
      throw unknownEncoding(encoding)
  }
}

function fromBytes(charsets: Charsets, bytes: Buffer, encoding: string): string {
  const name = encoding.toLowerCase()
  checkStringLength(bytes.length * (name === 'hex' ? 2 : 1))
  if (name === 'hex') return bytes.toString('hex').toUpperCase()
  if (name === 'ascii' || name === 'utf8') return charsets[name].decode(bytes)
  if (name === 'base64') return bytes.toString(name)
  throw unknownEncoding(encoding)
}

function encode(charsets: Charsets, text: string, from: string, to: string): string {
  const result = fromBytes(charsets, toBytes(charsets, text, from), to)
  return to.toLowerCase() === 'hex' ? result.toLowerCase() : result
}

function numberFromBytes(
  name: string,
  type: SqlType,
  size: number,
  read: (bytes: Buffer) => SqlValue,
) {
  const apply = (bytes: Buffer, order = 'BIG_ENDIAN') => {
    if (bytes.length !== size)
      throw new EvaluationError(`Expected ${size} bytes, got ${bytes.length}`)
    if (order.toUpperCase() === 'BIG_ENDIAN') return read(bytes)
    if (order.toUpperCase() === 'LITTLE_ENDIAN') return read(Buffer.from(bytes).reverse())
    throw new EvaluationError(`The byte order must be BIG_ENDIAN or LITTLE_ENDIAN, got '${order}'`)
  }
  const description = `Reads ${size} bytes in the order 'BIG_ENDIAN' (default) or 'LITTLE_ENDIAN'.`
  return scalar(name, description, optional(1, fixed([BYTES, STRING], type, apply)))
}

function converter(
  name: string,
  description: string,
  [parameters, returns]: [SqlType[], SqlType],
  apply: (charsets: Charsets, ...values: never[]) => SqlValue,
) {
  const overload = (charsets: Charsets) =>
    fixed(parameters, returns, (...values) => apply(charsets, ...values))
  return withKsqldb(
    scalar(name, `${description} Fails for what the encoding lacks.`, overload(failing)),
    'replaces that with `?` or U+FFFD.',
    overload(replacing),
  )
}

export const bytesFunctions = [
  converter(
    'TO_BYTES',
    "Converts text in the encoding 'hex', 'utf8', 'ascii' or 'base64' to bytes.",
    [[STRING, STRING], BYTES],
    toBytes,
  ),
  converter('FROM_BYTES', 'The inverse of TO_BYTES.', [[BYTES, STRING], STRING], fromBytes),
  converter(
    'ENCODE',
    'Converts text from one encoding of TO_BYTES to another.',
    [[STRING, STRING, STRING], STRING],
    encode,
  ),
  numberFromBytes('INT_FROM_BYTES', INTEGER, 4, (bytes) => bytes.readInt32BE()),
  numberFromBytes('BIGINT_FROM_BYTES', BIGINT, 8, (bytes) => bytes.readBigInt64BE()),
  numberFromBytes('DOUBLE_FROM_BYTES', DOUBLE, 8, (bytes) => bytes.readDoubleBE()),
]
