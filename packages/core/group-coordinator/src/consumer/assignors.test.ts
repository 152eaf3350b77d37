import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { formatPartitions } from '../testing/consumer.ts'
import type { AssignorMember } from './assignor.ts'
import { type AssignorName, assignors } from './assignors.ts'
import { countPartitions, intersection, noPartitions, type Partitions } from './partitions.ts'

type Topics = { readonly [topic: string]: number }

/** `subscriptions` maps each member to a string of single-letter topic names. */
function assign(
  assignor: AssignorName,
  topics: Topics,
  subscriptions: { readonly [memberId: string]: string },
  previous: ReadonlyMap<string, Partitions> = new Map(),
): ReadonlyMap<string, Partitions> {
  const members: AssignorMember[] = Object.entries(subscriptions).map(([memberId, letters]) => {
    const target = previous.get(memberId) ?? noPartitions
    return { memberId, instanceId: null, topics: new Set(letters), target }
  })
  const subscribed = new Set(Object.values(subscriptions).flatMap((letters) => [...letters]))
  const counts = Object.entries(topics).filter(([topic]) => subscribed.has(topic))
  return assignors[assignor](members, new Map(counts))
}

const formatAssignments = (assignments: ReadonlyMap<string, Partitions>) =>
  Object.fromEntries(
    [...assignments].map(([memberId, partitions]) => [memberId, formatPartitions(partitions)]),
  )

describe('uniform', () => {
  it.each<[string, Topics, { [memberId: string]: string }, number[]]>([
    ['equal counts when partitions divide evenly', { t: 6 }, { a: 't', b: 't', c: 't' }, [2, 2, 2]],
    ['one extra partition to some members', { t: 7 }, { a: 't', b: 't', c: 't' }, [3, 2, 2]],
    ['nothing to surplus members', { t: 1 }, { a: 't', b: 't' }, [1, 0]],
    ['evenly across topics', { t: 1, u: 1, v: 1 }, { a: 'tuv', b: 'tuv', c: 'tuv' }, [1, 1, 1]],
    [
      'evenly with heterogeneous subscriptions',
      { t: 4, u: 2 },
      { a: 'tu', b: 't', c: 'u' },
      [2, 2, 2],
    ],
    [
      'evenly through chains of overlapping subscriptions',
      { t: 3, u: 3 },
      { a: 't', b: 'tu', c: 'u', d: 'u' },
      [2, 1, 1, 2],
    ],
    ['nothing to a member without subscriptions', { t: 2 }, { a: 't', b: '' }, [2, 0]],
  ])('assigns %s', (_, topics, subscriptions, sizes) => {
    const assignments = assign('uniform', topics, subscriptions)
    const sorted = (numbers: number[]) => [...numbers].sort()
    expect(sorted([...assignments.values()].map(countPartitions))).toEqual(sorted(sizes))
  })

  it('rebalances 10,000 topics without one search per topic', () => {
    const topics = new Set(Array.from({ length: 10_000 }, (_, index) => `t${index}`))
    const counts = new Map([...topics].map((topic) => [topic, 1]))
    const target = new Map([...topics].map((topic) => [topic, new Set([0])]))
    const reducedTopics = new Set([...topics].slice(1))
    let searches = 0
    reducedTopics[Symbol.iterator] = () => {
      searches++
      return reducedTopics.values()
    }
    const assignments = assignors.uniform(
      [
        { memberId: 'a', instanceId: null, topics, target },
        { memberId: 'b', instanceId: null, topics: reducedTopics, target: noPartitions },
      ],
      counts,
    )
    expect([...assignments.values()].map(countPartitions)).toEqual([5_000, 5_000])
    expect(searches).toBeLessThan(50)
  })

  it('minimizes partition movement', () => {
    const topics = { t: 8, u: 4 }
    const three = assign('uniform', topics, { a: 'tu', b: 'tu', c: 'tu' })
    expect(
      formatAssignments(assign('uniform', topics, { a: 'tu', b: 'tu', c: 'tu' }, three)),
    ).toEqual(formatAssignments(three))
    const retained = (after: ReadonlyMap<string, Partitions>) =>
      [...after].map(([id, partitions]) =>
        countPartitions(intersection(partitions, three.get(id) ?? noPartitions)),
      )
    // The new member gets a quarter; existing members keep partitions up to their quota.
    const four = assign('uniform', topics, { a: 'tu', b: 'tu', c: 'tu', d: 'tu' }, three)
    expect(retained(four)).toEqual([3, 3, 3, 0])
    const two = assign('uniform', topics, { a: 'tu', c: 'tu' }, three)
    expect(retained(two)).toEqual([4, 4])
  })

  it('assigns each partition to one subscriber with optimal balance', () => {
    const scenario = fc.record({
      topics: fc.record({
        t: fc.integer({ min: 1, max: 3 }),
        u: fc.integer({ min: 1, max: 3 }),
        v: fc.integer({ min: 1, max: 2 }),
      }),
      steps: fc.array(
        fc.dictionary(
          fc.constantFrom('a', 'b', 'c', 'd'),
          fc.subarray(['t', 'u', 'v']).map((letters) => letters.join('')),
          { minKeys: 1 },
        ),
        { minLength: 1, maxLength: 4 },
      ),
    })
    fc.assert(
      fc.property(scenario, ({ topics, steps }) => {
        let assignments: ReadonlyMap<string, Partitions> = new Map()
        for (const subscriptions of steps) {
          assignments = assign('uniform', topics, subscriptions, assignments)
          expect([...assignments.keys()]).toEqual(Object.keys(subscriptions))
          expect(assignedPartitions(assignments, subscriptions)).toEqual(
            subscribedPartitions(topics, subscriptions),
          )
          const squares = [...assignments.values()].reduce(
            (sum, partitions) => sum + countPartitions(partitions) ** 2,
            0,
          )
          expect(squares).toBe(leastSquares(topics, Object.values(subscriptions)))
        }
      }),
    )
  })

  it('assigns 10,000 partitions to 500 members within 500 ms', () => {
    const topics = Object.fromEntries([...'abcdefghij'].map((topic) => [topic, 1_000]))
    const all = Object.keys(topics).join('')
    const subscriptions = (count: number) =>
      Object.fromEntries(Array.from({ length: count }, (_, i) => [`m${i}`, all]))
    const one = assign('uniform', topics, subscriptions(1))
    const startMs = performance.now()
    const assignments = assign('uniform', topics, subscriptions(500), one)
    expect(performance.now() - startMs).toBeLessThan(500)
    expect(new Set([...assignments.values()].map(countPartitions))).toEqual(new Set([20]))
  })
})

