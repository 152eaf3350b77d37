import { entryBytesAt, PackedEntry, packedBytes, producerIdAt } from './packed-entry.ts'

/** Bounds what one operation scans or copies: 73 producers with one batch, or 26 with five. */
export const maxPageBytes = 4096
const growthFactor = 1.5

/**
 * One page of a `ProducerTable`: a buffer with the state of idempotent producers
 * (`packed-entry.ts`), in ascending order of producer id and without gaps.
 */
export class ProducerPage {
  /** The table's version at creation. A page of an older version is copied before any change. */
  readonly version: number
  #view: DataView
  #usedBytes = 0
  /** Where the last search ended. An append seeks its producer several times. */
  #cursor = 0

  constructor(version: number, capacity: number) {
    this.version = version
    this.#view = new DataView(new ArrayBuffer(capacity))
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  get capacity(): number {
    return this.#view.byteLength
  }

  get firstId(): bigint {
    return producerIdAt(this.#view, 0)
  }

  /** The position of the first entry whose id is at least `producerId`, or else `usedBytes`. */
  seek(producerId: bigint): number {
    const view = this.#view
    const end = this.#usedBytes
    let position = this.#cursor
    if (position >= end || producerIdAt(view, position) > producerId) position = 0
    while (position < end && producerIdAt(view, position) < producerId) {
      this.#cursor = position
      position += entryBytesAt(view, position)
    }
    if (position < end) this.#cursor = position
    return position
  }

  get(producerId: bigint): PackedEntry | undefined {
    const position = this.seek(producerId)
    return this.#holds(position, producerId) ? new PackedEntry(this.#view, position) : undefined
  }

  /** See `ProducerTable.put`. Undefined if the page is too full. */
  put(producerId: bigint, batchCount: number): PackedEntry | undefined {
    const position = this.seek(producerId)
    const oldBytes = this.#holds(position, producerId) ? entryBytesAt(this.#view, position) : 0
    const newBytes = packedBytes(batchCount)
    const usedBytes = this.#usedBytes + newBytes - oldBytes
    if (usedBytes > maxPageBytes) return undefined
    if (usedBytes > this.capacity) this.#grow(usedBytes)
    if (position + oldBytes < this.#usedBytes)
      this.#bytes.copyWithin(position + newBytes, position + oldBytes, this.#usedBytes)
    this.#usedBytes = usedBytes
    const entry = new PackedEntry(this.#view, position)
    entry.place(producerId, batchCount)
    return entry
  }

  entries(): PackedEntry[] {
    const view = this.#view
    const entries: PackedEntry[] = []
    for (let position = 0; position < this.#usedBytes; position += entryBytesAt(view, position))
      entries.push(new PackedEntry(view, position))
    return entries
  }

  copy(version: number): ProducerPage {
    return new ProducerPage(version, this.capacity).#append(this, 0, this.#usedBytes)
  }

  /** Copies of the two halves of a full page. */
  split(version: number): [ProducerPage, ProducerPage] {
    let middle = 0
    while (middle < this.#usedBytes / 2) middle += entryBytesAt(this.#view, middle)
    return [
      new ProducerPage(version, middle).#append(this, 0, middle),
      new ProducerPage(version, this.#usedBytes - middle).#append(this, middle, this.#usedBytes),
    ]
  }

  /** A copy of this page and of `next`, which must have higher ids. */
  concat(version: number, next: ProducerPage): ProducerPage {
    return new ProducerPage(version, this.#usedBytes + next.#usedBytes)
      .#append(this, 0, this.#usedBytes)
      .#append(next, 0, next.#usedBytes)
  }

  /** A copy with only the given entries of this page, in ascending order. */
  select(version: number, entries: readonly PackedEntry[]): ProducerPage {
    const bytes = entries.reduce((sum, { batchCount }) => sum + packedBytes(batchCount), 0)
    const page = new ProducerPage(version, bytes)
    for (const { producerId, batchCount } of entries) {
      const position = this.seek(producerId)
      page.#append(this, position, position + packedBytes(batchCount))
    }
    return page
  }

  /** Created for each use, because keeping the view would take as much memory as two entries. */
  get #bytes(): Uint8Array {
    return new Uint8Array(this.#view.buffer)
  }

  #holds(position: number, producerId: bigint): boolean {
    return position < this.#usedBytes && producerIdAt(this.#view, position) === producerId
  }

  #grow(minBytes: number): void {
    const grown = Math.min(Math.ceil(this.capacity * growthFactor), maxPageBytes)
    const bytes = new Uint8Array(new ArrayBuffer(Math.max(minBytes, grown)))
    bytes.set(this.#bytes)
    this.#view = new DataView(bytes.buffer)
  }

  #append(source: ProducerPage, from: number, to: number): this {
    this.#bytes.set(source.#bytes.subarray(from, to), this.#usedBytes)
    this.#usedBytes += to - from
    return this
  }
}
