import { ByteReader, DecodeError } from '@naru/base'

const clientLimits = {
  /** Keeps the slowest request far below the broker session timeout. */
  maxElements: 100_000,
  /** Allows the longest valid topic name with `maxElements` partitions. */
  maxExpandedBytes: 32 << 20,
}
/** One message of a broker may cover all its partitions, or many client requests. */
const brokerLimits = { maxElements: 1_000_000, maxExpandedBytes: Number.POSITIVE_INFINITY }
const stringBytesPerElement = 128

/**
 * A reader for client input that limits what is decoded. The frame size does not: one byte can be
 * an array element, which takes a hundred bytes of heap and microseconds to process.
 */
export class BoundedReader extends ByteReader {
  #elements = 0
  #stringBytes = 0
  #longestString = 0
  #limits = clientLimits

  /** A reader with the higher limits of inter-broker messages. */
  static interBroker(bytes: Buffer): BoundedReader {
    const reader = new BoundedReader(bytes)
    reader.#limits = brokerLimits
    return reader
  }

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
    const { maxElements, maxExpandedBytes } = this.#limits
    if (this.cost > maxElements) {
      throw new DecodeError(`Message must have at most ${maxElements} elements, got ${this.cost}`)
    }
    // The broker repeats a topic name or group id for each partition in keys, records and error
    // messages, so a small request with one long string and many elements could fill its memory.
    if (this.#elements * this.#longestString > maxExpandedBytes) {
      throw new DecodeError(
        `A string of ${this.#longestString} bytes is too long for a message of ${this.#elements} elements`,
      )
    }
  }
}
