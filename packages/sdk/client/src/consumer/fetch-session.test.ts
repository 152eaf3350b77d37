import { beforeEach, expect, it } from 'vitest'
import { FetchSession, type FetchTarget } from './fetch-session.ts'

const a = { topic: 't', topicId: 'id', partition: 0, offset: 0n, currentLeaderEpoch: 1 }
const b = { ...a, partition: 1 }
let session: FetchSession

beforeEach(() => {
  session = new FetchSession()
})

/** Returns `id/epoch +listed -forgotten`. */
function exchange(targets: readonly FetchTarget[], responseSessionId = 7): string {
  const { sessionId, sessionEpoch, topics, forgottenTopicsData } = session.request(targets, {})
  session.accept(responseSessionId)
  const listed = topics.flatMap(({ partitions }) => partitions.map(({ partition }) => partition))
  return `${sessionId}/${sessionEpoch} +${listed} -${forgottenTopicsData.flatMap(({ partitions }) => partitions)}`
}

it('lists only added, changed and removed partitions', () => {
  expect(exchange([a, b])).toBe('0/0 +0,1 -')
  expect(exchange([a, b])).toBe('7/1 + -')
  expect(exchange([a, { ...b, offset: 1n }])).toBe('7/2 +1 -')
  expect(exchange([a])).toBe('7/3 + -1')
  expect(exchange([{ ...a, currentLeaderEpoch: 2 }, b])).toBe('7/4 +0,1 -')
  expect(session.closeRequest()).toMatchObject({ sessionId: 7, sessionEpoch: -1, topics: [] })
})

it('replaces the session after a failure, and when a topic is recreated', () => {
  exchange([a, b])
  session.reset()
  expect(exchange([a, b], 8)).toBe('7/0 +0,1 -')
  expect(exchange([{ ...a, topicId: 'new' }])).toBe('8/0 +0 -')
})

it('sends full requests for one partition, and while the broker creates no session', () => {
  expect(exchange([a], 0)).toBe('0/-1 +0 -')
  exchange([a, b], 0)
  expect(exchange([a, b], 0)).toBe('0/0 +0,1 -')
  expect(session.closeRequest()).toBeUndefined()
})
