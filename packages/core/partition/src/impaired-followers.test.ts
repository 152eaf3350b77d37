import { impairments } from '@naru/model'
import { describe, expect, it } from 'vitest'
import type { PartitionRegistration } from './cluster-state.ts'
import { maxLagMs, TestLeader } from './testing/leader.ts'

const { degraded, stalled } = impairments

/** A leader whose followers 2 and 3 have its whole log. */
function caughtUp(changes: Partial<PartitionRegistration> = {}) {
  const test = new TestLeader(changes, { endOffset: 10n })
  return { test, second: test.follow(2, 10n), third: test.follow(3, 10n) }
}

/** Commits the leader's proposals, and returns the ISR at which they end. */
function settle(test: TestLeader): number[] {
  test.leader.brokersChanged(test.nowMs)
  for (let round = 0; round < 3; round++) {
    const proposal = test.propose()
    if (proposal === undefined) return test.leader.isr.members.toSorted()
    test.updateRegistration({ isr: proposal.members })
  }
  throw new Error('The ISR does not settle')
}

describe('impaired followers (D21)', () => {
  it('commits without a demoted follower, and takes it back once it is reinstated', () => {
    const { test, second, third } = caughtUp()
    test.demoted.set(3, degraded)
    expect(settle(test)).toEqual([1, 2])
    test.write(20n)
    test.acknowledge(second, 20n)
    expect(test.leader.highWatermark).toBe(20n)
    test.acknowledge(third, 20n)
    expect(settle(test)).toEqual([1, 2])
    test.demoted.clear()
    expect(settle(test)).toEqual([1, 2, 3])
  })

  it('takes a demoted follower back when another follower fails', () => {
    const { test } = caughtUp({ isr: [1, 2] })
    test.demoted.set(3, degraded)
    test.inactive.add(2)
    test.updateRegistration({ isr: [1] })
    expect(settle(test)).toEqual([1, 3])
  })

  it('takes a demoted follower back to let the leader shut down', () => {
    const { test } = caughtUp({ isr: [1], minIsr: 1 })
    test.demoted.set(2, degraded).set(3, stalled)
    expect(settle(test)).toEqual([1])
    test.inactive.add(1)
    expect(settle(test)).toEqual([1, 2])
  })

  it('takes a demoted follower back to let a reassignment finish', () => {
    const { test } = caughtUp({ isr: [1, 3] })
    test.demoted.set(2, degraded)
    test.updateRegistration({ removingReplicas: [3] })
    expect(settle(test)).toEqual([1, 2, 3])
  })

  it('replaces an unreachable follower with a slow one', () => {
    const { test } = caughtUp({ isr: [1, 2] })
    test.demoted.set(3, degraded)
    test.unreachable.add(2)
    expect(settle(test)).toEqual([1, 3])
  })

  it('settles on at least minIsr members for every combination of impairments', () => {
    const states = ['none', 'degraded', 'readOnly', 'stalled', 'unreachable'] as const
    const pairs = states.flatMap((second) => states.map((third) => [second, third]))
    for (const minIsr of [1, 2, 3]) {
      for (const isr of [[1], [1, 2], [1, 3], [1, 2, 3]]) {
        for (const pair of pairs) {
          const { test } = caughtUp({ minIsr, isr })
          for (const [index, state] of pair.entries()) {
            if (state === 'unreachable') test.unreachable.add(index + 2)
            else test.demoted.set(index + 2, impairments[state])
          }
          const healthy = [2, 3].filter((id) => pair[id - 2] === 'none')
          const members = settle(test)
          expect(members).toEqual(expect.arrayContaining([1, ...healthy]))
          expect(members.length).toBeGreaterThanOrEqual(minIsr)
          if (healthy.length > 0 && healthy.length + 1 >= minIsr)
            expect(members).toEqual([1, ...healthy])
        }
      }
    }
  })
})

describe('a move between two shards of a host', () => {
  /** The ISR that is proposed when broker 3 can take over from broker 1, and broker 2 is lost. */
  function proposedIsr(minIsr: number, siblings: readonly number[]) {
    const { test } = caughtUp({ isr: [1, 2], removingReplicas: [1], minIsr })
    for (const id of siblings) test.siblings.add(id)
    test.leader.markDisconnected(2, test.nowMs)
    return test.propose()?.members
  }

  it('keeps an impaired follower that is needed for minIsr (D21)', () => {
    expect(proposedIsr(2, [1, 3])).toEqual([1, 2, 3])
    expect(proposedIsr(2, [])).toEqual([1, 3])
  })

  it('keeps the last follower on another host (D22)', () => {
    expect(proposedIsr(1, [1, 3])).toEqual([1, 2, 3])
  })
})

describe('the last follower (D22)', () => {
  it('stays although the leader reaches neither follower and minIsr is 1', () => {
    const { test } = caughtUp({ minIsr: 1 })
    test.unreachable.add(2)
    expect(settle(test)).toEqual([1, 3])
    test.unreachable.add(3)
    expect(settle(test)).toEqual([1, 3])
  })

  it('leaves at once if the fault is known to be its own', () => {
    const { test } = caughtUp({ minIsr: 1 })
    test.demoted.set(2, stalled).set(3, stalled)
    expect(settle(test)).toEqual([1])
  })

  it('leaves for lag after 10 s, however short replica.lag.time.max.ms is', () => {
    const { test } = caughtUp({ minIsr: 1 })
    test.write(20n)
    test.leader.tick(test.nowMs)
    test.nowMs = maxLagMs + 1
    test.leader.tick(test.nowMs)
    expect(test.propose()).toBeUndefined()
    test.nowMs = 10_001
    test.leader.tick(test.nowMs)
    expect(test.propose()?.members).toEqual([1])
  })
})
