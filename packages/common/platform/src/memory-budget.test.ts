import { expect, test } from 'vitest'
import { MemoryBudget } from './memory-budget.ts'

const mb = 1 << 20

/** Memory in use after a GC, in megabytes. */
interface GcResult {
  readonly heap?: number
  readonly buffers?: number
  readonly isFull?: boolean
}

const useOf = ({ heap = 40, buffers = 10 }: GcResult) => ({
  heap: heap * mb,
  buffers: buffers * mb,
})

function after(collections: readonly GcResult[], intervalMs = 1_000): MemoryBudget {
  const budget = new MemoryBudget(useOf({}))
  for (const [index, result] of collections.entries()) {
    budget.onCollection({
      used: useOf(result),
      isFull: result.isFull ?? false,
      atMs: index * intervalMs,
    })
  }
  return budget
}

/** Indexes of the collections after which a full GC is due. */
function due(collections: readonly GcResult[], intervalMs?: number): number[] {
  return [...collections.keys()].filter(
    (index) => after(collections.slice(0, index + 1), intervalMs).isFullCollectionDue,
  )
}

const young = (...sizes: number[]) => sizes.map((buffers) => ({ buffers }))

test('heap growth triggers a full GC, which resets the baseline', () => {
  expect(due([{ heap: 50 }, { heap: 51 }, { heap: 51, isFull: true }, { heap: 51 }])).toEqual([1])
})

test('a large heap may grow by a quarter', () => {
  expect(due([{ heap: 200, isFull: true }, { heap: 250 }, { heap: 251 }])).toEqual([2])
})

test('a full GC is due when promoted buffers use half of the headroom', () => {
  expect(due(young(21, 21, 22, 22))).toEqual([3])
})

test('buffers freed between collections do not count as promoted', () => {
  expect(due(young(140, 12, 140, 12))).toEqual([])
})

test('the limit leaves headroom above the live buffers', () => {
  expect(due([{ buffers: 100, isFull: true }, ...young(108, 108, 109, 109)])).toEqual([4])
})

test('buffers in flight during a full GC do not mask later growth', () => {
  expect(due([{ buffers: 60, isFull: true }, ...young(10, 50, 50)])).toEqual([3])
})

test('buffer-triggered full GCs are rate-limited', () => {
  expect(due([{ isFull: true }, ...young(90, 90, 90, 90)], 100)).toEqual([4])
})

test.each([
  ['no buffers are promoted', [], 32],
  ['some buffers are promoted', young(20), 32],
  ['promoted buffers alone exceed it', young(50), 56],
  ['the live set is large', [{ buffers: 100, isFull: true }], 116],
])('young buffers get the remaining budget when %s', (_, collections, limit) => {
  const budget = after(collections)
  expect(budget.isYoungCollectionDue(useOf({ buffers: limit }), 100)).toBe(false)
  expect(budget.isYoungCollectionDue(useOf({ buffers: limit + 1 }), 100)).toBe(true)
})

test('young buffers may exceed the budget by a bounded amount right after a GC', () => {
  const budget = after(young(20))
  expect(budget.isYoungCollectionDue(useOf({ buffers: 52 }), 99)).toBe(false)
  expect(budget.isYoungCollectionDue(useOf({ buffers: 53 }), 99)).toBe(true)
})
