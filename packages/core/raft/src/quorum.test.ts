import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { majority, reachedByMajority, tally } from './quorum.ts'

const names = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i']
const voterSets = fc.uniqueArray(fc.constantFrom(...names), { minLength: 1 })

function isMajority(subset: readonly string[], voters: readonly string[]): boolean {
  return subset.filter((value) => voters.includes(value)).length * 2 > voters.length
}

function subsetsOf([first, ...rest]: readonly string[]): string[][] {
  if (first === undefined) return [[]]
  return subsetsOf(rest).flatMap((subset) => [subset, [first, ...subset]])
}

describe('majorities', () => {
  it.each([
    [1, 1],
    [2, 2],
    [3, 2],
    [4, 3],
    [5, 3],
    [6, 4],
    [7, 4],
  ])('of %i voters have size %i', (count, expected) => expect(majority(count)).toBe(expected))

  it('have the smallest size that guarantees overlap', async () => {
    await fc.assert(
      fc.property(voterSets, (voters) => {
        expect(majority(voters.length) * 2).toBeGreaterThan(voters.length)
        expect((majority(voters.length) - 1) * 2).toBeLessThanOrEqual(voters.length)
      }),
    )
  })

  it('overlap when one voter is added or removed (Raft thesis §4.1)', async () => {
    await fc.assert(
      fc.property(voterSets, ([added = '', ...voters]) => {
        fc.pre(voters.length > 0)
        const expanded = [...voters, added]
        const expandedMajorities = subsetsOf(expanded).filter(
          (subset) => subset.length === majority(expanded.length),
        )
        for (const one of subsetsOf(voters).filter(
          (subset) => subset.length === majority(voters.length),
        )) {
          for (const other of expandedMajorities)
            expect(one.some((voter) => other.includes(voter))).toBe(true)
        }
      }),
      { numRuns: 20 },
    )
  })

  it('may be disjoint when two voters are added at once', () => {
    const [before, after] = [
      ['a', 'b', 'c'],
      ['a', 'b', 'c', 'd', 'e'],
    ]
    expect(isMajority(['a', 'b'], before)).toBe(true)
    expect(isMajority(['c', 'd', 'e'], after)).toBe(true)
  })
})

describe('reachedByMajority', () => {
  it('is the largest value that more than half of the voters have reached', async () => {
    await fc.assert(
      fc.property(
        voterSets,
        fc.array(fc.nat(12), { minLength: 9, maxLength: 9 }),
        (voters, values) => {
          const reached = (voter: string) => values[names.indexOf(voter)] as number
          const isReached = (value: number) =>
            isMajority(
              voters.filter((voter) => reached(voter) >= value),
              voters,
            )
          const expected = [...values, 0].filter(isReached).sort((a, b) => b - a)[0]
          expect(reachedByMajority(voters, reached)).toBe(expected)
          expect(reachedByMajority(voters, (voter) => BigInt(reached(voter)))).toBe(
            BigInt(expected ?? 0),
          )
        },
      ),
    )
  })

  it('is undefined without voters', () => {
    expect(reachedByMajority([], () => 7)).toBeUndefined()
  })
})

describe('tally', () => {
  const ballots = fc.array(fc.record({ from: fc.constantFrom(...names), granted: fc.boolean() }))

  it('is won with a majority, lost once a majority is impossible, and open otherwise', async () => {
    await fc.assert(
      fc.property(voterSets, ballots, (voters, list) => {
        const votes = new Map(list.map(({ from, granted }) => [from, granted]))
        const granted = voters.filter((voter) => votes.get(voter) === true)
        const possible = voters.filter((voter) => votes.get(voter) !== false)
        const expected = isMajority(granted, voters)
          ? 'won'
          : isMajority(possible, voters)
            ? 'open'
            : 'lost'
        expect(tally(voters, votes)).toBe(expected)
      }),
    )
  })

  it('two candidates cannot both win the same election', async () => {
    await fc.assert(
      fc.property(voterSets, ballots, (voters, list) => {
        const votes = new Map(list.map(({ from, granted }) => [from, granted]))
        const others = new Map([...votes].map(([from, granted]) => [from, !granted]))
        expect(
          [tally(voters, votes), tally(voters, others)].filter((value) => value === 'won').length,
        ).toBeLessThan(2)
      }),
    )
  })
})
