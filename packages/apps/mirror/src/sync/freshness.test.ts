import { expect, it } from 'vitest'
import type { Comparison } from '../comparison/comparison.ts'
import { syncTimesOf } from '../comparison/group-comparison.ts'
import type { OffsetTimes } from '../store.ts'
import { Freshness } from './freshness.ts'

interface Pass {
  /** Undefined if the source's log is unreadable. */
  readonly end: bigint | undefined
  readonly copied: bigint
  readonly offsets: Record<string, bigint>
  readonly unfinished?: readonly string[] | 'all'
  readonly onTarget?: string
}

/** Runs a pass over one partition at each of the times 1, 2, and so on. */
function run(passes: readonly Pass[]) {
  const freshness = new Freshness()
  let times: OffsetTimes | undefined
  for (const [index, { end, copied, offsets, unfinished = [], onTarget }] of passes.entries()) {
    const partitions = [{ partition: 0, position: copied, sourceEnd: end }]
    const groups = Object.entries(offsets).map(([groupId, offset]) => ({
      groupId,
      source: { offsets: [{ topic: 'orders', partition: 0, offset }] },
      target: { members: groupId === onTarget ? [{}] : [] },
      untranslated: [],
    }))
    const topics = [{ topic: 'orders', phase: 'active', partitions }]
    const comparison = { readAtMs: index + 1, topics, groups } as unknown as Comparison
    times = freshness.next(times, comparison, unfinished === 'all' ? 'all' : new Set(unfinished))
  }
  return { ...times, timeOf: syncTimesOf(times) }
}

const idle = { end: 5n, copied: 5n, offsets: { a: 5n, b: 3n } }

it('stores one time for all groups that are up to date', () => {
  expect(run([idle, idle])).toMatchObject({ syncedAtMs: 2, copiedAtMs: 2, behind: [] })
})

it('keeps the age bounded while the copy always lags a little', () => {
  const passes = [10n, 20n, 30n, 40n].map((end) => ({ end, copied: end - 1n, offsets: { a: end } }))
  expect(run(passes)).toMatchObject({ copiedAtMs: 3, behind: [['a', 3]] })
})

it('lets only the groups beyond a stalled copy grow old', () => {
  const stalled = { end: 9n, copied: 5n, offsets: { a: 9n, b: 4n } }
  const { timeOf, copiedAtMs, oldestAtMs } = run([idle, stalled, stalled])
  expect([timeOf('a'), timeOf('b'), copiedAtMs, oldestAtMs]).toEqual([1, 3, 1, 1])
})

it('has no time for a group that was never up to date', () => {
  const denied = { ...idle, unfinished: ['a'] }
  expect(run([denied, denied]).timeOf('a')).toBeNull()
})

it('keeps the times of what a pass could not read', () => {
  expect(run([idle, { ...idle, unfinished: 'all' }])).toMatchObject({
    syncedAtMs: 1,
    copiedAtMs: 2,
  })
  expect(run([idle, { ...idle, end: undefined }])).toMatchObject({ syncedAtMs: 2, copiedAtMs: 1 })
})

it('does not wait for an offset beyond the end of the source', () => {
  expect(run([{ ...idle, offsets: { a: 100n } }]).timeOf('a')).toBe(1)
})

it('leaves a group that runs on the target out of the oldest time', () => {
  const { timeOf, oldestAtMs } = run([idle, { ...idle, unfinished: ['a'], onTarget: 'a' }])
  expect([timeOf('a'), oldestAtMs]).toEqual([1, 2])
})

it('bounds its record without making any group look younger', () => {
  const unfinished = Array.from({ length: 1500 }, (_, i) => `g${i}`)
  const offsets = Object.fromEntries(unfinished.map((groupId) => [groupId, 1n]))
  const { timeOf, behind } = run([idle, { ...idle, offsets, unfinished }])
  expect(behind).toHaveLength(1000)
  expect(new Set(unfinished.map(timeOf))).toEqual(new Set([1]))
})
