import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { formatPartitions } from '../testing/consumer.ts'
import { runAssignor } from '../testing/run-assignor.ts'
import type { AssignorMember } from './assignor.ts'
import { type AssignorName, assignors } from './assignors.ts'
import {
  countPartitions,
  filter,
  intersection,
  noPartitions,
  type Partitions,
} from './partitions.ts'

type Topics = { readonly [topic: string]: number }

/** `subscriptions` maps each member to a string of single-letter topic names. */
function assign(
  assignor: AssignorName,
  topics: Topics,
  subscriptions: { readonly [memberId: string]: string },
  previous: ReadonlyMap<string, Partitions> = new Map(),
): ReadonlyMap<string, Partitions> {
  const sets = new Map(Object.values(subscriptions).map((letters) => [letters, new Set(letters)]))
  const members: AssignorMember[] = Object.entries(subscriptions).map(([memberId, letters]) => {
    const target = previous.get(memberId) ?? noPartitions
    return { memberId, instanceId: null, topics: sets.get(letters) as Set<string>, target }
  })
  const subscribed = new Set(Object.values(subscriptions).flatMap((letters) => [...letters]))
  const counts = Object.entries(topics).filter(([topic]) => subscribed.has(topic))
  return runAssignor(assignors[assignor], members, new Map(counts))
}

const formatAssignments = (assignments: ReadonlyMap<string, Partitions>) =>
  Object.fromEntries(
    [...assignments].map(([memberId, partitions]) => [memberId, formatPartitions(partitions)]),
  )

const letters = [...'stuvwxyz']

/** Successive states of a group whose members have few distinct subscriptions, or many. */
function stepSequences(maxSubscriptions: number) {
  const state = fc.record({
    counts: fc.array(fc.integer({ min: 1, max: 25 }), { minLength: 8, maxLength: 8 }),
    members: fc.array(fc.tuple(fc.nat(30), fc.nat(20)), { maxLength: 30, size: 'max' }),
  })
  const subscription = fc.oneof(fc.subarray(letters), fc.subarray(letters, { maxLength: 2 }))
  return fc
    .tuple(
      fc.array(subscription, { minLength: 1, maxLength: maxSubscriptions }),
      fc.array(state, { minLength: 1, maxLength: 4 }),
    )
    .map(([choices, states]) =>
      states.map(({ counts, members }) => ({
        topics: Object.fromEntries(letters.map((topic, i) => [topic, counts[i] as number])),
        subscriptions: Object.fromEntries(
          members.map(([id, i]) => [`m${id}`, choices[i % choices.length]?.join('') ?? '']),
        ),
      })),
    )
}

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
    const assignments = runAssignor(
      assignors.uniform,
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

  it('assigns each partition to one subscriber with optimal balance', async () => {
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
    await fc.assert(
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

  it('leaves no cost-reducing path, and does not change its own result', async () => {
    const property = fc.property(stepSequences(12), (steps) => {
      let assignments: ReadonlyMap<string, Partitions> = new Map()
      for (const { topics, subscriptions } of steps) {
        assignments = assign('uniform', topics, subscriptions, assignments)
        expect(assignedPartitions(assignments, subscriptions)).toEqual(
          subscribedPartitions(topics, subscriptions),
        )
        expect(largestReducibleGap(assignments, subscriptions)).toBeLessThan(2)
        expect(formatAssignments(assign('uniform', topics, subscriptions, assignments))).toEqual(
          formatAssignments(assignments),
        )
      }
    })
    await fc.assert(property, { numRuns: 200 })
  })

  it('retains as many partitions as balance allows if all members have one subscription', async () => {
    const property = fc.property(stepSequences(1), (steps) => {
      let before: ReadonlyMap<string, Partitions> = new Map()
      for (const { topics, subscriptions } of steps) {
        const after = assign('uniform', topics, subscriptions, before)
        const previousOf = (id: string) => before.get(id) ?? noPartitions
        const total = subscribedPartitions(topics, subscriptions).length
        const exists = (topic: string, partition: number) => partition < (topics[topic] ?? 0)
        // The members that had the most get the remainder.
        const possible = [...after.keys()]
          .map((id) => countPartitions(filter(previousOf(id), exists)))
          .sort((a, b) => b - a)
          .map((count, rank) => Math.min(count, Math.ceil((total - rank) / after.size)))
        const retained = [...after].map(([id, partitions]) =>
          countPartitions(intersection(partitions, previousOf(id))),
        )
        expect(sum(retained)).toBe(sum(possible))
        before = after
      }
    })
    await fc.assert(property)
  })

  it('moves only what new members with an extra topic need', () => {
    const members = (prefix: string, count: number, topics: string) =>
      Object.fromEntries(Array.from({ length: count }, (_, i) => [`${prefix}${i}`, topics]))
    const topics = { t: 30, u: 30, x: 4 }
    const before = assign('uniform', topics, members('old', 6, 'tu'))
    const subscriptions = { ...members('old', 6, 'tu'), ...members('new', 2, 'tux') }
    const after = assign('uniform', topics, subscriptions, before)
    for (const [id, partitions] of before)
      expect(countPartitions(intersection(partitions, after.get(id) ?? noPartitions))).toBe(8)
  })
})

describe('range', () => {
  it('deals the sizes of the ranges to the subscribers in order', async () => {
    const property = fc.property(stepSequences(12), (steps) => {
      for (const { topics, subscriptions } of steps) {
        const assignments = assign('range', topics, subscriptions)
        for (const [topic, count] of Object.entries(topics)) {
          const ids = Object.keys(subscriptions).filter((id) => subscriptions[id]?.includes(topic))
          const actual = [...assignments.keys()]
            .sort()
            .flatMap((id) => [...(assignments.get(id)?.get(topic) ?? [])].map((p) => [id, p]))
          const owners = Array.from({ length: count }, (_, i) => ids.toSorted()[i % ids.length])
          expect(actual).toEqual(ids.length === 0 ? [] : owners.sort().map((id, p) => [id, p]))
        }
      }
    })
    await fc.assert(property, { numRuns: 50 })
  })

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

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}

/** The most by which a member's load exceeds that of one to which it could pass a partition. */
function largestReducibleGap(
  assignments: ReadonlyMap<string, Partitions>,
  subscriptions: { [memberId: string]: string },
): number {
  const partitionsOf = (id: string) => assignments.get(id) ?? noPartitions
  const gaps = [...assignments.keys()].flatMap((donor) => {
    const reached = new Set([donor])
    for (const from of reached) {
      for (const [to, topics] of Object.entries(subscriptions))
        if ([...topics].some((topic) => partitionsOf(from).has(topic))) reached.add(to)
    }
    const load = countPartitions(partitionsOf(donor))
    return [...reached].map((id) => load - countPartitions(partitionsOf(id)))
  })
  return Math.max(0, ...gaps)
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
