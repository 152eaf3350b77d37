import { zeroTopicId } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { summarizeGroup } from '../idle-group.ts'
import { defaultGroupSettings } from '../settings.ts'
import { Consumer } from '../testing/consumer.ts'
import { CoordinatorHarness, stableGroup, topicIdOf } from '../testing/coordinator-harness.ts'

const days = 24 * 60 * 60_000

describe('committing', () => {
  it('accepts commits from members, and from non-members while the group is empty', () => {
    const harness = new CoordinatorHarness()
    expect(harness.commit(1)).toBe('ok')
    stableGroup(harness, ['a'])
    expect(harness.commit(2)).toBe('UNKNOWN_MEMBER_ID')
    expect(harness.commit(2, { memberId: 'x', generationId: 1 })).toBe('UNKNOWN_MEMBER_ID')
    expect(harness.commit(2, { memberId: 'a', generationId: 0 })).toBe('ILLEGAL_GENERATION')
    expect(harness.committed()).toBe(1)
    expect(harness.commit(2, { memberId: 'a', generationId: 1 })).toBe('ok')
    expect(harness.committed()).toBe(2)
  })

  it('accepts commits during a rebalance until the join phase completes', () => {
    const harness = new CoordinatorHarness()
    stableGroup(harness, ['a'])
    harness.join({ newMemberId: 'b' })
    expect(harness.commit(5, { memberId: 'a', generationId: 1 })).toBe('ok')
    harness.join({ memberId: 'a' })
    expect(harness.commit(6, { memberId: 'a', generationId: 1 })).toBe('ILLEGAL_GENERATION')
    expect(harness.commit(6, { memberId: 'a', generationId: 2 })).toBe('REBALANCE_IN_PROGRESS')
  })

  it('rejects a member commit to an unknown group', () => {
    expect(new CoordinatorHarness().commit(1, { memberId: 'a', generationId: 1 })).toBe(
      'ILLEGAL_GENERATION',
    )
  })

  it('rejects offsets with oversized metadata and commits the rest', () => {
    const harness = new CoordinatorHarness({ maxOffsetMetadataBytes: 3 })
    const offset = { topic: 'orders', topicId: '', offset: 1n, leaderEpoch: -1 }
    const offsets = [
      { ...offset, partition: 0, metadata: 'four' },
      { ...offset, partition: 1, metadata: 'yes' },
    ]
    expect(harness.commit(0, { offsets })).toBe('OFFSET_METADATA_TOO_LARGE,ok')
    expect([harness.committed(0), harness.committed(1)]).toEqual([undefined, 1])
  })

  it('survives coordinator failover', () => {
    const harness = new CoordinatorHarness()
    harness.commit(1)
    harness.commit(3)
    harness.failOver()
    expect(harness.committed()).toBe(3)
    expect(harness.state).toBe('Empty')
  })
})

describe('expiry', () => {
  it('retains offsets while the group is active, and for seven days afterwards (KIP-211)', () => {
    const harness = new CoordinatorHarness()
    stableGroup(harness, ['a'])
    harness.commit(1, { memberId: 'a', generationId: 1 })
    for (let elapsedMs = 0; elapsedMs < 8 * days; elapsedMs += 9_000) {
      harness.advance(9_000)
      harness.heartbeat('a')
    }
    harness.leave('a')
    harness.advance(6 * days)
    expect(harness.committed()).toBe(1)
    harness.advance(days + 600_000)
    expect(harness.committed()).toBeUndefined()
    expect(harness.state).toBe('none')
    harness.failOver()
    expect(harness.state).toBe('none')
  })

  it('measures retention from the commit time for a group without members', () => {
    const harness = new CoordinatorHarness()
    harness.commit(1)
    harness.advance(4 * days)
    harness.commit(2)
    harness.advance(5 * days)
    expect(harness.committed()).toBe(2)
    harness.advance(3 * days)
    expect(harness.committed()).toBeUndefined()
  })

  it.each(['classic', 'consumer'])('retains a commit to an empty %s group in full', (protocol) => {
    const harness = new CoordinatorHarness()
    if (protocol === 'classic') stableGroup(harness, ['a'])
    else new Consumer(harness, 'a').heartbeat()
    harness.commit(1, { memberId: 'a', generationId: protocol === 'classic' ? 1 : 2 })
    harness.advance(6 * days)
    expect(harness.commit(2)).toBe('ok')
    harness.advance(6 * days)
    expect(harness.committed()).toBe(2)
    harness.advance(2 * days)
    expect(harness.committed()).toBeUndefined()
  })

  it('honors the retention time of older OffsetCommit versions', () => {
    const harness = new CoordinatorHarness()
    harness.commit(1, { retentionMs: 3_600_000n })
    harness.advance(3_000_000)
    expect(harness.committed()).toBe(1)
    harness.advance(1_200_001)
    expect(harness.committed()).toBeUndefined()
  })
})

