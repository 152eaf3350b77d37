/** Shared, because even an empty buffer takes 200 bytes. */
const noBytes: Buffer = Buffer.alloc(0)

/** The fixed-size entries of an index file, in ascending order. */
export class IndexEntries {
  readonly #entryBytes: number
  #buffer: Buffer
  #count: number

  /** `bytes` is the file content. A partial last entry is ignored. */
  constructor(entryBytes: number, bytes = noBytes) {
    this.#entryBytes = entryBytes
    this.#buffer = bytes.length === 0 ? noBytes : bytes
    this.#count = Math.floor(bytes.length / entryBytes)
  }

  get count(): number {
    return this.#count
  }

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#count * this.#entryBytes)
  }

  at(index: number): Buffer {
    const start = index * this.#entryBytes
    return this.#buffer.subarray(start, start + this.#entryBytes)
  }

  /** Adds an entry, which the caller fills. */
  add(): Buffer {
    const { length } = this.bytes
    if (length + this.#entryBytes > this.#buffer.length) {
      const larger = Buffer.alloc(Math.max(8 * this.#entryBytes, this.#buffer.length * 2))
      this.#buffer.copy(larger, 0, 0, length)
      this.#buffer = larger
    }
    return this.at(this.#count++)
  }

  truncateTo(count: number): void {
    this.#count = count
  }

  /**
   * Binary search for the last entry that satisfies `isBelow`, or -1. The matching entries must
   * form a prefix.
   */
  findLast(isBelow: (entry: Buffer) => boolean): number {
    let low = 0
    let high = this.#count - 1
    while (low <= high) {
      const middle = (low + high) >>> 1
      if (isBelow(this.at(middle))) low = middle + 1
      else high = middle - 1
    }
    return high
  }
}
