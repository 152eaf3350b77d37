import type { WatchEventsResponse } from '@naru/proto/admin'
import { expect, it } from 'vitest'
import { EventProgress } from './event-progress.ts'

/** Builds one topicCreated event per name, which has the form `<entry index>-<ordinal>`. */
function message(nextIndex: number, ...names: readonly string[]): WatchEventsResponse {
  const events = names.map((topic) => {
    const time = { seconds: '1700000000', nanos: 123_000_000 }
    const [index = ''] = topic.split('-')
    const topicCreated = { topic, topicId: 'id' }
    return { index, time, cause: 'createTopic', topicCreated }
  })
  return { events, nextIndex: String(nextIndex) }
}

function delivered(progress: EventProgress, response: WatchEventsResponse): string[] {
  return [...progress.deduplicate(response)].map((event) =>
    'topic' in event ? event.topic : event.type,
  )
}

it('resumes after the last entry', () => {
  const progress = new EventProgress()
  expect(progress.nextIndex).toBe(0n)
  expect(delivered(progress, message(6, '3-0', '5-0'))).toEqual(['3-0', '5-0'])
  expect(progress.nextIndex).toBe(6n)
  progress.startStream()
  expect(delivered(progress, message(8, '7-0'))).toEqual(['7-0'])
})

it('delivers the rest of a partially read entry after failover', () => {
  const progress = new EventProgress()
  expect(delivered(progress, message(5, '4-0', '5-0', '5-1'))).toEqual(['4-0', '5-0', '5-1'])
  expect(delivered(progress, message(5, '5-2'))).toEqual(['5-2'])
  progress.startStream()
  expect(progress.nextIndex).toBe(5n)
  // The next broker splits the entry differently, then fails too.
  expect(delivered(progress, message(5, '5-0'))).toEqual([])
  progress.startStream()
  expect(delivered(progress, message(5, '5-0', '5-1'))).toEqual([])
  expect(delivered(progress, message(7, '5-2', '5-3', '6-0'))).toEqual(['5-3', '6-0'])
})

it('skips unknown event types', () => {
  const progress = new EventProgress()
  const newer = { events: [{ index: '2', time: null, cause: '' }], nextIndex: '3' }
  expect(delivered(progress, newer)).toEqual([])
  expect(progress.nextIndex).toBe(3n)
})
