import { describe, expect, it } from 'vitest'
import { type IsrProposal, IsrState } from './isr-state.ts'

function isrState(...isr: number[]): IsrState {
  return new IsrState({ partitionEpoch: 12, isr })
}

const propose = (state: IsrState, ...members: number[]) =>
  state.propose(members, false) as IsrProposal

describe('maximal ISR (KIP-497)', () => {
  it.each([
    ['being added', [1, 2], [1, 2, 3]],
    ['being removed', [1, 2, 3], [1, 2]],
  ])('includes a replica that is %s', (_, before, after) => {
    const state = isrState(...before)
    propose(state, ...after)
    expect([...state.maximal].sort()).toEqual([1, 2, 3])
    expect(state.members).toEqual(before)
    state.update({ partitionEpoch: 13, isr: after })
    expect(state.maximal).toEqual(after)
  })

  it('includes every replica proposed in the current partition epoch', () => {
    const state = isrState(1)
    state.onProposalFailed(propose(state, 1, 2))
    state.onProposalFailed(propose(state, 1, 3))
    expect(state.maximal).toEqual([1, 2, 3])
    expect(state.hasUncommittedMembers).toBe(true)
    expect(state.update({ partitionEpoch: 13, isr: [1, 3] })).toBe(true)
    expect(state.maximal).toEqual([1, 3])
    expect(state.hasUncommittedMembers).toBe(false)
  })

  it('allows one proposal in flight at a time (KAFKA testSingleInFlightAlterIsr)', () => {
    const state = isrState(1, 2)
    const proposal = propose(state, 1, 2, 3)
    expect(state.isPending).toBe(true)
    expect(() => state.propose([1], false)).toThrow('second proposal')
    state.onProposalFailed(proposal)
    expect(state.isPending).toBe(false)
  })

  it('ignores the failure of an earlier proposal', () => {
    const state = isrState(1, 2)
    const first = propose(state, 1, 2, 3)
    state.onProposalFailed(first)
    propose(state, 1)
    state.onProposalFailed(first)
    expect(state.isPending).toBe(true)
  })

  it('ignores state without a newer partition epoch', () => {
    const state = isrState(1, 2)
    propose(state, 1, 2, 3)
    expect(state.update({ partitionEpoch: 12, isr: [1] })).toBe(false)
    expect(state.update({ partitionEpoch: 11, isr: [1] })).toBe(false)
    expect(state.maximal).toEqual([1, 2, 3])
    expect(state.isPending).toBe(true)
  })
})

describe('a rejected proposal', () => {
  it('may still commit as a duplicate until the partition epoch advances (model seed 65267)', () => {
    const state = isrState(0, 2)
    // Broker 1 is fenced: INELIGIBLE_REPLICA. Unfencing it later does not change the partition
    // epoch.
    state.onProposalFailed(propose(state, 0, 2, 1))
    // Kafka drops broker 1 here and commits without it; a delayed duplicate of the request then
    // adds it to the ISR.
    expect(state.maximal).toEqual([0, 2, 1])
    // The leader bumps the partition epoch to fence the duplicate.
    expect(state.propose([0, 2], false)).toEqual({
      partitionEpoch: 12,
      members: [0, 2],
      hasFlushed: false,
      bump: true,
    })
    expect(state.maximal).toEqual([0, 2, 1])
    state.update({ partitionEpoch: 13, isr: [0, 2] })
    expect(state.maximal).toEqual([0, 2])
    expect(state.propose([0, 2], false)).toBeUndefined()
  })

  it('needs no bump if the next proposal advances the epoch anyway', () => {
    const state = isrState(0, 2)
    state.onProposalFailed(propose(state, 0, 2, 1))
    expect(state.propose([0], false)).toMatchObject({ members: [0], bump: false })
  })
})

it('makes no proposal when nothing would change', () => {
  const state = isrState(1, 2)
  expect(state.propose([2, 1], false)).toBeUndefined()
  expect(state.propose([2, 1], true)).toMatchObject({ hasFlushed: true, bump: false })
})
