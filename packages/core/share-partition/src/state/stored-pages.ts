import { firstIndexWhere } from '@naru/base'
import type { EncodedPage, StoredPage } from '../snapshot.ts'
import { countDelayed, type DelayedCount } from './delayed-count.ts'
import { decodePage } from './snapshot-codec.ts'

/** The estimated memory of a page besides its content: map entries, string header and count. */
const overheadBytes = 192

/**
 * The share coordinator's copy of the pages of one share-partition. A page is an encoded list of
 * unfinished records, keyed by an offset. The coordinator hands the pages to a leader that loads
 * them, and decodes them only to report how many records are delayed.
 */
export class StoredPages {
  /** Estimated memory. */
  sizeBytes = 0
  readonly #pages = new Map<bigint, EncodedPage>()
  readonly #delayed = new Map<bigint, DelayedCount>()
  /** The pages whose entry in `#delayed` is missing or outdated. */
  readonly #uncounted = new Set<bigint>()
  /** The offsets of the pages in order, cached because a load reads them in several requests. */
  #sorted: BigInt64Array | undefined

  has(offset: bigint): boolean {
    return this.#pages.has(offset)
  }

  offsets(): bigint[] {
    return [...this.#pages.keys()]
  }

  /** Null deletes the page. */
  set(offset: bigint, page: EncodedPage | null): void {
    this.#sorted = undefined
    this.sizeBytes += sizeOf(page) - sizeOf(this.#pages.get(offset) ?? null)
    if (page === null) this.#pages.delete(offset)
    else this.#pages.set(offset, page)
    this.#delayed.delete(offset)
    if (page === null) this.#uncounted.delete(offset)
    else this.#uncounted.add(offset)
  }

  /**
   * The records that wait for a time after `timestampMs`. Decodes only the pages that have changed
   * or have had a record come due, and deducts them from `budget`. Returns undefined if that runs
   * out, in which case the next call continues.
   */
  countDelayed(timestampMs: number, budget: { pages: number }): number | undefined {
    const countPages = () => {
      let sum = 0
      for (const offset of this.#uncounted) {
        if (budget.pages-- <= 0) return undefined
        const ranges = decodePage(this.#pages.get(offset) as EncodedPage, offset)
        const delayed = countDelayed(ranges, timestampMs)
        this.#delayed.set(offset, delayed)
        this.#uncounted.delete(offset)
        sum += delayed.count
      }
      return sum
    }
    if (countPages() === undefined) return undefined
    let unchanged = 0
    this.#delayed.forEach(({ count, fromMs, untilMs }, offset) => {
      if (timestampMs >= fromMs && timestampMs < untilMs) unchanged += count
      else this.#uncounted.add(offset)
    })
    const recounted = countPages()
    return recounted === undefined ? undefined : unchanged + recounted
  }

  /** The pages from `fromOffset` on, in order, until they have `maxBytes`. */
  read(fromOffset: bigint, maxBytes: number): StoredPage[] {
    this.#sorted ??= BigInt64Array.from(this.#pages.keys()).sort()
    const sorted = this.#sorted
    const pages: StoredPage[] = []
    let bytes = 0
    const first = firstIndexWhere(sorted.length, (at) => (sorted[at] as bigint) >= fromOffset)
    for (const offset of sorted.subarray(first)) {
      if (bytes >= maxBytes) break
      const encoded = this.#pages.get(offset) as EncodedPage
      pages.push({ offset, encoded })
      bytes += sizeOf(encoded)
    }
    return pages
  }
}

function sizeOf(page: EncodedPage | null): number {
  return page === null ? 0 : overheadBytes + page.length
}
