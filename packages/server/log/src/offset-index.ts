/**
 * The sparse offset index of a segment, in Kafka's `.index` format. Each 8-byte entry holds a
 * batch's relative last offset and its file position, both int32.
 */
import { IndexEntries } from './index-entries.ts'

export class OffsetIndex {
  readonly #entries: IndexEntries

  constructor(bytes?: Buffer) {
    this.#entries = new IndexEntries(8, bytes)
  }

  get entries(): number {
    return this.#entries.count
  }

  get bytes(): Buffer {
    return this.#entries.bytes
  }

  append(relativeOffset: number, position: number): void {
    const entry = this.#entries.add()
    entry.writeInt32BE(relativeOffset)
    entry.writeInt32BE(position, 4)
  }

  /** Returns the position of the last entry at or below `relativeOffset`, or 0 if there is none. */
  floorPosition(relativeOffset: number): number {
    const floor = this.#floor(relativeOffset)
    return floor < 0 ? 0 : this.#entries.at(floor).readUInt32BE(4)
  }

  /** Returns the relative offset of the last entry at or below `relativeOffset`, if any. */
  floorOffset(relativeOffset: number): number | undefined {
    const floor = this.#floor(relativeOffset)
    return floor < 0 ? undefined : this.#entries.at(floor).readInt32BE()
  }

  /** Drops the entries at or above `relativeOffset`. */
  truncate(relativeOffset: number): void {
    this.#entries.truncateTo(this.#floor(relativeOffset - 1) + 1)
  }

  #floor(relativeOffset: number): number {
    return this.#entries.findLast((entry) => entry.readInt32BE() <= relativeOffset)
  }
}