describe('an offset without a topic id', () => {
  const topicId = topicIdOf('orders')
  const isIdle = (harness: CoordinatorHarness) =>
    harness.execute((coordinator, respond) => respond(coordinator.isIdle('g'))).result

  function setup(): CoordinatorHarness {
    const harness = new CoordinatorHarness()
    harness.topics.set('orders', { topicId, partitions: { length: 1 } })
    const offset = { topic: 'orders', partition: 0, offset: 1n, leaderEpoch: -1, metadata: '' }
    harness.commit(1, { retentionMs: BigInt(days), offsets: [{ ...offset, topicId: zeroTopicId }] })
    return harness
  }

  it('keeps its group in use until the load has rewritten it', () => {
    const harness = setup()
    const { records } = harness
    expect(isIdle(harness)).toBe(false)
    expect(summarizeGroup(records, 0, defaultGroupSettings).idleSinceMs).toBeUndefined()
    const expected = { ...records[0]?.value, topicId }
    harness.failOver()
    expect(isIdle(harness)).toBe(true)
    harness.compact()
    expect(records.map(({ value }) => value)).toEqual([expected])
    expect(summarizeGroup(records, 0, defaultGroupSettings).idleSinceMs).toBeDefined()
  })

  it('is deleted if its topic is', () => {
    const harness = setup()
    harness.topics.clear()
    harness.failOver()
    expect(harness.committed()).toBeUndefined()
  })

  it.each([
    [true, 2],
    [false, 1],
  ])('is rewritten only after an open transaction (commit: %s)', (isCommit, expected) => {
    const harness = setup()
    harness.commit(2, { producerId: 7n })
    harness.execute((coordinator) => coordinator.deleteOrphanedOffsets('g'))
    harness.execute((coordinator) => coordinator.completeTransaction(7n, isCommit))
    harness.advance(defaultGroupSettings.retentionCheckMs)
    expect([harness.committed(), isIdle(harness)]).toEqual([expected, true])
  })
})

describe('deletion', () => {
  it('removes the offsets of a deleted topic', () => {
    const harness = new CoordinatorHarness()
    harness.commit(1)
    harness.deletedTopics.add(topicIdOf('orders'))
    harness.execute((coordinator) => coordinator.deleteOrphanedOffsets('g'))
    harness.deletedTopics.clear()
    expect(harness.committed()).toBeUndefined()
    harness.failOver()
    expect(harness.committed()).toBeUndefined()
  })

  it('removes an offset with a retention time whose topic was recreated before the load', () => {
    const harness = new CoordinatorHarness()
    harness.commit(1, { retentionMs: 3_600_000n })
    harness.deletedTopics.add(topicIdOf('orders'))
    harness.topics.set('orders', { topicId: topicIdOf('recreated'), partitions: { length: 1 } })
    harness.failOver()
    expect(harness.committed()).toBeUndefined()
  })

  it('rejects a non-empty group', () => {
    const harness = new CoordinatorHarness()
    stableGroup(harness, ['a'])
    harness.commit(1, { memberId: 'a', generationId: 1 })
    const remove = () =>
      harness.execute((coordinator, respond) => coordinator.deleteGroup('g', respond)).result
    expect(remove()).toMatchObject({ name: 'NON_EMPTY_GROUP' })
    harness.leave('a')
    expect(remove()).toBeUndefined()
    expect(harness.committed()).toBeUndefined()
    expect(remove()).toMatchObject({ name: 'GROUP_ID_NOT_FOUND' })
  })
})
