import { expect, test } from 'vitest'
import { MemoryBudget } from './memory-budget.ts'

const mb = 1 << 20

/** What a collection leaves, in megabytes. */
interface Left {
  readonly heap?: number
  readonly buffers?: number
  readonly isFull?: boolean
}

const useOf = ({ heap = 40, buffers = 10 }: Left) => ({ heap: heap * mb, buffers: buffers * mb })

function after(collections: readonly Left[], apartMs = 1_000): MemoryBudget {
  const budget = new MemoryBudget(useOf({}))
  for (const [index, left] of collections.entries()) {
    budget.collected({ used: useOf(left), isFull: left.isFull ?? false, atMs: index * apartMs })
  }
  return budget
}

/** Which of these collections call for a full one. */
function due(collections: readonly Left[], apartMs?: number): number[] {
  return [...collections.keys()].filter(
    (index) => after(collections.slice(0, index + 1), apartMs).isFullCollectionDue,
  )
}

const young = (...sizes: number[]) => sizes.map((buffers) => ({ buffers }))

test('a grown heap is due at once, until a full collection has found it alive', () => {
  expect(due([{ heap: 50 }, { heap: 51 }, { heap: 51, isFull: true }, { heap: 51 }])).toEqual([1])
})

test('a large heap may grow by a quarter', () => {
  expect(due([{ heap: 200, isFull: true }, { heap: 250 }, { heap: 251 }])).toEqual([2])
})

test('buffers are due when old ones take half of the room', () => {
  expect(due(young(21, 21, 22, 22))).toEqual([3])
})

test('buffers that are freed in between are not old', () => {
  expect(due(young(140, 12, 140, 12))).toEqual([])
})

test('buffers that are alive have room beside them', () => {
  expect(due([{ buffers: 100, isFull: true }, ...young(108, 108, 109, 109)])).toEqual([4])
})

test('what was in flight at a full collection does not hide later growth', () => {
  expect(due([{ buffers: 60, isFull: true }, ...young(10, 50, 50)])).toEqual([3])
})

test('full collections for buffers rest in between', () => {
  expect(due([{ isFull: true }, ...young(90, 90, 90, 90)], 100)).toEqual([4])
})

test.each([
  ['none are old', [], 32],
  ['some are old', young(20), 32],
  ['the old ones alone are too many', young(50), 56],
  ['many are alive', [{ buffers: 100, isFull: true }], 116],
])('young buffers have what is left of the budget when %s', (_, collections, limit) => {
  const budget = after(collections)
  expect(budget.isYoungCollectionDue(useOf({ buffers: limit }), 100)).toBe(false)
  expect(budget.isYoungCollectionDue(useOf({ buffers: limit + 1 }), 100)).toBe(true)
})

test('young buffers may exceed the budget right after a collection, but not without a limit', () => {
  const budget = after(young(20))
  expect(budget.isYoungCollectionDue(useOf({ buffers: 52 }), 99)).toBe(false)
  expect(budget.isYoungCollectionDue(useOf({ buffers: 53 }), 99)).toBe(true)
})
