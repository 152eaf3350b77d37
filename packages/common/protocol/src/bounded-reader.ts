import { ByteReader, DecodeError } from '@naru/base'

/** Keeps the slowest request far below the broker session timeout. */
const maxElements = 100_000
const stringBytesPerElement = 128
/** Allows the longest valid topic name with `maxElements` partitions. */
const maxExpandedBytes = 32 << 20

/**
 * A reader for client input that limits what is decoded. The frame size does not: one byte can be
 * an array element, which takes a hundred bytes of heap and microseconds to process.
 */
export class BoundedReader extends ByteReader {
  #elements = 0
  #stringBytes = 0
  #longestString = 0

  /** Array elements and tagged fields read so far. Strings count by their size. */
  get cost(): number {
    return this.#elements + Math.floor(this.#stringBytes / stringBytesPerElement)
  }

  /** To be called before `count` array elements or tagged fields are read from any reader. */
  static countElements(reader: ByteReader, count: number): void {
    if (count === 0 || !(reader instanceof BoundedReader)) return
    reader.#elements += count
    reader.#check()
  }

  override utf8(size: number): string {
    this.#stringBytes += size
    this.#longestString = Math.max(this.#longestString, size)
    this.#check()
    return super.utf8(size)
  }

  #check(): void {
    if (this.cost > maxElements) {
      throw new DecodeError(`Message must have at most ${maxElements} elements, got ${this.cost}`)
    }
    // A topic name or group id is repeated for each partition in keys, records and error messages.
    if (this.#elements * this.#longestString > maxExpandedBytes) {
      throw new DecodeError(
        `A string of ${this.#longestString} bytes is too long for a message of ${this.#elements} elements`,
      )
    }
  }
}
