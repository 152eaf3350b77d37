import { type FileSystem, FileSystemError } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import { withInlineReads } from './inline-reads.ts'

/** Lists `count` directories, and returns how many were listed on the event loop. */
async function countInline(count: number, { readMs = 0, isBusy = false, isFailing = false } = {}) {
  const clock = new SimulatedClock()
  let inlineCount = 0
  vi.spyOn(clock, 'monotonic').mockImplementation(() => inlineCount * readMs)
  const listSync = (path: string) => {
    inlineCount++
    if (isFailing) throw new FileSystemError('EMFILE', 'list', path)
    return [path]
  }
  const inner = { list: async (path: string) => [path], sync: { list: listSync } } as FileSystem
  const fileSystem = withInlineReads({ fileSystem: inner, clock, disk: { isBusy } })
  const paths = Array.from({ length: count }, (_, index) => `/data/a-${index}`)
  const listAll = async () => {
    const names: string[] = []
    for (const path of paths) names.push(...(await fileSystem.list(path)))
    return names
  }
  expect(await clock.drive(listAll())).toEqual(paths)
  return inlineCount
}

it('uses the thread pool for a fixed number of cached reads', async () => {
  expect([await countInline(1_000), await countInline(3_000)]).toEqual([0, 2_000])
})

it('leaves nearly all reads to the thread pool while they wait for the disk', async () => {
  expect(await countInline(3_000, { readMs: 1 })).toBeLessThan(100)
})

it('does not read on the event loop while the disk is slow to respond', async () => {
  expect(await countInline(3_000, { isBusy: true })).toBe(0)
})

it('repeats a failed read in the thread pool', async () => {
  expect(await countInline(1_010, { isFailing: true })).toBe(10)
})
