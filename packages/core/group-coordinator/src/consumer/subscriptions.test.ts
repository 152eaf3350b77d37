import * as fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import type { Holding } from '../limits/index.ts'
import { Consumer } from '../testing/consumer.ts'
import { CoordinatorHarness } from '../testing/coordinator-harness.ts'
import { type TopicList, TopicLists, toTopicList } from './topic-lists.ts'

const topicNames = Array.from({ length: 1_000 }, (_, index) => `topic-${index}`)

function stateBytes(harness: CoordinatorHarness): number {
  const { result } = harness.execute<Holding[]>((core, respond) => respond(core.measure()))
  return (result as Holding[]).reduce((total, { bytes }) => total + bytes, 0)
}

it('topic lists keep their names and their union, also if their checksums collide', async () => {
  // The lists ['a', 'b'] and ['a,b'] have the same checksum.
  const list = fc.subarray(['a', 'a,b', 'b', 'c'])
  await fc.assert(
    fc.property(fc.array(fc.oneof(list, fc.nat()), { size: 'medium' }), (steps) => {
      const onNamesChanged = vi.fn()
      const lists = new TopicLists(onNamesChanged)
      const held: TopicList[] = []
      for (const step of steps) {
        const before = new Set(held.flat())
        onNamesChanged.mockClear()
        if (typeof step === 'number') lists.release(held.splice(step % held.length, 1)[0] ?? [])
        else {
          held.push(lists.acquire(toTopicList([...step, ...step].reverse())))
          expect(held.at(-1)).toEqual(step)
        }
        const after = new Set(held.flat())
        expect(new Set(lists.names())).toEqual(after)
        expect(onNamesChanged).toHaveBeenCalledTimes(after.symmetricDifference(before).size)
        expect(lists.size.names).toBe([...new Set(held)].flat().length)
      }
    }),
  )
})

describe('a subscription that members share', () => {
  it('counts once, also after a failover, and until its last member leaves', () => {
    const harness = new CoordinatorHarness()
    const members = ['a', 'b', 'c'].map((id) => new Consumer(harness, id, { topicNames }))
    for (const member of members) member.heartbeat()
    const bytes = stateBytes(harness)
    expect(bytes).toBeGreaterThan(35_000)
    expect(bytes).toBeLessThan(50_000)
    harness.failOver()
    expect(stateBytes(harness)).toBe(bytes)
    for (const member of members.slice(1)) member.leave()
    expect(stateBytes(harness)).toBeGreaterThan(35_000)
    members[0]?.leave()
    expect(stateBytes(harness)).toBeLessThan(5_000)
  })

  it('can be repeated at the state limit, but not exchanged for a private one', () => {
    const harness = new CoordinatorHarness({ maxStateBytes: 90_000 })
    const [a, b, c] = ['a', 'b', 'c'].map((id) => new Consumer(harness, id, { topicNames }))
    for (const member of [a, b, c]) member?.heartbeat()
    expect(a?.heartbeat({ topicNames: topicNames.slice(1) })).toMatch(/^\d/)
    expect(b?.heartbeat({ topicNames: topicNames.slice(2) })).toBe('COORDINATOR_NOT_AVAILABLE')
    expect(b?.heartbeat({ topicNames })).toMatch(/^\d/)
    expect(a?.heartbeat({ topicNames: topicNames.slice(3) })).toMatch(/^\d/)
  })
})

it('authorizes the matches of a pattern again only after they or the permissions change', () => {
  const harness = new CoordinatorHarness({}, { assignmentIntervalMs: 0 })
  for (const name of ['eu.open', 'eu.hidden']) harness.setTopic(name, 1)
  const mayDescribe = vi.fn((name: string) => name !== 'eu.hidden')
  const access = { key: 'first', mayDescribe }
  const member = new Consumer(harness, 'a', { topicNames: [], topicPattern: 'eu.*' })
  expect(member.heartbeat({ access })).toBe('2 nothing')
  expect(member.heartbeat({ access })).toBe('3 eu.open:0')
  harness.setTopic('us.open', 1)
  expect(member.heartbeat({ access })).toBe('3')
  expect(mayDescribe).toHaveBeenCalledTimes(2)
  harness.setTopic('eu.new', 1)
  expect(member.heartbeat({ access })).toBe('3')
  expect(member.heartbeat({ access })).toBe('4 eu.new:0 eu.open:0')
  const granted = { key: 'second', mayDescribe: () => true }
  expect(member.heartbeat({ access: granted })).toBe('5 eu.hidden:0 eu.new:0 eu.open:0')
  const request = { access: granted, topicPattern: 'us.*', owned: new Map() }
  expect(member.heartbeat(request)).toBe('5')
  expect(member.heartbeat(request)).toBe('7 us.open:0')
})

it('follows the assignor that most of the current members prefer', () => {
  const harness = new CoordinatorHarness()
  const members = ['uniform', 'range', 'range'].map(
    (assignor, index) => new Consumer(harness, `m${index}`, { assignor }),
  )
  for (const member of members) member.heartbeat()
  expect(harness.consumerGroup).toMatchObject({ assignor: 'range' })
  for (const member of members.slice(1)) member.leave()
  expect(harness.consumerGroup).toMatchObject({ assignor: 'uniform' })
})
