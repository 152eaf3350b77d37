import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { runAssignor } from '../testing/run-assignor.ts'
import type { AssignorMember } from './assignor.ts'
import { countPartitions, difference, noPartitions, type Partitions } from './partitions.ts'
import { simple } from './simple-assignor.ts'

type Counts = ReadonlyMap<string, number>
type Targets = ReadonlyMap<string, Partitions>
/** The topics of each member. */
type Subscriptions = ReadonlyMap<string, readonly string[]>

const topicIds = ['a', 'b', 'c']
const counts = fc
  .array(fc.integer({ min: 1, max: 12 }), { minLength: 3, maxLength: 3 })
  .map((sizes): Counts => new Map(sizes.map((size, index) => [topicIds[index] as string, size])))
const subscriptions = fc
  .array(fc.tuple(fc.nat(30).map(String), fc.subarray(topicIds)), { maxLength: 30, size: 'max' })
  .map((entries): Subscriptions => new Map(entries))

function assign(members: Subscriptions, sizes: Counts, previous: Targets = new Map()): Targets {
  const toMember = ([memberId, topics]: [string, readonly string[]]): AssignorMember => {
    const target = previous.get(memberId) ?? noPartitions
    return { memberId, instanceId: null, topics: new Set(topics), target }
  }
  return runAssignor(simple, [...members].map(toMember), sizes)
}

function uniformMembers(count: number, topics = topicIds): Subscriptions {
  return new Map(Array.from({ length: count }, (_, index) => [String(index), topics]))
}

function spread(values: readonly number[]): number {
  return Math.max(...values) - Math.min(...values)
}

function expectBalanced(members: Subscriptions, sizes: Counts, targets: Targets): void {
  for (const [topicId, size] of sizes) {
    const assigned = [...members].flatMap(([memberId, topics]) => {
      const partitions = targets.get(memberId)?.get(topicId)
      expect(partitions !== undefined && partitions.size > 0).toBe(topics.includes(topicId))
      return partitions === undefined ? [] : [[...partitions]]
    })
    if (assigned.length === 0) continue
    expect(spread(assigned.map(({ length }) => length))).toBeLessThanOrEqual(1)
    const membersPerPartition = Math.ceil(assigned.length / size)
    expect(assigned.flat().sort((a, b) => a - b)).toEqual(
      Array.from({ length: size * membersPerPartition }, (_, index) =>
        Math.floor(index / membersPerPartition),
      ),
    )
  }
}

it('balances each topic among its subscribers, whatever the previous assignment', async () => {
  const scenario = fc.array(fc.tuple(subscriptions, counts), { minLength: 1, maxLength: 5 })
  await fc.assert(
    fc.property(scenario, (steps) => {
      let targets: Targets = new Map()
      for (const [members, sizes] of steps) {
        targets = assign(members, sizes, targets)
        expectBalanced(members, sizes, targets)
        expect(assign(members, sizes, targets)).toEqual(targets)
      }
    }),
    { numRuns: 300 },
  )
})

it('balances the totals of members with equal subscriptions as they join', async () => {
  await fc.assert(
    fc.property(counts, (sizes) => {
      let targets: Targets = new Map()
      for (let count = 1; count <= 20; count++) {
        targets = assign(uniformMembers(count), sizes, targets)
        expectBalanced(uniformMembers(count), sizes, targets)
        expect(spread([...targets.values()].map(countPartitions))).toBeLessThanOrEqual(1)
      }
    }),
    { numRuns: 30 },
  )
})

it('moves only the partitions that a new member needs', () => {
  const sizes = new Map([['a', 1_000]])
  const before = assign(uniformMembers(3, ['a']), sizes)
  const after = assign(uniformMembers(4, ['a']), sizes, before)
  const gained = [...after].map(([memberId, partitions]) =>
    countPartitions(difference(partitions, before.get(memberId) ?? noPartitions)),
  )
  expect(gained).toEqual([0, 0, 0, 250])
})

it.each([
  [1_000, 1],
  [1_000, 7],
  [2, 10_000],
])('assigns %i members to %i partitions', (memberCount, size) => {
  const members = uniformMembers(memberCount, ['a'])
  const sizes = new Map([['a', size]])
  expectBalanced(members, sizes, assign(members, sizes))
})

describe('with many members and many topics', () => {
  const names = Array.from({ length: 500 }, (_, index) => `t${index}`)
  const sizes = new Map(names.map((name, index) => [name, index === 0 ? 50 : 4]))
  const pairsOf = (targets: Targets) =>
    new Set([...targets].flatMap(([id, topics]) => [...topics.keys()].map((t) => `${id} ${t}`)))

  it('spreads a bounded number of workers evenly, and keeps most of them', () => {
    let before = assign(uniformMembers(1, names), sizes)
    for (const count of [100, 101, 99]) {
      const after = assign(uniformMembers(count, names), sizes, before)
      const teams = names.map((name) =>
        [...after.values()].flatMap((topics) => (topics.has(name) ? [topics.get(name)] : [])),
      )
      expect(teams.map(({ length }) => length)).toEqual([50, ...Array(499).fill(20)])
      expect(teams.map((team) => new Set(team.flatMap((set) => [...set!])).size)).toEqual([
        ...sizes.values(),
      ])
      expect(spread([...after.values()].map(({ size }) => size))).toBeLessThanOrEqual(2)
      if (before.size > 1) expect(pairsOf(after).difference(pairsOf(before)).size).toBeLessThan(400)
      before = after
    }
  })

  it('leaves no member idle', () => {
    const members = new Map([...uniformMembers(40, ['t1']), ['all', names]])
    const targets = assign(members, sizes, assign(members, sizes))
    expect([...targets.values()].filter(({ size }) => size === 0)).toEqual([])
    expect(targets.get('all')?.size).toBeGreaterThanOrEqual(499)
  })
})
