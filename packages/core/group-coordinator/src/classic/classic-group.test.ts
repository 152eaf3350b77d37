import { isError } from '@naru/model'
import { describe, expect, it } from 'vitest'
import {
  CoordinatorHarness,
  type PendingResponse,
  protocol,
  stableGroup,
} from '../testing/coordinator-harness.ts'
import type { JoinedGroup } from './classic-member.ts'

function joined({ result }: PendingResponse<JoinedGroup>): JoinedGroup {
  if (result === undefined || isError(result))
    throw new Error(`Expected a successful JoinGroup response, got ${result?.name}`)
  return result
}

const errorOf = ({ result }: PendingResponse<object>) => (isError(result) ? result.name : undefined)

describe('JoinGroup', () => {
  it('delays the initial rebalance while members keep joining (KIP-134)', () => {
    const harness = new CoordinatorHarness()
    const first = harness.join()
    harness.advance(2_999)
    expect(first.result).toBeUndefined()
    const second = harness.join()
    harness.advance(2_999)
    expect(first.result).toBeUndefined()
    harness.advance(2)
    expect(joined(first)).toMatchObject({ generationId: 1, leaderId: 'm1' })
    expect(joined(first).members.map(({ memberId }) => memberId)).toEqual(['m1', 'm2'])
    expect(joined(second)).toMatchObject({ generationId: 1, leaderId: 'm1', members: [] })
  })

  it('caps the initial delay at the rebalance timeout', () => {
    const harness = new CoordinatorHarness()
    const first = harness.join({ rebalanceTimeoutMs: 4_000 })
    harness.advance(2_000)
    harness.join({ rebalanceTimeoutMs: 4_000 })
    harness.advance(2_000)
    expect(joined(first).members).toHaveLength(2)
  })

  it('requires a member id before adding a member (KIP-394)', () => {
    const harness = new CoordinatorHarness({ initialRebalanceDelayMs: 0 })
    expect(errorOf(harness.join({ requireKnownMemberId: true }))).toBe('MEMBER_ID_REQUIRED')
    expect(joined(harness.join({ memberId: 'm1', requireKnownMemberId: true })).memberId).toBe('m1')
    expect(errorOf(harness.join({ memberId: 'unknown' }))).toBe('UNKNOWN_MEMBER_ID')
  })

  it('completes the rebalance after a pending member expires', () => {
    const harness = new CoordinatorHarness({ initialRebalanceDelayMs: 0 })
    stableGroup(harness, ['a'])
    harness.join({ requireKnownMemberId: true })
    const rejoin = harness.join({ memberId: 'a' })
    expect(rejoin.result).toBeUndefined()
    harness.advance(10_000)
    expect(joined(rejoin).generationId).toBe(2)
  })

  it('selects the most preferred protocol that all members support', () => {
    const harness = new CoordinatorHarness()
    const names = [
      ['a', 'b', 'c'],
      ['c', 'b'],
      ['b', 'c'],
      ['x', 'c', 'b'],
    ]
    const members = names.map((entry) =>
      harness.join({ protocols: entry.map((name) => protocol(name)) }),
    )
    harness.advance(10_000)
    expect(members.map((entry) => joined(entry).protocolName)).toEqual(['b', 'b', 'b', 'b'])
  })

  it.each([
    ['shares no protocol', { protocols: [protocol('other')] }],
    ['has a different protocol type', { protocolType: 'connect' }],
  ])('rejects a member that %s', (_, request) => {
    const harness = new CoordinatorHarness()
    stableGroup(harness, ['a'])
    expect(errorOf(harness.join(request))).toBe('INCONSISTENT_GROUP_PROTOCOL')
    expect(harness.state).toBe('Stable')
  })

  it('rejects an invalid session timeout and members beyond group.max.size (KIP-389)', () => {
    const harness = new CoordinatorHarness({ maxMembers: 1 })
    expect(errorOf(harness.join({ sessionTimeoutMs: 5_999 }))).toBe('INVALID_SESSION_TIMEOUT')
    stableGroup(harness, ['a'])
    expect(errorOf(harness.join())).toBe('GROUP_MAX_SIZE_REACHED')
  })

  it('resends the response when a follower rejoins, and rebalances when the leader rejoins', () => {
    const harness = new CoordinatorHarness({ initialRebalanceDelayMs: 0 })
    stableGroup(harness, ['a'])
    harness.join({ newMemberId: 'b' })
    harness.join({ memberId: 'a' })
    harness.sync({ memberId: 'a', generationId: 2 })
    expect(joined(harness.join({ memberId: 'b' })).generationId).toBe(2)
    expect(harness.state).toBe('Stable')
    harness.join({ memberId: 'a' })
    expect(harness.state).toBe('PreparingRebalance')
  })
})

