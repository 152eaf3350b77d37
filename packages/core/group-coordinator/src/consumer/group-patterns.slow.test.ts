import { compilePattern } from '@naru/patterns'
import * as fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import { defaultGroupSettings } from '../settings.ts'
import { Consumer } from '../testing/consumer.ts'
import { CoordinatorHarness } from '../testing/coordinator-harness.ts'
import { GroupPatterns, type MatchingSteps } from './group-patterns.ts'
import { type GroupTopic, GroupTopics } from './group-topics.ts'

const spyOnMatches = () => vi.spyOn(Object.getPrototypeOf(compilePattern('')), 'matcher')

/** Creates or deletes a topic, adds or removes a member, or runs some steps. */
const action = fc.oneof(
  fc.record({ topic: fc.nat(20).map((number) => `t${number}`) }),
  fc.record({ source: fc.constantFrom('t1.*', 't.*2', 't.'), isRestricted: fc.boolean() }),
  fc.record({ steps: fc.nat(15) }),
  // Sometimes more changes follow than `GroupTopics` remembers.
  fc.record({ unrelated: fc.constantFrom(0, 0, 0, 1_001) }),
)

it('finds the matches of the current patterns, whatever changes between its steps', async () => {
  using matcher = spyOnMatches()
  const property = fc.property(fc.array(action, { minLength: 40, size: 'medium' }), (actions) => {
    const existing = new Map<string, GroupTopic>()
    const topics = new GroupTopics(() => existing)
    const patterns = new GroupPatterns(() => {})
    // A group discards its `GroupPatterns` with the last pattern, so one member stays.
    const members = new Map([['', { source: 'none', isRestricted: false }]])
    patterns.count('none', { isRestricted: false }, 1)
    let steps: MatchingSteps | undefined
    const step = () => {
      matcher.mockClear()
      steps ??= patterns.startMatching(topics)
      if (steps?.next().done) steps = undefined
      expect(matcher.mock.calls.length).toBeLessThanOrEqual(1)
    }
    const matchesOf = (source: string) =>
      [...existing.keys()].filter((name) => new RegExp(`^${source}$`).test(name))
    const check = () => {
      const all = [...members.values()]
      for (const { source } of all)
        expect(patterns.matchesOf(source)?.names).toEqual(new Set(matchesOf(source)))
      const union = all.flatMap(({ source, isRestricted }) =>
        isRestricted ? [] : matchesOf(source),
      )
      expect(new Set(patterns.union())).toEqual(new Set(union))
      const sources = new Set(all.map(({ source }) => source))
      expect(patterns.size.matches).toBe([...sources].flatMap(matchesOf).length)
    }
    for (const next of actions) {
      if ('topic' in next) {
        const { topic } = next
        if (existing.delete(topic)) topics.onTopicDeleted(topic)
        else {
          existing.set(topic, { topicId: topic, partitions: { length: 1 } })
          topics.onTopicsChanged([topic])
        }
      } else if ('source' in next) {
        const id = JSON.stringify(next)
        const isLeaving = members.delete(id)
        if (!isLeaving) members.set(id, next)
        patterns.count(next.source, next, isLeaving ? -1 : 1)
      } else if ('steps' in next) for (let count = 0; count < next.steps; count++) step()
      else topics.onTopicsChanged(Array(next.unrelated).fill('unrelated'))
      if (patterns.isCurrent(topics) && steps === undefined) check()
    }
    while (steps !== undefined || !patterns.isCurrent(topics)) step()
    check()
  })
  await fc.assert(property, { numRuns: 200 })
})

describe('a group with a pattern', () => {
  const subscription = { topicNames: [], topicPattern: 'ord.*' }

  function stableGroup() {
    const harness = new CoordinatorHarness({}, { assignmentIntervalMs: 0 })
    for (const name of ['orders', 'payments']) harness.setTopic(name, 2)
    const member = new Consumer(harness, 'a', subscription)
    expect(member.reconcile()).toBe('orders:0,1')
    harness.isMatchingPaused = true
    return { harness, member }
  }

  it('matches nothing during a request, a load or a change of the topics', () => {
    const { harness, member } = stableGroup()
    using matcher = spyOnMatches()
    harness.setTopic('orders.eu', 1)
    member.heartbeat()
    new Consumer(harness, 'b', { topicNames: [], topicPattern: 'pay.*' }).heartbeat()
    harness.failOver()
    member.heartbeat()
    member.leave()
    expect(matcher).not.toHaveBeenCalled()
  })

  it('asks for early heartbeats until the matching has finished', () => {
    const { harness, member } = stableGroup()
    const { waitingIntervalMs, heartbeatIntervalMs } = defaultGroupSettings.consumer
    harness.setTopic('unrelated', 1)
    expect(member.send({})).toMatchObject({ heartbeatIntervalMs: waitingIntervalMs })
    harness.matchPatterns()
    expect(member.send({})).toMatchObject({ heartbeatIntervalMs })
  })

  it('does not rebalance after a failover', () => {
    const { harness, member } = stableGroup()
    const { length } = harness.records
    harness.failOver()
    member.heartbeat()
    harness.matchPatterns()
    member.heartbeat()
    expect(harness.records).toHaveLength(length)
  })

  it('revokes nothing for a join until the pattern is resolved', () => {
    const { harness, member } = stableGroup()
    harness.failOver()
    new Consumer(harness, 'b', subscription).heartbeat()
    expect(member.reconcile()).toBe('orders:0,1')
    harness.matchPatterns()
    expect(member.reconcile()).toBe('orders:0')
  })

  it('keeps its offsets until the pattern is resolved', () => {
    const { harness, member } = stableGroup()
    expect(harness.commit(7, { memberId: 'a', generationId: member.epoch })).toBe('ok')
    harness.failOver()
    const timestampMs = Number.MAX_SAFE_INTEGER
    harness.execute((core, _, time) => core.applyRetention('g', { ...time, timestampMs }))
    const partitions = [{ topic: 'orders', partition: 0 }]
    harness.execute((core, respond) => core.deleteOffsets('g', partitions, respond))
    expect(harness.committed()).toBe(7)
  })

  it("assigns no hidden topic if another member's heartbeat follows the matching", () => {
    const { harness, member } = stableGroup()
    const access = { key: 'nothing', mayDescribe: () => false }
    const restricted = new Consumer(harness, 'b', { topicNames: [], topicPattern: 'pay.*' })
    restricted.heartbeat({ access })
    harness.matchPatterns()
    member.heartbeat()
    expect(harness.consumerGroup).toMatchObject({ members: [{}, { target: { size: 0 } }] })
  })
})