describe('range', () => {
  it('co-partitions topics across members sorted by id', () => {
    const assignments = assign('range', { t: 7, u: 7 }, { b: 'tu', c: 'tu', a: 'tu' })
    expect(formatAssignments(assignments)).toEqual({
      a: 't:0,1,2 u:0,1,2',
      b: 't:3,4 u:3,4',
      c: 't:5,6 u:5,6',
    })
  })

  it('considers only subscribers and leaves surplus members unassigned', () => {
    const assignments = assign('range', { t: 2, u: 4 }, { a: 'tu', b: 'tu', c: 't', d: 'u' })
    expect(formatAssignments(assignments)).toEqual({
      a: 't:0 u:0,1',
      b: 't:1 u:2',
      c: 'nothing',
      d: 'u:3',
    })
  })
})

function subscribedPartitions(
  topics: Topics,
  subscriptions: { [memberId: string]: string },
): string[] {
  const subscribed = new Set(Object.values(subscriptions).flatMap((letters) => [...letters]))
  return Object.entries(topics)
    .filter(([topic]) => subscribed.has(topic))
    .flatMap(([topic, count]) => Array.from({ length: count }, (_, i) => `${topic}${i}`))
    .sort()
}

function assignedPartitions(
  assignments: ReadonlyMap<string, Partitions>,
  subscriptions: { [memberId: string]: string },
): string[] {
  const assigned: string[] = []
  for (const [memberId, partitions] of assignments) {
    for (const [topic, numbers] of partitions) {
      expect(subscriptions[memberId]).toContain(topic)
      for (const number of numbers) assigned.push(`${topic}${number}`)
    }
  }
  return assigned.sort()
}

/** Minimum sum of squared loads over all assignments, by brute force. */
function leastSquares(topics: Topics, subscriptions: readonly string[]): number {
  const partitions = Object.entries(topics).flatMap(([topic, count]) => Array(count).fill(topic))
  const loads = subscriptions.map(() => 0)
  const search = (from: number): number => {
    if (from === partitions.length) return loads.reduce((sum, load) => sum + load ** 2, 0)
    const results = subscriptions.flatMap((letters, i) => {
      if (!letters.includes(partitions[from])) return []
      loads[i] = (loads[i] ?? 0) + 1
      const result = search(from + 1)
      loads[i] = (loads[i] ?? 0) - 1
      return [result]
    })
    return results.length === 0 ? search(from + 1) : Math.min(...results)
  }
  return search(0)
}
