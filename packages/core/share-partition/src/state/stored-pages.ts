import { firstIndexWhere } from '@naru/base'
import type { EncodedPage, StoredPage } from '../snapshot.ts'
import { countDelayed, type DelayedCount } from './delayed-count.ts'
import { decodePage } from './snapshot-codec.ts'

/** The map entries, their key, the header of the string, and the count of delayed records. */
const overheadBytes = 192

/** The pages of one share-partition, which its coordinator decodes only to count them. */
export class StoredPages {
  /** Estimated memory. */
  sizeBytes = 0
  readonly #pages = new Map<bigint, EncodedPage>()
  readonly #delayed = new Map<bigint, DelayedCount>()
  /** The pages whose entry in `#delayed` is missing or outdated. */
  readonly #uncounted = new Set<bigint>()
  /** Kept between the reads of one load. */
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
