import { SeededRandom } from '@naru/fakes'
import { zeroTopicId as topicId } from '@naru/model'
import { expect, it } from 'vitest'
import { EvictedGroups } from './evicted-groups.ts'

const partitions = (count: number) =>
  new Map(Array.from({ length: count }, (_, index) => [index, { offset: 1n, topicId }]))

function groupOf(groupId: string, lastActiveMs: number, counts = [2]) {
  const offsets = new Map(counts.map((count, index) => [`t${index}`, partitions(count)]))
  return { groupId, memberCount: 0, lastActiveMs, offsets, assignments: [] }
}

const groupsOf = (evicted: EvictedGroups) =>
  [...evicted.byPartition().values()].flat().map(({ progress }) => progress)

it.each([200, 2_000])('keeps the most recently active of %i groups, within its bound', (count) => {
  const evicted = new EvictedGroups(20)
  const random = new SeededRandom(count)
  const times = Array.from({ length: count }, () => random.below(1e9))
  for (const [index, timeMs] of times.entries()) {
    evicted.add(index % 3, groupOf(`g${index}`, timeMs))
    expect(groupsOf(evicted).length).toBeLessThanOrEqual(20)
  }
  const latest = times.toSorted((a, b) => b - a).slice(0, 10)
  expect(groupsOf(evicted).map(({ lastActiveMs }) => lastActiveMs)).toEqual(
    expect.arrayContaining(latest),
  )
})

it('keeps the topics of a large group that fit', () => {
  const evicted = new EvictedGroups(20)
  evicted.add(0, groupOf('g', 0, [15, 1_000, 5, 1]))
  expect(groupsOf(evicted).flatMap(({ offsets }) => [...offsets.keys()])).toEqual(['t0', 't2'])
})
