/** Reads the bytes that the server sends, which the driver's own decoder would change. */
import { isUtf8 } from 'node:buffer'
import { type Bson, type BsonDocument, bsonDocument, maxBsonDepth } from '@naru/data/internal'
import { BSON } from 'mongodb'

interface Element {
  readonly type: number
  readonly name: Buffer
  readonly bytes: Buffer
}

const documentType = 0x03

/** A document whose fields are decoded on demand. Invalid bytes cause a `RangeError`. */
export class RawDocument {
  readonly bytes: Buffer
  #elements: Element[] | undefined

  constructor(bytes: Uint8Array) {
    this.bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  /** The decoded value of a field, or undefined if there is none. */
  get(name: string): Bson | undefined {
    const element = this.#find(name)
    return element && decodeValue(element, 0)
  }

  /** Undefined unless the field is a string. */
  string(name: string): string | undefined {
    const value = this.get(name)
    return typeof value === 'string' ? value : undefined
  }

  /** Undefined unless the field is a document. */
  document(name: string): RawDocument | undefined {
    const element = this.#find(name)
    return element?.type === documentType ? new RawDocument(element.bytes) : undefined
  }

  /** A document that has only the field, if it exists. */
  pick(name: string): RawDocument {
    const element = this.#find(name)
    const nul = Buffer.of(0)
    const parts = element ? [Buffer.of(element.type), element.name, nul, element.bytes] : []
    const bytes = Buffer.concat([Buffer.alloc(4), ...parts, nul])
    bytes.writeInt32LE(bytes.length)
    return new RawDocument(bytes)
  }

  decode(): BsonDocument {
    return decodeDocument(this.bytes, 0)
  }

  /** `name` is ASCII. */
  #find(name: string): Element | undefined {
    this.#elements ??= elementsOf(this.bytes)
    return this.#elements.find(
      (element) => element.name.length === name.length && element.name.toString() === name,
    )
  }
}

const malformed = () => new RangeError('the BSON is malformed')

function elementsOf(document: Buffer): Element[] {
  const end = document.length - 1
  if (end < 4 || document.readInt32LE() !== document.length || document[end] !== 0)
    throw malformed()
  const elements: Element[] = []
  for (let at = 4; at < end;) {
    const type = document[at] as number
    const start = document.indexOf(0, at + 1) + 1
    const size = sizeOf(type, document, start)
    if (size < 0 || start + size > end) throw malformed()
    const name = document.subarray(at + 1, start - 1)
    at = start + size
    elements.push({ type, name, bytes: document.subarray(start, at) })
  }
  return elements
}

/** By type. */
const fixedSizes: Readonly<Record<number, number>> = {
  1: 8,
  6: 0,
  7: 12,
  8: 1,
  9: 8,
  10: 0,
  16: 4,
  17: 8,
  18: 8,
  19: 16,
  127: 0,
  255: 0,
}
/** By type, the bytes that a value has in addition to the length at its start. */
const overheads: Readonly<Record<number, number>> = {
  2: 4,
  3: 0,
  4: 0,
  5: 5,
  12: 16,
  13: 4,
  14: 4,
  15: 0,
}

function sizeOf(type: number, document: Buffer, start: number): number {
  const [size, overhead] = [fixedSizes[type], overheads[type]]
  if (size !== undefined) return size
  if (overhead !== undefined) {
    const length = document.readInt32LE(start)
    return length < 0 ? -1 : length + overhead
  }
  if (type !== 0x0b) throw new RangeError(`the BSON has the unknown type ${type}`)
  return document.indexOf(0, document.indexOf(0, start) + 1) + 1 - start
}

function textOf(bytes: Buffer): string {
  const text = bytes.toString()
  if (text.includes('\ufffd') && !isUtf8(bytes)) throw new RangeError('a string is not UTF-8')
  return text
}

/** A string between its length and its terminator. */
const stringOf = (bytes: Buffer) => textOf(bytes.subarray(4, -1))

function decodeDocument(bytes: Buffer, depth: number): BsonDocument {
  if (depth > maxBsonDepth) throw new RangeError(`the BSON has more than ${maxBsonDepth} levels`)
  return bsonDocument(
    elementsOf(bytes).map((element) => [textOf(element.name), decodeValue(element, depth + 1)]),
  )
}

function decodeValue({ type, bytes }: Element, depth: number): Bson {
  switch (type) {
    case 0x01:
      return { type: 'double', value: bytes.readDoubleLE() }
    case 0x02:
      return stringOf(bytes)
    case documentType:
      return decodeDocument(bytes, depth)
    case 0x04:
      return decodeDocument(bytes, depth).fields.map(([, item]) => item)
    case 0x05: {
      const subtype = bytes[4] as number
      // The old binary subtype repeats the length.
      return { type: 'binary', subtype, value: bytes.subarray(subtype === 2 ? 9 : 5) }
    }
    case 0x06:
      return { type: 'undefined' }
    case 0x07:
      return { type: 'objectId', value: bytes.toString('hex') }
    case 0x08:
      return bytes[0] !== 0
    case 0x09:
      return { type: 'date', value: bytes.readBigInt64LE() }
    case 0x0a:
      return null
    case 0x0b: {
      const [pattern = '', options = ''] = textOf(bytes).split('\0')
      return { type: 'regex', pattern, options }
    }
    case 0x0c: {
      const id = bytes.subarray(-12).toString('hex')
      return { type: 'dbPointer', namespace: stringOf(bytes.subarray(0, -12)), id }
    }
    case 0x0d:
      return { type: 'code', value: stringOf(bytes) }
    case 0x0e:
      return { type: 'symbol', value: stringOf(bytes) }
    case 0x0f: {
      const scopeStart = 8 + bytes.readInt32LE(4)
      const scope = decodeDocument(bytes.subarray(scopeStart), depth)
      return { type: 'code', value: stringOf(bytes.subarray(4, scopeStart)), scope }
    }
    case 0x10:
      return { type: 'int32', value: bytes.readInt32LE() }
    case 0x11:
      return { type: 'timestamp', increment: bytes.readUInt32LE(), seconds: bytes.readUInt32LE(4) }
    case 0x12:
      return { type: 'int64', value: bytes.readBigInt64LE() }
    case 0x13:
      return { type: 'decimal', value: new BSON.Decimal128(bytes).toString() }
    default:
      return { type: type === 0x7f ? 'maxKey' : 'minKey' }
  }
}
