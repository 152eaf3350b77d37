import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { textOf } from '../testing/consumer.ts'
import { type AssignorMember, type AssignorName, assignors } from './assignor.ts'
import { common, countOf, noPartitions, type Partitions } from './partitions.ts'

type Topics = { readonly [topic: string]: number }

/** By member the topics that it reads, in one word: a letter each. */
function share(
  assignor: AssignorName,
  topics: Topics,
  readers: { readonly [memberId: string]: string },
  before: ReadonlyMap<string, Partitions> = new Map(),
): ReadonlyMap<string, Partitions> {
  const members: AssignorMember[] = Object.entries(readers).map(([memberId, letters]) => {
    const target = before.get(memberId) ?? noPartitions
    return { memberId, instanceId: null, topics: new Set(letters), target }
  })
  const read = new Set(Object.values(readers).flatMap((letters) => [...letters]))
  const counts = Object.entries(topics).filter(([topic]) => read.has(topic))
  return assignors[assignor](members, new Map(counts))
}

const textsOf = (shares: ReadonlyMap<string, Partitions>) =>
  Object.fromEntries([...shares].map(([memberId, partitions]) => [memberId, textOf(partitions)]))

describe('uniform', () => {
  it.each<[string, Topics, { [memberId: string]: string }, number[]]>([
    ['as many to each', { t: 6 }, { a: 't', b: 't', c: 't' }, [2, 2, 2]],
    ['one more to some', { t: 7 }, { a: 't', b: 't', c: 't' }, [3, 2, 2]],
    ['nothing to those that are too many', { t: 1 }, { a: 't', b: 't' }, [1, 0]],
    ['over all topics', { t: 1, u: 1, v: 1 }, { a: 'tuv', b: 'tuv', c: 'tuv' }, [1, 1, 1]],
    ['by what each reads', { t: 4, u: 2 }, { a: 'tu', b: 't', c: 'u' }, [2, 2, 2]],
    ['by way of others', { t: 3, u: 3 }, { a: 't', b: 'tu', c: 'u', d: 'u' }, [2, 1, 1, 2]],
    ['nothing to who reads nothing', { t: 2 }, { a: 't', b: '' }, [2, 0]],
  ])('gives %s', (_, topics, readers, sizes) => {
    const shares = share('uniform', topics, readers)
    const sorted = (numbers: number[]) => [...numbers].sort()
    expect(sorted([...shares.values()].map(countOf))).toEqual(sorted(sizes))
  })

  it('rebalances 10,000 topics without a search for each', () => {
    const topics = new Set(Array.from({ length: 10_000 }, (_, index) => `t${index}`))
    const counts = new Map([...topics].map((topic) => [topic, 1]))
    const target = new Map([...topics].map((topic) => [topic, new Set([0])]))
    const fewer = new Set([...topics].slice(1))
    let searches = 0
    fewer[Symbol.iterator] = () => {
      searches++
      return fewer.values()
    }
    const shares = assignors.uniform(
      [
        { memberId: 'a', instanceId: null, topics, target },
        { memberId: 'b', instanceId: null, topics: fewer, target: noPartitions },
      ],
      counts,
    )
    expect([...shares.values()].map(countOf)).toEqual([5_000, 5_000])
    expect(searches).toBeLessThan(50)
  })

  it('moves nothing without need', () => {
    const topics = { t: 8, u: 4 }
    const three = share('uniform', topics, { a: 'tu', b: 'tu', c: 'tu' })
    expect(textsOf(share('uniform', topics, { a: 'tu', b: 'tu', c: 'tu' }, three))).toEqual(
      textsOf(three),
    )
    const kept = (after: ReadonlyMap<string, Partitions>) =>
      [...after].map(([id, partitions]) =>
        countOf(common(partitions, three.get(id) ?? noPartitions)),
      )
    // Who comes gets a quarter; who stays keeps all that is still its due.
    const four = share('uniform', topics, { a: 'tu', b: 'tu', c: 'tu', d: 'tu' }, three)
    expect(kept(four)).toEqual([3, 3, 3, 0])
    const two = share('uniform', topics, { a: 'tu', c: 'tu' }, three)
    expect(kept(two)).toEqual([4, 4])
  })

  it('gives each partition to one of its readers, and no assignment is more even', () => {
    const setting = fc.record({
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
      fc.property(setting, ({ topics, steps }) => {
        let shares: ReadonlyMap<string, Partitions> = new Map()
        for (const readers of steps) {
          shares = share('uniform', topics, readers, shares)
          expect([...shares.keys()]).toEqual(Object.keys(readers))
          expect(assignedIn(shares, readers)).toEqual(partitionsRead(topics, readers))
          const squares = [...shares.values()].reduce((sum, each) => sum + countOf(each) ** 2, 0)
          expect(squares).toBe(leastSquares(topics, Object.values(readers)))
        }
      }),
    )
  })

  it('shares out 10,000 partitions among 500 members in a moment', () => {
    const topics = Object.fromEntries([...'abcdefghij'].map((topic) => [topic, 1_000]))
    const all = Object.keys(topics).join('')
    const readers = (count: number) =>
      Object.fromEntries(Array.from({ length: count }, (_, i) => [`m${i}`, all]))
    const one = share('uniform', topics, readers(1))
    const startMs = performance.now()
    const shares = share('uniform', topics, readers(500), one)
    expect(performance.now() - startMs).toBeLessThan(500)
    expect(new Set([...shares.values()].map(countOf))).toEqual(new Set([20]))
  })
})

describe('range', () => {
  it('gives the same partitions of each topic to a member, in the order of names', () => {
    const shares = share('range', { t: 7, u: 7 }, { b: 'tu', c: 'tu', a: 'tu' })
    expect(textsOf(shares)).toEqual({ a: 't:0,1,2 u:0,1,2', b: 't:3,4 u:3,4', c: 't:5,6 u:5,6' })
  })

  it('counts only readers, and leaves out those that are too many', () => {
    const shares = share('range', { t: 2, u: 4 }, { a: 'tu', b: 'tu', c: 't', d: 'u' })
    expect(textsOf(shares)).toEqual({ a: 't:0 u:0,1', b: 't:1 u:2', c: 'nothing', d: 'u:3' })
  })
})

function partitionsRead(topics: Topics, readers: { [memberId: string]: string }): string[] {
  const read = new Set(Object.values(readers).flatMap((letters) => [...letters]))
  return Object.entries(topics)
    .filter(([topic]) => read.has(topic))
    .flatMap(([topic, count]) => Array.from({ length: count }, (_, i) => `${topic}${i}`))
    .sort()
}

function assignedIn(
  shares: ReadonlyMap<string, Partitions>,
  readers: { [memberId: string]: string },
): string[] {
  const assigned: string[] = []
  for (const [memberId, partitions] of shares) {
    for (const [topic, numbers] of partitions) {
      expect(readers[memberId]).toContain(topic)
      for (const number of numbers) assigned.push(`${topic}${number}`)
    }
  }
  return assigned.sort()
}

/** Of all ways to share out, tried one after the other. */
function leastSquares(topics: Topics, readers: readonly string[]): number {
  const partitions = Object.entries(topics).flatMap(([topic, count]) => Array(count).fill(topic))
  const loads = readers.map(() => 0)
  const least = (from: number): number => {
    if (from === partitions.length) return loads.reduce((sum, load) => sum + load ** 2, 0)
    const results = readers.flatMap((letters, i) => {
      if (!letters.includes(partitions[from])) return []
      loads[i] = (loads[i] ?? 0) + 1
      const result = least(from + 1)
      loads[i] = (loads[i] ?? 0) - 1
      return [result]
    })
    return results.length === 0 ? least(from + 1) : Math.min(...results)
  }
  return least(0)
}