describe('SyncGroup', () => {
  it("distributes the leader's assignments regardless of request order", () => {
    const harness = new CoordinatorHarness()
    for (const newMemberId of ['a', 'b', 'c']) harness.join({ newMemberId })
    harness.advance(10_000)
    const early = harness.sync({ memberId: 'b' })
    expect(early.result).toBeUndefined()
    const assignments = new Map([
      ['a', Buffer.from('for a')],
      ['b', Buffer.from('for b')],
    ])
    const leader = harness.sync({ memberId: 'a', assignments })
    expect(leader.result).toMatchObject({ assignment: Buffer.from('for a') })
    expect(early.result).toMatchObject({ assignment: Buffer.from('for b') })
    // A member that the leader omitted receives an empty assignment.
    expect(harness.sync({ memberId: 'c' }).result).toMatchObject({ assignment: Buffer.alloc(0) })
  })

  it.each([
    [{ memberId: 'x' }, 'UNKNOWN_MEMBER_ID'],
    [{ memberId: 'a', generationId: 7 }, 'ILLEGAL_GENERATION'],
    [{ memberId: 'a', protocolName: 'other' }, 'INCONSISTENT_GROUP_PROTOCOL'],
    [{ memberId: 'a', protocolType: 'connect' }, 'INCONSISTENT_GROUP_PROTOCOL'],
  ])('rejects %o', (request, error) => {
    const harness = new CoordinatorHarness()
    stableGroup(harness, ['a'])
    expect(errorOf(harness.sync(request))).toBe(error)
  })

  it('fails pending requests when a new rebalance starts', () => {
    const harness = new CoordinatorHarness()
    for (const newMemberId of ['a', 'b']) harness.join({ newMemberId })
    harness.advance(10_000)
    const waiting = harness.sync({ memberId: 'b' })
    harness.join({ newMemberId: 'c' })
    expect(errorOf(waiting)).toBe('REBALANCE_IN_PROGRESS')
    expect(errorOf(harness.sync({ memberId: 'a' }))).toBe('REBALANCE_IN_PROGRESS')
  })

  it('removes a member that heartbeats but never sends SyncGroup', () => {
    const harness = new CoordinatorHarness()
    for (const newMemberId of ['a', 'b']) harness.join({ newMemberId, rebalanceTimeoutMs: 30_000 })
    harness.advance(10_000)
    harness.sync({ memberId: 'a' })
    for (let i = 0; i < 5; i++) {
      harness.advance(5_000)
      expect([harness.heartbeat('a'), harness.heartbeat('b')]).toEqual(['ok', 'ok'])
    }
    harness.advance(5_000)
    expect([harness.heartbeat('a'), harness.heartbeat('b')]).toEqual([
      'REBALANCE_IN_PROGRESS',
      'UNKNOWN_MEMBER_ID',
    ])
  })
})

describe('liveness', () => {
  it('removes a member whose session expires', () => {
    const harness = new CoordinatorHarness()
    stableGroup(harness, ['a', 'b'])
    harness.advance(6_000)
    expect(harness.heartbeat('a')).toBe('ok')
    harness.advance(6_000)
    expect(harness.heartbeat('a')).toBe('REBALANCE_IN_PROGRESS')
    expect(harness.heartbeat('b')).toBe('UNKNOWN_MEMBER_ID')
    expect(joined(harness.join({ memberId: 'a' })).members).toHaveLength(1)
    expect(harness.heartbeat('a', 1)).toBe('ILLEGAL_GENERATION')
  })

  it('does not expire a member that is awaiting its JoinGroup response', () => {
    const harness = new CoordinatorHarness()
    stableGroup(harness, ['a', 'b'])
    const waiting = harness.join({ memberId: 'a' })
    for (let i = 0; i < 10; i++) {
      harness.advance(5_000)
      harness.heartbeat('b')
    }
    expect(waiting.result).toBeUndefined()
    harness.join({ memberId: 'b' })
    expect(joined(waiting).generationId).toBe(2)
  })

  it('removes members that miss the rebalance timeout', () => {
    const harness = new CoordinatorHarness()
    stableGroup(harness, ['a', 'b'])
    const waiting = harness.join({ memberId: 'b', protocols: [protocol('range', 'more')] })
    for (let i = 0; i < 12; i++) {
      harness.heartbeat('a')
      harness.advance(5_000)
    }
    expect(joined(waiting)).toMatchObject({ generationId: 2, leaderId: 'b' })
    expect(harness.heartbeat('a')).toBe('UNKNOWN_MEMBER_ID')
  })

  it('persists an empty generation when the last member leaves', () => {
    const harness = new CoordinatorHarness()
    stableGroup(harness, ['a'])
    expect(harness.leave('a').result).toEqual([undefined])
    expect(harness.state).toBe('Empty')
    expect(harness.records.at(-1)).toMatchObject({ value: { generation: 2, members: [] } })
    expect(harness.leave('a').result).toMatchObject([{ name: 'UNKNOWN_MEMBER_ID' }])
  })
})

