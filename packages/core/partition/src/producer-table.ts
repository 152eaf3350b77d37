/**
 * The producers of a partition, sorted by id in pages outside the JavaScript heap. A producer takes
 * 32 bytes, and 24 more for each retained batch. Most producers are idle, and as objects in a `Map`
 * they would take six times as much, and stall the broker whenever the `Map` grows.
 *
 * Pages are copied on write, so a snapshot of the table can be read while appends continue.
 */
import { firstIndexWhere } from '@naru/base'
import { type PackedEntry, packedBytes } from './packed-entry.ts'
import type { ProducerEntry } from './producer-entry.ts'
import { maxPageBytes, ProducerPage } from './producer-page.ts'

export class ProducerTable {
  /** In ascending order of ids. None is empty. */
  #pages: ProducerPage[] = []
  /** A page of an earlier version belongs to a snapshot, and must not change. */
  #version = 0
  #size = 0

  get size(): number {
    return this.#size
  }

  /** The memory that the pages take outside the heap. */
  get allocatedBytes(): number {
    return this.#pages.reduce((sum, { capacity }) => sum + capacity, 0)
  }

  /** The entry is only for reading, and valid until the table changes. */
  get(producerId: bigint): Readonly<PackedEntry> | undefined {
    return this.#pages[this.#indexOf(producerId)]?.get(producerId)
  }

  /**
   * Adds or resizes a producer's entry, and returns it for writing until the table next changes.
   * The caller must set the fields of a new entry, and the batches beyond the previous count.
   */
  put(producerId: bigint, batchCount: number): PackedEntry {
    const index = this.#indexOf(producerId)
    const page = this.#writablePage(index, packedBytes(batchCount))
    const existing = page.get(producerId)
    if (existing?.batchCount === batchCount) return existing
    if (existing === undefined) this.#size++
    return (
      page.put(producerId, batchCount) ??
      // Producer ids mostly ascend, and splitting the last page would leave all pages half empty.
      (page === this.#pages.at(-1) && page.seek(producerId) === page.usedBytes
        ? this.#putInNewPage(producerId, batchCount)
        : this.#putInHalf(index, producerId, batchCount))
    )
  }

  set(source: ProducerEntry): void {
    const { batches } = source
    const entry = this.put(source.producerId, batches.length)
    entry.epoch = source.epoch
    entry.lastTimestamp = source.lastTimestamp
    entry.coordinatorEpoch = source.coordinatorEpoch
    entry.transactionFirstOffset = source.transactionFirstOffset
    for (const [index, batch] of batches.entries()) entry.setBatch(index, batch)
  }

  /** The current entries in ascending order of id. Later changes do not affect them. */
  snapshot(): IteratorObject<ProducerEntry> {
    this.#version++
    return [...this.#pages].values().flatMap((page) => page.entries())
  }

  /** Deletes entries, and merges sparse pages. Yields between pages, when the table may change. */
  *deleteWhere(shouldDelete: (entry: ProducerEntry) => boolean): Generator<void, void> {
    for (let index = 0; index < this.#pages.length;) {
      index = this.#deleteInPage(index, shouldDelete)
      if (index < this.#pages.length) yield
    }
  }

  /** The last page that starts at or below the id, or else the first. */
  #indexOf(producerId: bigint): number {
    const pages = this.#pages
    if (pages.length <= 1) return 0
    const startsAbove = (index: number) => (pages[index + 1] as ProducerPage).firstId > producerId
    return firstIndexWhere(pages.length - 1, startsAbove)
  }

  #writablePage(index: number, initialBytes: number): ProducerPage {
    const page = this.#pages[index]
    if (page?.version === this.#version) return page
    const writable = page?.copy(this.#version) ?? new ProducerPage(this.#version, initialBytes)
    // An array literal has no spare capacity, and most tables never get a second page.
    if (page === undefined) this.#pages = [writable]
    else this.#pages[index] = writable
    return writable
  }

  #putInNewPage(producerId: bigint, batchCount: number): PackedEntry {
    const page = new ProducerPage(this.#version, maxPageBytes)
    this.#pages.push(page)
    return page.put(producerId, batchCount) as PackedEntry
  }

  #putInHalf(index: number, producerId: bigint, batchCount: number): PackedEntry {
    const [lower, upper] = (this.#pages[index] as ProducerPage).split(this.#version)
    this.#pages.splice(index, 1, lower, upper)
    return (producerId < upper.firstId ? lower : upper).put(producerId, batchCount) as PackedEntry
  }

  /** Returns the index of the next page. */
  #deleteInPage(index: number, shouldDelete: (entry: ProducerEntry) => boolean): number {
    const pages = this.#pages
    const original = pages[index] as ProducerPage
    const entries = original.entries()
    const retained = entries.filter((entry) => !shouldDelete(entry))
    this.#size -= entries.length - retained.length
    if (retained.length === 0) {
      pages.splice(index, 1)
      return index
    }
    const page =
      retained.length < entries.length ? original.select(this.#version, retained) : original
    const previous = pages[index - 1]
    if (previous === undefined || previous.usedBytes + page.usedBytes > maxPageBytes) {
      pages[index] = page
      return index + 1
    }
    pages.splice(index - 1, 2, previous.concat(this.#version, page))
    return index
  }
}
