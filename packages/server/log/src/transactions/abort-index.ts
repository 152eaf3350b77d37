/**
 * The aborted transactions of a log, in marker order. The latest are in memory, and the rest in
 * immutable pages on disk. A snapshot holds the former and two offsets per page, so restoring it
 * also rewinds the index. See docs/internals/TRANSACTIONAL-LOG.md.
 */
import { assert, ByteReader, ByteWriter, copyBytes, min } from '@naru/base'
import type { TransactionRange } from '@naru/records'
import { entriesFrom, entryBytes, readEntries, writeEntry } from './abort-entries.ts'

/** Stores pages under their last marker offset. Changes take effect in call order. */
export interface PageStore {
  readonly entriesPerPage: number
  write(lastOffset: bigint, entries: Buffer): void
  /** The markers of `page` are those after `previousOffset`, where the page before it ends. */
  read(page: Page, previousOffset: bigint): Promise<Buffer>
  remove(lastOffset: bigint): void
}

/** The offsets that the transactions of a page span, inclusive. */
export type Page = Omit<TransactionRange, 'producerId'>

const empty: Buffer = Buffer.alloc(0)

export class AbortIndex {
  #store: PageStore | undefined
  /** Replaced rather than modified, so that a lookup sees one version. */
  #pages: readonly Page[] = []
  /** Append-only up to `#tailBytes`, for the same reason. */
  #buffer = empty
  #tailBytes = 0

  get isEmpty(): boolean {
    return this.#pages.length + this.#tailBytes === 0
  }

  /** The keys of the pages in the store. */
  get pageOffsets(): bigint[] {
    return this.#pages.map(({ lastOffset }) => lastOffset)
  }

  attach(store: PageStore): void {
    this.#store = store
  }

  append(range: TransactionRange): void {
    if (this.#tailBytes === this.#buffer.length) {
      const larger = Buffer.alloc(2 * this.#tailBytes + entryBytes)
      larger.set(this.#buffer)
      this.#buffer = larger
    }
    writeEntry(this.#buffer, this.#tailBytes, range)
    this.#tailBytes += entryBytes
    if (this.#tailBytes >= this.#attached.entriesPerPage * entryBytes) this.#seal(range)
  }

  /**
   * Returns the transactions that overlap `[from, to)`, where `to` is `maxOffset`, or lower if that
   * keeps their number near `maxCount`.
   */
  async overlapping(
    from: bigint,
    maxOffset: bigint,
    maxCount = Number.POSITIVE_INFINITY,
  ): Promise<{ aborted: TransactionRange[]; to: bigint }> {
    const aborted: TransactionRange[] = []
    let to = maxOffset
    const collect = (entries: Buffer) => {
      for (const range of readEntries(entriesFrom(entries, from))) {
        if (range.firstOffset >= to) continue
        if (aborted.push(range) === maxCount) to = min(to, range.lastOffset + 1n)
      }
    }
    const tail = this.#tail
    let previousOffset = -1n
    for (const page of this.#pages) {
      const { firstOffset, lastOffset } = page
      if (lastOffset >= from && firstOffset < to)
        collect(await this.#attached.read(page, previousOffset))
      previousOffset = lastOffset
    }
    collect(tail)
    return { aborted, to }
  }

  /** Discards transactions that end below `offset`. Their records must be durably removed. */
  truncateStart(offset: bigint): void {
    for (const page of this.pageOffsets) if (page < offset) this.#attached.remove(page)
    this.#pages = this.#pages.filter(({ lastOffset }) => lastOffset >= offset)
    this.#setTail(entriesFrom(this.#tail, offset))
  }

  capture(): Buffer {
    if (this.isEmpty) return empty
    const writer = new ByteWriter(64)
    writer.int32(this.#pages.length)
    for (const { firstOffset, lastOffset } of this.#pages) {
      writer.int64(firstOffset)
      writer.int64(lastOffset)
    }
    writer.bytes(this.#tail)
    return writer.finish()
  }

  /** Replaces the state with a result of `capture`. */
  restore(captured = empty): void {
    const reader = new ByteReader(captured)
    this.#pages = Array.from({ length: captured.length === 0 ? 0 : reader.int32() }, () => ({
      firstOffset: reader.int64(),
      lastOffset: reader.int64(),
    }))
    this.#setTail(reader.bytes(reader.remaining))
  }

  #seal({ lastOffset }: TransactionRange): void {
    const entries = this.#tail
    const firstOffset = readEntries(entries).reduce((a, b) => min(a, b.firstOffset), lastOffset)
    this.#attached.write(lastOffset, entries)
    this.#pages = [...this.#pages, { firstOffset, lastOffset }]
    this.#setTail(empty)
  }

  #setTail(entries: Buffer): void {
    this.#buffer = entries.length === 0 ? empty : copyBytes(entries)
    this.#tailBytes = entries.length
  }

  get #tail(): Buffer {
    return this.#buffer.subarray(0, this.#tailBytes)
  }

  get #attached(): PageStore {
    assert(this.#store !== undefined, 'The abort index is not attached to a log')
    return this.#store
  }
}
