import { isUtf8 } from 'node:buffer'
import { HttpError } from '@naru/service-kit'

export interface JsonDocument {
  readonly bytes: Buffer
  /** The estimated memory needed to process it. `[{},{},…]` needs far more than its size. */
  readonly footprint: number
}

const maxDepth = 200
const maxValues = 500_000
const bytesPerValue = 128
const bytesPerDocument = 2048
const empty = Buffer.alloc(0)
const [quote, backslash, comma, openBrace, closeBrace, openBracket, closeBracket] =
  Buffer.from('"\\,{}[]')
const whitespace = new Set(Buffer.from(' \t\r\n'))
const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }

/** Splits concatenated JSON objects, and bounds the cost of parsing each. */
export class JsonSplitter {
  readonly #maxBytes: number
  /** The start of an incomplete document. It is copied, because chunks may be single bytes. */
  #buffer = empty
  #length = 0
  #depth = 0
  #values = 0
  #state: 'structure' | 'string' | 'escape' = 'structure'

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  get bufferedBytes(): number {
    return this.#buffer.length
  }

  /** Yields the documents that end in `chunk`. The splitter is unusable once it has thrown. */
  *push(chunk: Buffer): Generator<JsonDocument> {
    let start = 0
    for (let index = 0; index < chunk.length; index++) {
      const byte = chunk[index] as number
      if (this.#depth === 0) {
        if (whitespace.has(byte)) continue
        if (byte !== openBrace) throw new HttpError(400, 'Invalid JSON: expected an object')
        start = index
      }
      this.#scan(byte)
      if (this.#depth === 0) yield this.#complete(chunk.subarray(start, index + 1))
    }
    if (this.#depth > 0) this.#append(chunk.subarray(start))
  }

  end(): void {
    if (this.#depth > 0) throw new HttpError(400, 'Invalid JSON: the body ends within an object')
  }

  #scan(byte: number): void {
    if (this.#state === 'escape') this.#state = 'string'
    else if (this.#state === 'string') {
      if (byte === backslash) this.#state = 'escape'
      else if (byte === quote) this.#state = 'structure'
    } else if (byte === quote) this.#state = 'string'
    else if (byte === comma) this.#values++
    else if (byte === closeBrace || byte === closeBracket) this.#depth--
    else if (byte === openBrace || byte === openBracket) {
      this.#values++
      if (++this.#depth > maxDepth) throw tooLarge(`${maxDepth} levels`)
    }
  }

  #append(part: Buffer): void {
    const length = this.#length + part.length
    if (length > this.#maxBytes) throw tooLarge(`${this.#maxBytes} bytes (max.request.bytes)`)
    if (length > this.#buffer.length)
      this.#buffer = Buffer.concat([this.#buffer], Math.max(length, 2 * this.#length))
    this.#length += part.copy(this.#buffer, this.#length)
  }

  #complete(lastPart: Buffer): JsonDocument {
    if (this.#values > maxValues) throw tooLarge(`${maxValues} values`)
    this.#append(lastPart)
    const bytes = this.#buffer.subarray(0, this.#length)
    const footprint = bytesPerDocument + 3 * bytes.length + bytesPerValue * this.#values
    this.#buffer = empty
    this.#length = 0
    this.#values = 0
    return { bytes, footprint }
  }
}

/** Numbers keep their spelling through `JSON.stringify`, including `1.0` and any int64. */
export function parseDocument({ bytes }: JsonDocument): unknown {
  if (!isUtf8(bytes)) throw new HttpError(400, 'Invalid JSON: expected UTF-8')
  try {
    return JSON.parse(bytes.toString(), (_, value, { source = '' }: { source?: string } = {}) =>
      typeof value === 'number' && String(value) !== source ? rawJSON(source) : value,
    )
  } catch (error) {
    throw new HttpError(400, `Invalid JSON: ${(error as Error).message}`)
  }
}

function tooLarge(limit: string): HttpError {
  return new HttpError(413, `A JSON object must have at most ${limit}`)
}
