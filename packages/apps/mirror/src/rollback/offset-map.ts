/**
 * Translates Naru's offsets to Kafka's, so that consumer groups keep their place in a rollback.
 *
 * A rollback copies records from Naru (the source) back to Apache Kafka (the target), where they
 * get other offsets, because transaction markers take up offsets on both sides. The map consists of
 * runs, `[source, target, count]`. Every transaction starts a new run, so the partition's
 * checkpoint, the *head*, keeps only the latest runs. Earlier runs move to pages in
 * {@link offsetMapTopic}, which commit with the checkpoint. The head and each page have a bounded
 * list of pointers, `[first source offset, address]`, to earlier pages. As in a skip list, the
 * pointers are sparser the further back they lead.
 *
 * Invariant: the last pointer always leads to the directly preceding page, so every run stays
 * reachable when other pointers are dropped.
 *
 * For example, with the runs `[11, 10, 3]` and `[14, 14, 2]`, offsets 11 to 13 were copied to 10 to
 * 12, and offsets 14 and 15 kept their numbers. A group at offset 13 continues at 12 on Kafka. A
 * group at 14 continues at 13, directly after the last record that it has read.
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
    const address = await write({ runs, pages: head.pages })
    addRecord(head.pages, (runs[0] as Run)[0], address)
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
  for (let page = head; ;) {
    const { runs, pages = [] } = page
    const run = runs.findLast(([first]) => first < offset)
    if (run !== undefined) return run[1] + Math.min(offset - run[0], run[2])
    const index = pages.findLastIndex(([first]) => first < offset)
    // No copied record precedes the offset. Up to the fork, both logs have the same offsets.
    if (index < 0) return Math.min(offset, fork.target)
    // The run may be in a page whose pointer was dropped. The search therefore continues at the
    // next later page, which has denser pointers to the pages just before it.
    page = await read(((pages[index + 1] ?? pages[index]) as Run)[1])
  }
}

/** The runs of each page, from the latest page back to the one that holds source offset `from`. */
export async function* pagesBackTo(head: OffsetPage, from: number, read: ReadPage) {
  for (let page = head; page.runs[0] !== undefined;) {
    yield page.runs
    const previous = page.pages?.at(-1)
    if (previous === undefined || page.runs[0][0] <= from) return
    page = await read(previous[1])
  }
}
