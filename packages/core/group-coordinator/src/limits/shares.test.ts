import { anonymousPrincipal } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { Consumer } from '../testing/consumer.ts'
import { CoordinatorHarness } from '../testing/coordinator-harness.ts'
import type { Holding } from './state-quota.ts'

const maxStateBytes = 200_000
const [alice, bob] = ['User:alice', 'User:bob']

function setUp(sharePercent = 50): CoordinatorHarness {
  const settings = { maxStateBytes, sharePercent, initialRebalanceDelayMs: 0 }
  return new CoordinatorHarness(settings, { assignmentIntervalMs: 0 })
}

/** Creates groups until one is rejected, and returns their number. */
function flood(harness: CoordinatorHarness, principal: string, prefix = principal): number {
  let count = 0
  while (harness.commit(1, { groupId: `${prefix}-${count}`, principal }) === 'ok') count++
  return count
}

function measure(harness: CoordinatorHarness): Holding[] {
  return harness.execute<Holding[]>((core, respond) => respond(core.measure())).result as Holding[]
}

function percentOf(harness: CoordinatorHarness, owner: string): number {
  const held = measure(harness).filter(({ principal }) => principal === owner)
  return (100 * held.reduce((total, { bytes }) => total + bytes, 0)) / maxStateBytes
}

it.each([
  [alice, 50, 50],
  [alice, 100, 100],
  [anonymousPrincipal, 50, 100],
])('%s with a share of %i percent can fill %i percent', (principal, sharePercent, expected) => {
  const harness = setUp(sharePercent)
  flood(harness, principal)
  expect(percentOf(harness, principal)).toBeCloseTo(expected, -1)
})

it('a flood of groups leaves room for the groups of another user', () => {
  const harness = setUp()
  flood(harness, alice)
  expect(harness.join({ principal: alice }).result).toBe(kafkaErrors.COORDINATOR_NOT_AVAILABLE)
  expect(new Consumer(harness, 'a', { principal: alice }).heartbeat()).toBe(
    'COORDINATOR_NOT_AVAILABLE',
  )
  expect(harness.join({ principal: bob }).result).toHaveProperty('generationId', 1)
  flood(harness, bob)
  expect(percentOf(harness, bob)).toBeCloseTo(25, -1)
})

it('beyond its share, a user still rebalances its groups and updates its offsets', () => {
  const harness = setUp()
  const member = { memberId: 'a', principal: alice }
  const assign = (generationId: number, bytes: number) => {
    const assignments = new Map([['a', Buffer.alloc(bytes)]])
    return harness.sync({ ...member, generationId, assignments }).result
  }
  harness.join({ newMemberId: 'a', principal: alice })
  assign(1, 10_000)
  harness.commit(1, { ...member, generationId: 1 })
  flood(harness, alice)
  flood(harness, bob)
  expect(harness.join(member).result).toHaveProperty('generationId', 2)
  harness.advance(1_000)
  expect(assign(2, 10_001)).toBe(kafkaErrors.COORDINATOR_NOT_AVAILABLE)
  expect(assign(2, 10_000)).toHaveProperty('assignment')
  expect(harness.commit(2, { ...member, generationId: 2 })).toBe('ok')
})

it.each([alice, anonymousPrincipal])(
  'at the limit, %s updates its offsets in transactions, within a bound',
  (principal) => {
    const harness = setUp()
    const commit = (producerId: number, request = {}) =>
      harness.commit(2, { principal, producerId: BigInt(producerId), ...request })
    harness.commit(1, { principal })
    flood(harness, principal)
    // These commits take the room that is too small for another group.
    for (let producerId = 0; producerId < 20; producerId++) expect(commit(producerId)).toBe('ok')
    const added = { topic: 'other', topicId: '', partition: 0, offset: 1n, leaderEpoch: -1 }
    const offsets = [{ ...added, metadata: '' }]
    expect(commit(0, { offsets })).toBe('COORDINATOR_NOT_AVAILABLE')
    expect(commit(0, { groupId: 'new' })).toBe('COORDINATOR_NOT_AVAILABLE')
    const outcomes = Array.from({ length: 1_000 }, (_, index) => commit(20 + index))
    expect(outcomes.at(-1)).toBe('COORDINATOR_NOT_AVAILABLE')
    expect(percentOf(harness, principal)).toBeCloseTo(125, 0)
  },
)

it('assignments that overdraw a share do not lock out other users', () => {
  const harness = setUp()
  harness.setTopic('orders', 2_000)
  new Consumer(harness, 'a', { principal: alice }).reconcile()
  harness.advance(1_000)
  expect(percentOf(harness, alice)).toBeGreaterThan(100)
  expect(flood(harness, alice)).toBe(0)
  expect(flood(harness, bob)).toBeGreaterThan(10)
})

it("a user does not take over another's group that exceeds its own share", () => {
  const harness = setUp()
  const protocols = [{ name: 'range', metadata: Buffer.alloc(90_000) }]
  harness.join({ protocols, principal: alice })
  harness.advance(1_000)
  expect(harness.join({ principal: bob }).result).toBe(kafkaErrors.COORDINATOR_NOT_AVAILABLE)
  expect(percentOf(harness, bob)).toBe(0)
})

it('a loaded group is unowned until a user commits to it', () => {
  const harness = setUp()
  const count = flood(harness, alice)
  harness.failOver()
  expect(percentOf(harness, alice)).toBe(0)
  for (let index = 0; index < count; index++)
    expect(harness.commit(2, { groupId: `${alice}-${index}`, principal: alice })).toBe('ok')
  expect(percentOf(harness, anonymousPrincipal)).toBe(0)
  expect(flood(harness, alice, 'more')).toBe(0)
})

const step = fc.record({
  action: fc.constantFrom('commit', 'join', 'invalid', 'consume', 'delete', 'wait', 'failOver'),
  principal: fc.constantFrom(alice, bob, anonymousPrincipal),
  groupId: fc.constantFrom('a', 'b', 'c'),
})

it('the shares add up to the size of the state, and are free again once it is gone', async () => {
  const bytesOf = (harness: CoordinatorHarness) =>
    measure(harness).reduce((sum, { bytes }) => sum + bytes, 0)
  const reference = flood(setUp(), alice)
  const property = fc.property(fc.array(step, { maxLength: 15, size: 'max' }), (steps) => {
    // The scenario is too short to fill a share, so it yields the same state without principals.
    const [shared, unshared] = [setUp(), setUp()]
    for (const [index, { action, groupId, principal }] of steps.entries()) {
      for (const harness of [shared, unshared]) {
        const caller = harness === shared ? { groupId, principal } : { groupId }
        if (action === 'commit') harness.commit(index, caller)
        else if (action === 'join') harness.join(caller)
        else if (action === 'invalid') harness.join({ ...caller, protocols: [] })
        else if (action === 'consume') new Consumer(harness, `c${index}`, caller).heartbeat()
        else if (action === 'wait') harness.advance(30_000)
        else if (action === 'failOver') harness.failOver()
        else harness.execute<undefined>((core, respond) => core.deleteGroup(groupId, respond))
      }
      expect(bytesOf(shared)).toEqual(bytesOf(unshared))
    }
    shared.advance(400_000)
    for (const groupId of ['a', 'b', 'c'])
      shared.execute<undefined>((core, respond) => core.deleteGroup(groupId, respond))
    expect(measure(shared)).toEqual([])
    expect(flood(shared, alice)).toBe(reference)
  })
  await fc.assert(property)
})