describe('static members (KIP-345)', () => {
  const restart = (harness: CoordinatorHarness, request = {}) =>
    harness.join({ groupInstanceId: 'one', newMemberId: 'one-2', ...request })

  function groupWithStaticMember(): CoordinatorHarness {
    const harness = new CoordinatorHarness()
    harness.join({ groupInstanceId: 'one', newMemberId: 'one-1' })
    harness.join({ newMemberId: 'b' })
    harness.advance(10_000)
    harness.sync({ memberId: 'b' })
    const assignments = new Map([['one-1', Buffer.from('mine')]])
    harness.sync({ memberId: 'one-1', groupInstanceId: 'one', assignments })
    return harness
  }

  it('rejoin after a restart without a rebalance, and fence the old member id', () => {
    const harness = groupWithStaticMember()
    const rejoin = joined(restart(harness))
    expect(rejoin).toMatchObject({ generationId: 1, leaderId: 'one-2', skipsAssignment: true })
    expect(harness.heartbeat('b')).toBe('ok')
    expect(harness.heartbeat('one-1', 1, 'one')).toBe('FENCED_INSTANCE_ID')
    const synced = harness.sync({ memberId: 'one-2', groupInstanceId: 'one' })
    expect(synced.result).toMatchObject({ assignment: Buffer.from('mine') })
  })

  describe('of a large group', () => {
    const protocols = [{ name: 'range', metadata: Buffer.alloc(200_000) }]
    const instanceIds = Array.from({ length: 100 }, (_, index) => `instance-${index}`)

    function largeGroup(): CoordinatorHarness {
      const harness = new CoordinatorHarness()
      for (const groupInstanceId of instanceIds)
        harness.join({ groupInstanceId, protocols, sessionTimeoutMs: 600_000 })
      harness.advance(6_000)
      for (const [index] of instanceIds.entries()) harness.sync({ memberId: `m${index + 1}` })
      return harness
    }

    it('restart one after another without a rebalance', () => {
      const harness = largeGroup()
      for (const groupInstanceId of instanceIds) {
        const request = { groupInstanceId, protocols, sessionTimeoutMs: 600_000 }
        expect(joined(harness.join(request))).toMatchObject({ generationId: 1 })
        harness.advance(3_000)
      }
    })

    it('rebalance if they restart at once, instead of storing the group for each', () => {
      const harness = largeGroup()
      const joins = instanceIds.map((groupInstanceId) =>
        harness.join({ groupInstanceId, protocols }),
      )
      expect(harness.records).toHaveLength(1 + 3)
      for (const join of joins.slice(0, 3))
        harness.join({ memberId: joined(join).memberId, protocols })
      expect(joins.slice(3).map((join) => joined(join).generationId)).toEqual(Array(97).fill(2))
    })
  })

  it('are not reported as leader if they cannot skip assignment (KIP-814)', () => {
    const rejoin = joined(restart(groupWithStaticMember(), { canSkipAssignment: false }))
    expect(rejoin).toMatchObject({ leaderId: 'one-1', skipsAssignment: false, members: [] })
  })

  it('stay in the group after missing a rebalance', () => {
    const harness = groupWithStaticMember()
    harness.join({ memberId: 'b' })
    harness.join({ newMemberId: 'c' })
    for (let i = 0; i < 12; i++) {
      harness.heartbeat('one-1', 1, 'one')
      harness.advance(5_000)
    }
    expect(harness.heartbeat('one-1', 2, 'one')).toBe('ok')
  })

  it('can be removed by instance id', () => {
    const harness = groupWithStaticMember()
    expect(harness.leave('', 'one').result).toEqual([undefined])
    expect(harness.heartbeat('one-1', 1, 'one')).toBe('UNKNOWN_MEMBER_ID')
  })
})

describe('coordinator failover', () => {
  it('restores the persisted generation and restarts session timeouts', () => {
    const harness = new CoordinatorHarness()
    stableGroup(harness, ['a', 'b'])
    harness.advance(9_000)
    harness.failOver()
    harness.advance(9_000)
    expect([harness.heartbeat('a'), harness.heartbeat('b')]).toEqual(['ok', 'ok'])
    expect(harness.sync({ memberId: 'b' }).result).toMatchObject({ assignment: Buffer.from('b') })
    harness.advance(10_000)
    expect(harness.heartbeat('a')).toBe('UNKNOWN_MEMBER_ID')
  })

  it('drops members that had not completed their join', () => {
    const harness = new CoordinatorHarness()
    harness.join({ newMemberId: 'a' })
    harness.failOver()
    expect(errorOf(harness.join({ memberId: 'a' }))).toBe('UNKNOWN_MEMBER_ID')
  })
})
