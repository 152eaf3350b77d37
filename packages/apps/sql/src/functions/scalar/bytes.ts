import { EvaluationError } from '../../errors.ts'
import { BIGINT, BYTES, DOUBLE, INTEGER, type SqlType, STRING } from '../../types/sql-type.ts'
import type { SqlValue } from '../../types/value.ts'
import { fixed, optional, scalar } from '../builders.ts'
import { checkStringLength } from '../limits.ts'

function unknownEncoding(encoding: string): EvaluationError {
  return new EvaluationError(`The encoding must be hex, utf8, ascii or base64, got '${encoding}'`)
}

/** `Buffer.from` would silently skip invalid characters. */
function checked(text: string, encoding: 'hex' | 'base64', isValid: boolean): Buffer {
  if (isValid) return Buffer.from(text, encoding)
  throw new EvaluationError(`'${text.slice(0, 100)}' is not valid ${encoding}`)
}

function toBytes(text: string, encoding: string): Buffer {
  switch (encoding.toLowerCase()) {
    case 'hex': {
      const digits = /^0x/i.test(text)
        ? text.slice(2).padStart(text.length - 2 + (text.length % 2), '0')
        : text.replace(/^x'(.*)'$/i, '$1')
      return checked(digits, 'hex', digits.length % 2 === 0 && /^[\da-f]*$/i.test(digits))
    }
    case 'base64':
      return checked(text, 'base64', /^[\w+/\r\n-]*={0,2}$/.test(text))
    case 'ascii':
      return Buffer.from(text.replace(/\P{ASCII}/gu, '?'))
    case 'utf8':
      return Buffer.from(text)
    default:
      throw unknownEncoding(encoding)
  }
}

function fromBytes(bytes: Buffer, encoding: string): string {
  const name = encoding.toLowerCase()
  checkStringLength(bytes.length * (name === 'hex' ? 2 : 1))
  if (name === 'hex') return bytes.toString('hex').toUpperCase()
  if (name === 'ascii') return bytes.toString('latin1').replace(/\P{ASCII}/gu, '\ufffd')
  if (name === 'utf8' || name === 'base64') return bytes.toString(name)
  throw unknownEncoding(encoding)
}

function encode(text: string, from: string, to: string): string {
  const result = fromBytes(toBytes(text, from), to)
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

export const bytesFunctions = [
  scalar(
    'TO_BYTES',
    "Converts text in the encoding 'hex', 'utf8', 'ascii' or 'base64' to bytes.",
    fixed([STRING, STRING], BYTES, toBytes),
  ),
  scalar('FROM_BYTES', 'The inverse of TO_BYTES.', fixed([BYTES, STRING], STRING, fromBytes)),
  scalar(
    'ENCODE',
    'Converts text from one encoding of TO_BYTES to another.',
    fixed([STRING, STRING, STRING], STRING, encode),
  ),
  numberFromBytes('INT_FROM_BYTES', INTEGER, 4, (bytes) => bytes.readInt32BE()),
  numberFromBytes('BIGINT_FROM_BYTES', BIGINT, 8, (bytes) => bytes.readBigInt64BE()),
  numberFromBytes('DOUBLE_FROM_BYTES', DOUBLE, 8, (bytes) => bytes.readDoubleBE()),
]
