import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { type Assignments, type AssignorName, assignors, type Subscriber } from './assignors.ts'

const names = Object.keys(assignors) as AssignorName[]
const topics = ['a', 'b', 'c']

function member(
  memberId: string,
  subscribed: readonly string[],
  overrides: Partial<Subscriber> = {},
) {
  return {
    memberId,
    instanceId: null,
    topics: subscribed,
    owned: [],
    generationId: -1,
    rack: null,
    userData: null,
    ...overrides,
  }
}

function format(assignments: Assignments): Record<string, string[]> {
  return Object.fromEntries(
    [...assignments].map(([id, assignment]) => [id, assignment.map(formatPartition).sort()]),
  )
}

const partition = (text: string): TopicPartition => {
  return { topic: text[0] as string, partition: Number(text.slice(2)) }
}

it('range assigns contiguous partitions of each topic in member order', () => {
  const members = [member('2', ['a', 'b']), member('1', ['a', 'b']), member('3', ['a'])]
  const counts = new Map(Object.entries({ a: 5, b: 2 }))
  expect(format(assignors.range(members, counts))).toEqual({
    1: ['a:0', 'a:1', 'b:0'],
    2: ['a:2', 'a:3', 'b:1'],
    3: ['a:4'],
  })
})

it('round robin alternates members and skips those not subscribed to the topic', () => {
  const members = [member('1', ['a', 'b']), member('2', ['b']), member('3', ['a', 'b'])]
  const counts = new Map(Object.entries({ a: 3, b: 3 }))
  expect(format(assignors.roundrobin(members, counts))).toEqual({
    1: ['a:0', 'a:2', 'b:2'],
    2: ['b:0'],
    3: ['a:1', 'b:1'],
  })
})

describe('cooperative sticky', () => {
  const assign = assignors['cooperative-sticky']
  const counts = new Map([['a', 4]])

  it('withholds partitions that must be revoked first (KIP-429)', () => {
    const owned = ['a:0', 'a:1', 'a:2', 'a:3'].map(partition)
    const old = member('old', ['a'], { owned, generationId: 1 })
    const first = assign([old, member('new', ['a'])], counts)
    expect(format(first)).toEqual({ old: ['a:0', 'a:1'], new: [] })
    const previous = { owned: first.get('old') as TopicPartition[], generationId: 2 }
    const second = assign([member('old', ['a'], previous), member('new', ['a'])], counts)
    expect(format(second)).toEqual({ old: ['a:0', 'a:1'], new: ['a:2', 'a:3'] })
  })

  it('revokes nothing from its own complete assignment when subscriptions differ', () => {
    const sizes = new Map(Object.entries({ a: 5, b: 9, c: 1 }))
    const members = [
      member('1', ['a', 'c']),
      member('2', ['b']),
      member('3', ['a', 'b']),
      member('4', ['c']),
    ]
    const first = assign(members, sizes)
    const owners = members.map((entry) => ({ ...entry, owned: first.get(entry.memberId) ?? [] }))
    expect(format(assign(owners, sizes))).toEqual(format(first))
  })

  it('prefers the later generation when two members claim a partition', () => {
    const claim = (generationId: number) => ({ owned: [partition('a:0')], generationId })
    const members = [member('late', ['a'], claim(7)), member('early', ['a'], claim(6))]
    expect(format(assign(members, counts))['late']).toContain('a:0')
  })
})

/** Members with arbitrary subscriptions and arbitrary, possibly invalid, owned partitions. */
const group = fc
  .uniqueArray(fc.integer({ min: 0, max: 99 }), { minLength: 1, maxLength: 8 })
  .chain((ids) =>
    fc.tuple(
      ...ids.map((id) =>
        fc.record({
          topics: fc.subarray(topics),
          owned: fc.subarray(
            topics.flatMap((t) => [0, 1, 2, 9].map((n) => partition(`${t}/${n}`))),
          ),
          generationId: fc.integer({ min: -1, max: 2 }),
          rack: fc.constant(null),
          userData: fc.constant(null),
          instanceId: fc.constantFrom(null, `static-${id}`),
          memberId: fc.constant(`m${id}`),
        }),
      ),
    ),
  )
const sizes = fc.record({ a: fc.nat(9), b: fc.nat(9), c: fc.nat(9) })
const runOptions = { numRuns: 50 }

describe.each(names)('%s', (name) => {
  it('assigns each partition at most once, and only to a subscriber', async () => {
    await fc.assert(
      fc.property(group, sizes, (members, counts) => {
        const assignments = assignors[name](members, new Map(Object.entries(counts)))
        const assigned = [...assignments.values()].flat().map(formatPartition)
        expect(new Set(assigned).size).toBe(assigned.length)
        for (const { memberId, topics: subscribed } of members) {
          for (const { topic } of assignments.get(memberId) ?? [])
            expect(subscribed).toContain(topic)
        }
      }),
      runOptions,
    )
  })

  it('assigns every subscribed partition once no revocation is pending', async () => {
    await fc.assert(
      fc.property(group, sizes, (members, counts) => {
        const all = new Map(Object.entries(counts))
        let current: Subscriber[] = members
        for (let generationId = 3; generationId < 6; generationId++) {
          const assignments = assignors[name](current, all)
          current = current.map((subscriber) => {
            return {
              ...subscriber,
              generationId,
              owned: assignments.get(subscriber.memberId) ?? [],
            }
          })
        }
        const subscribed = new Set(members.flatMap((subscriber) => subscriber.topics))
        const expected = [...all].reduce(
          (sum, [t, count]) => sum + (subscribed.has(t) ? count : 0),
          0,
        )
        expect(current.flatMap(({ owned }) => owned)).toHaveLength(expected)
      }),
      { numRuns: 1_000, seed: -283_520_523 },
    )
  })

  it('balances partitions across members with the same subscription', async () => {
    const count = fc.integer({ min: 1, max: 8 })
    await fc.assert(
      fc.property(count, fc.nat(30), (size, partitions) => {
        const members = Array.from({ length: size }, (_, id) => member(`${id}`, ['a']))
        const assignments = assignors[name](members, new Map([['a', partitions]]))
        const lengths = [...assignments.values()].map(({ length }) => length)
        expect(Math.max(...lengths) - Math.min(...lengths)).toBeLessThanOrEqual(1)
      }),
    )
  })
})
