import { zeroTopicId } from '@naru/model'
import { expect, it } from 'vitest'
import { mergeMetadata, type TopicView } from './topic-view.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAEA'

function view(...leaders: readonly [leader: number, leaderEpoch: number][]): TopicView {
  const partitions = leaders.map(([leader, leaderEpoch], partition) => {
    return { partition, leader, leaderEpoch, replicas: [1, 2, 3], isr: [leader] }
  })
  return { name: 't', topicId, partitions }
}

it('keeps the state with the higher leader epoch for each partition', () => {
  const cached = view([1, 5], [2, 5], [3, 5])
  const fetched = view([2, 4], [3, 6], [1, 5], [1, 0])
  expect(mergeMetadata(cached, fetched)).toEqual(view([1, 5], [3, 6], [1, 5], [1, 0]))
})

it.each([
  ['nothing is cached', undefined],
  ['the topic was recreated', { ...view([1, 5]), topicId: 'AAAAAAAAAAAAAAAAAAAAEQ' }],
])('uses the fetched metadata when %s', (_, cached) => {
  expect(mergeMetadata(cached, view([2, 1]))).toEqual(view([2, 1]))
})

it('uses the fetched metadata when the broker reports no topic ids', () => {
  const withoutId = (fetched: TopicView) => ({ ...fetched, topicId: zeroTopicId })
  expect(mergeMetadata(withoutId(view([1, 5])), withoutId(view([2, 1])))).toEqual(
    withoutId(view([2, 1])),
  )
})
