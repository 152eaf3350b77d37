export interface Frame {
  /** The line with its line break. Undefined if it exceeds the limit. */
  readonly bytes: Buffer | undefined
  /** The file position after it. */
  readonly end: number
}

/** Returns the index of the byte that ends the current record, or -1. It may keep state. */
export type Scanner = (chunk: Buffer, from: number) => number

const newline = 0x0a
const quote = 0x22

export const scanLine: Scanner = (chunk, from) => chunk.indexOf(newline, from)

/** Finds line breaks outside of quoted fields (RFC 4180). A quote elsewhere is literal. */
export function csvScanner(separator: number): Scanner {
  let isQuoted = false
  let mayOpen = true
  return (chunk, from) => {
    for (let index = from; index < chunk.length; index++) {
      const byte = chunk[index]
      if (byte === quote && (isQuoted || mayOpen)) {
        // An escaped quote closes the field and opens it again.
        isQuoted = !isQuoted
        mayOpen = true
      } else if (!isQuoted) {
        mayOpen = byte === separator || byte === newline
        if (byte === newline) return index
      }
    }
    return -1
  }
}

/** Divides a stream of chunks into records, and buffers at most `maxBytes` of one. */
export class Framer {
  readonly #scan: Scanner
  readonly #maxBytes: number
  #position: number
  #parts: Buffer[] = []
  #length = 0

  constructor(scan: Scanner, position: number, maxBytes: number) {
    this.#scan = scan
    this.#position = position
    this.#maxBytes = maxBytes
  }

  push(chunk: Buffer): Frame[] {
    const frames: Frame[] = []
    for (let from = 0; from < chunk.length;) {
      const last = this.#scan(chunk, from)
      const part = chunk.subarray(from, last < 0 ? chunk.length : last + 1)
      from += part.length
      this.#length += part.length
      if (this.#length <= this.#maxBytes) this.#parts.push(part)
      if (last >= 0) frames.push(...this.finish())
    }
    return frames
  }

  /** The last record, if it has no line break. */
  finish(): Frame[] {
    if (this.#length === 0) return []
    const parts = this.#parts.splice(0)
    const bytes = this.#length > this.#maxBytes ? undefined : Buffer.concat(parts)
    this.#position += this.#length
    this.#length = 0
    return [{ bytes, end: this.#position }]
  }
}
