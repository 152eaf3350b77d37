import { expect, it, vi } from 'vitest'
import { memoryLimitBytes, parseUsage, statisticsPaths } from './container-memory.ts'

it.each([
  [0, Number.POSITIVE_INFINITY],
  [2 ** 64, Number.POSITIVE_INFINITY],
  [64 << 20, 64 << 20],
])('a constrained memory of %d is a limit of %d', (reported, limit) => {
  using _ = vi.spyOn(process, 'constrainedMemory').mockReturnValue(reported)
  expect(memoryLimitBytes()).toBe(limit)
})

it('finds the statistics of its group under both versions of cgroups', () => {
  expect(statisticsPaths('0::/pods/a\n')).toEqual([
    '/sys/fs/cgroup/pods/a/memory.stat',
    '/sys/fs/cgroup/memory.stat',
  ])
  expect(statisticsPaths('5:devices:/\n4:memory:/docker/a\n0::/\n')).toEqual([
    '/sys/fs/cgroup/memory/docker/a/memory.stat',
    '/sys/fs/cgroup/memory/memory.stat',
  ])
})

it('counts anonymous memory and socket buffers, but not the page cache', () => {
  const v2 = 'anon 100\nfile 900\nkernel 5\nsock 20\nanon_thp 64\ninactive_anon 70\n'
  expect(parseUsage(v2)).toEqual({ processBytes: 100, socketBytes: 20 })
  const v1 = 'cache 900\nrss 80\ntotal_rss 100\ntotal_rss_huge 64\n'
  expect(parseUsage(v1)).toEqual({ processBytes: 100, socketBytes: 0 })
})
