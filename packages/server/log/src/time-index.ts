/**
 * The sparse time index of a segment, in Kafka's `.timeindex` format. Each 12-byte entry holds the
 * largest timestamp so far (int64) and the relative last offset of its batch (int32). Timestamps
 * are strictly increasing.
 */
import { readInt64BE, writeInt64BE } from '@naru/base'
import { IndexEntries } from './index-entries.ts'

export interface TimeIndexEntry {
  readonly timestamp: bigint
  readonly relativeOffset: number
}

export class TimeIndex {
  readonly #entries: IndexEntries

  constructor(bytes?: Buffer) {
    this.#entries = new IndexEntries(12, bytes)
  }

  get entries(): number {
    return this.#entries.count
  }

  get bytes(): Buffer {
    return this.#entries.bytes
  }

  get last(): TimeIndexEntry | undefined {
    return this.#entry(this.#entries.count - 1)
  }

  /** Appends an entry only if its timestamp exceeds the last one. */
  append(timestamp: bigint, relativeOffset: number): void {
    const { last } = this
    if (last !== undefined && timestamp <= last.timestamp) return
    const entry = this.#entries.add()
    writeInt64BE(entry, timestamp, 0)
    entry.writeInt32BE(relativeOffset, 8)
  }

  /**
   * The last entry below `timestamp`. All batches up to its offset are older, so a search begins
   * there.
   */
  lowerEntry(timestamp: bigint): TimeIndexEntry | undefined {
    return this.#entry(this.#entries.findLast((entry) => readInt64BE(entry, 0) < timestamp))
  }

  /** Drops the entries whose batch ends at or above `relativeOffset`. */
  truncate(relativeOffset: number): void {
    this.#entries.truncateTo(
      this.#entries.findLast((entry) => entry.readInt32BE(8) < relativeOffset) + 1,
    )
  }

  #entry(index: number): TimeIndexEntry | undefined {
    if (index < 0) return undefined
    const entry = this.#entries.at(index)
    return { timestamp: readInt64BE(entry, 0), relativeOffset: entry.readInt32BE(8) }
  }
}
