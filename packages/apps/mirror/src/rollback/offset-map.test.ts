import { expect, it } from 'vitest'
import { addRecord, maxRuns } from '../copy/offset-runs.ts'
import type { OffsetPage } from '../store.ts'
import { pagesBackTo, runsPerPage, translateExactly, writePages } from './offset-map.ts'

const fork = { source: 11, target: 10 }

/** Copies records with irregular gaps in both logs, and in the topic of the pages. */
async function copy(records: number) {
  const head: OffsetPage = { runs: [] }
  const pages = new Map<number, OffsetPage>()
  const copies = new Map<number, number>()
  let [source, target, address] = [fork.source, fork.target + 3, 0]
  const write = async (page: OffsetPage) => {
    address += 1 + (source % 50)
    pages.set(address, structuredClone(page))
    return address
  }
  for (let index = 0; index < records; index++) {
    source += index % 3 === 0 ? 2 + (index % 4) : 1
    target += index % 5 === 0 ? 2 : 1
    copies.set(source, target)
    addRecord(head.runs, source, target, Infinity)
    if (index % 300 === 0 || index === records - 1) await writePages(head, write)
  }
  return { head, copies, end: source + 3, read: async (at: number) => pages.get(at) as OffsetPage }
}

it.each([0, 10, 40_000])('translates every offset of %i records exactly', async (records) => {
  const { head, copies, end, read } = await copy(records)
  const wrong: number[] = []
  let maxReads = 0
  for (let offset = 0, expected = 0; offset < end; offset++) {
    let reads = 0
    const actual = await translateExactly(head, { fork, offset }, (address) => {
      maxReads = Math.max(maxReads, ++reads)
      return read(address)
    })
    if (actual !== expected) wrong.push(offset)
    const copied = offset < fork.target ? offset : copies.get(offset)
    if (copied !== undefined) expected = copied + 1
  }
  expect(wrong).toEqual([])
  expect(maxReads).toBeLessThanOrEqual(5)
  expect(head.runs.length + (head.pages?.length ?? 0)).toBeLessThanOrEqual(runsPerPage + maxRuns)
})

it('lists the run of every record once', async () => {
  const { head, read } = await copy(10_000)
  const runs = (await Array.fromAsync(pagesBackTo(head, 0, read))).flat()
  expect(runs.reduce((sum, [, , count]) => sum + count, 0)).toBe(10_000)
})
