/**
 * The exact map from Naru's offsets to Kafka's. Every transaction on either side starts a new run,
 * so a checkpoint holds only the latest runs, and moves the earlier ones to *pages*: records of
 * {@link offsetMapTopic} that commit together with it.
 *
 * The pages form a skip list. The checkpoint and each page point to the previous page and to a
 * bounded number of earlier ones, which are sparser the older they are.
 */
import { addRecord, type Run } from '../copy/offset-runs.ts'
import type { Fork, OffsetPage } from '../store.ts'

export const offsetMapTopic = '_mirror-offsets'
export const runsPerPage = 64

/** Rejects if the page at that offset of {@link offsetMapTopic} has expired. */
export type ReadPage = (address: number) => Promise<OffsetPage>

/** Moves full pages out of `head`, in place. `write` resolves with the address of a page. */
export async function writePages(
  head: OffsetPage,
  write: (page: OffsetPage) => Promise<number>,
): Promise<void> {
  while (head.runs.length > runsPerPage) {
    head.pages ??= []
    const runs = head.runs.splice(0, runsPerPage)
    addRecord(head.pages, (runs[0] as Run)[0], await write({ runs, pages: head.pages }))
  }
}

/**
 * The target offset after the copy of the last record below `offset`. Of all positions that neither
 * skip nor repeat a copied record, that one skips the fewest records of other producers.
 */
export async function translateExactly(
  head: OffsetPage,
  { fork, offset }: { readonly fork: Fork; readonly offset: number },
  read: ReadPage,
): Promise<number> {
  for (let page = head; ; ) {
    const { runs, pages = [] } = page
    const run = runs.findLast(([first]) => first < offset)
    if (run !== undefined) return run[1] + Math.min(offset - run[0], run[2])
    const index = pages.findLastIndex(([first]) => first < offset)
    if (index < 0) return Math.min(offset, fork.target)
    // Pages may be missing between two pointers. The later page has denser pointers to them.
    page = await read(((pages[index + 1] ?? pages[index]) as Run)[1])
  }
}

/** The runs of each page, from the latest page back to the one that holds source offset `from`. */
export async function* pagesBackTo(head: OffsetPage, from: number, read: ReadPage) {
  for (let page = head; page.runs[0] !== undefined; ) {
    yield page.runs
    const previous = page.pages?.at(-1)
    if (previous === undefined || page.runs[0][0] <= from) return
    page = await read(previous[1])
  }
}
