/**
 * Narrows down which rows differ between a table and its copy, in fixed memory. Databases order
 * keys differently, and some not at all. A row's *range* is therefore a bucket chosen by the hash
 * of its key, and a range's checksum is the sum of its rows' digests, which is independent of
 * order. Later scans (*passes*) compare single rows, but only in the ranges whose checksums differ.
 */
import { hash } from 'node:crypto'
import type { SinkRow } from '@naru/connect-api'

/** A row, and its key as JSON. */
export interface Row {
  readonly id: string
  readonly values: SinkRow['values']
}

/** What a map takes for an id and a digest, besides the id's characters. */
const bytesPerEntry = 128

/** Returns 32 characters of one byte each. */
export function digestOf({ id, values }: Row): string {
  return hash('sha256', id + JSON.stringify(values), 'binary')
}

/** FNV-1a, with the finalizer of MurmurHash3. */
export function hashText(text: string): number {
  let state = 0x811c9dc5
  for (let at = 0; at < text.length; at++) state = Math.imul(state ^ text.charCodeAt(at), 0x1000193)
  state = Math.imul(state ^ (state >>> 16), 0x85ebca6b)
  state = Math.imul(state ^ (state >>> 13), 0xc2b2ae35)
  return (state ^ (state >>> 16)) >>> 0
}

/** For each range, the checksum of the source minus that of the copy, in 96 bits. */
export class RangeChecksums {
  readonly #count: number
  readonly #sums: Int32Array
  /** The memory that the ids and digests of each range would take. */
  readonly #bytes: Float32Array

  constructor(count: number) {
    this.#count = count
    this.#sums = new Int32Array(3 * count)
    this.#bytes = new Float32Array(count)
  }

  rangeOf(id: string): number {
    return hashText(id) % this.#count
  }

  /** `sign` is 1 for a row of the source, and -1 for one of the copy. */
  add(row: Row, sign: 1 | -1): void {
    const range = this.rangeOf(row.id)
    const digest = digestOf(row)
    for (let part = 0; part < 3; part++) {
      let word = 0
      for (let at = 4 * part; at < 4 * part + 4; at++) word = (word << 8) | digest.charCodeAt(at)
      this.#sums[3 * range + part] = (this.#sums[3 * range + part] as number) + sign * word
    }
    this.#bytes[range] = (this.#bytes[range] as number) + bytesPerEntry + 2 * row.id.length
  }

  /** Divides the differing ranges into passes of about `maxBytes`, and yields a test for each. */
  *passes(maxBytes: number): Generator<(id: string) => boolean> {
    for (let next = 0; next < this.#count;) {
      const start = next
      let bytes = 0
      for (; next < this.#count && bytes < maxBytes; next++) {
        if (this.#differs(next)) bytes += this.#bytes[next] as number
      }
      const end = next
      if (bytes === 0) return
      yield (id) => {
        const range = this.rangeOf(id)
        return range >= start && range < end && this.#differs(range)
      }
    }
  }

  #differs(range: number): boolean {
    const sums = this.#sums
    return sums[3 * range] !== 0 || sums[3 * range + 1] !== 0 || sums[3 * range + 2] !== 0
  }
}
