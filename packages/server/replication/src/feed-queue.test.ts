import { expect, it } from 'vitest'
import { FeedQueue, maxUnacknowledgedBytes, type TrafficClass } from './feed-queue.ts'

const feedOf = (topicId: string, trafficClass: TrafficClass = 'live') => ({
  topicId,
  trafficClass,
  hasFragments: false,
  distance: 0,
})
type Feed = ReturnType<typeof feedOf>

function queueOf(feeds: readonly Feed[]) {
  const queue = new FeedQueue<Feed>()
  for (const feed of feeds) queue.add(feed)
  /** Runs turns of equal size, and returns their topics. */
  const run = (length: number) =>
    Array.from({ length }, () => {
      const feed = queue.next()
      if (feed !== undefined) queue.endTurn(feed, 1_000, true)
      return feed?.topicId
    })
  return { queue, run }
}

it('gives a catch-up a fifth of a busy link, and all of an idle one', () => {
  const live = feedOf('live')
  const { queue, run } = queueOf([feedOf('copy', 'catchUp'), live])
  expect(run(100).filter((topic) => topic === 'copy')).toHaveLength(20)
  queue.delete(live)
  expect(new Set(run(100))).toEqual(new Set(['copy']))
  queue.add(live)
  expect(run(1)).toEqual(['live'])
})

it('gives a catch-up half of a busy link while producers wait for it', () => {
  const { queue, run } = queueOf([feedOf('copy', 'catchUp'), feedOf('live')])
  queue.isCatchUpUrgent = true
  expect(run(100).filter((topic) => topic === 'copy')).toHaveLength(50)
})

it('copies the partition that is nearest to its end first', () => {
  const feeds = [300, 5, 40].map((distance) => ({ ...feedOf(`${distance}`, 'catchUp'), distance }))
  const { queue, run } = queueOf(feeds)
  expect(run(3)).toEqual(['5', '5', '5'])
  queue.delete(feeds[1]!)
  expect(run(2)).toEqual(['40', '40'])
})

it('divides a link among topics, not partitions', () => {
  const { run } = queueOf([...Array.from({ length: 48 }, () => feedOf('wide')), feedOf('narrow')])
  expect(run(100).filter((topic) => topic === 'narrow')).toHaveLength(50)
})

it('serves a quiet topic within two turns, beside hundreds of busy ones', () => {
  const { queue, run } = queueOf(Array.from({ length: 500 }, (_, index) => feedOf(`${index}`)))
  run(1)
  queue.add(feedOf('quiet'))
  expect(run(2)).toContain('quiet')
})

it('moves a feed to the live class when its follower is about to join the ISR', () => {
  const joining = feedOf('joining', 'catchUp')
  const { queue, run } = queueOf([joining, feedOf('copy', 'catchUp')])
  joining.trafficClass = 'live'
  queue.add(joining)
  expect(run(100).filter((topic) => topic === 'joining')).toHaveLength(80)
})

it('completes the fragments of a full class, and starts nothing else in it', () => {
  const large = { ...feedOf('large'), hasFragments: true }
  const { queue, run } = queueOf([large])
  run(1)
  queue.add(feedOf('other'))
  queue.unacknowledgedBytes.live = maxUnacknowledgedBytes
  expect(run(2)).toEqual(['large', 'large'])
  large.hasFragments = false
  expect(run(2)).toEqual(['large', undefined])
})

it('lets the other partitions of a topic pass after 1 MiB of a large batch', () => {
  const [large, other] = [{ ...feedOf('topic'), hasFragments: true }, feedOf('topic')]
  const { queue } = queueOf([large, other])
  for (const expected of [large, large, other]) {
    expect(queue.next()).toBe(expected)
    queue.endTurn(expected, 512 << 10, true)
  }
})
