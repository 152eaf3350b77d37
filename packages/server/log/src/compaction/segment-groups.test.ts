import { expect, it } from 'vitest'
import { groupSegmentsBySize } from './segment-groups.ts'

const groupsOf = (sizes: readonly number[], span = 10n) => {
  const segments = sizes.map((sizeBytes, index) => {
    const baseOffset = BigInt(index) * span
    return { baseOffset, endOffset: baseOffset + span, sizeBytes }
  })
  return groupSegmentsBySize(segments, 100).map((group) => group.map(({ sizeBytes }) => sizeBytes))
}

it('groups adjacent segments up to segment.bytes', () => {
  expect(groupsOf([50, 50, 1, 99, 100, 3, 4])).toEqual([[50, 50], [1, 99], [100], [3, 4]])
})

it('puts an oversized segment in its own group', () => {
  expect(groupsOf([300, 10, 300])).toEqual([[300], [10], [300]])
})

it('limits a group to the relative offset range of an index', () => {
  expect(groupsOf([1, 1, 1], 2n ** 30n)).toEqual([[1], [1], [1]])
  expect(groupsOf([1, 1, 1], 2n ** 30n - 1n)).toEqual([[1, 1], [1]])
})
