import { expect, test } from 'vitest'
import { firstLeaderEpochOf, historyOf } from './history.ts'

test.each([1, 2, 2147])('history %i begins at its first leader epoch', (history) => {
  expect(historyOf(firstLeaderEpochOf(history))).toBe(history)
  expect(historyOf(firstLeaderEpochOf(history) - 1)).toBe(history - 1)
})

test('an unknown leader epoch belongs to history 0', () => {
  expect(historyOf(-1)).toBe(0)
})
