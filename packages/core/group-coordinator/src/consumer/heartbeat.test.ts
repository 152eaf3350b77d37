import { describe, expect, it } from 'vitest'
import { Consumer, formatPartitions } from '../testing/consumer.ts'
import { CoordinatorHarness, topicIdOf } from '../testing/coordinator-harness.ts'
import type { ConsumerHeartbeat } from './heartbeat-request.ts'
import { countPartitions, noPartitions, type Partitions } from './partitions.ts'

/** By default, recomputes the target assignment on every change. */
function createHarness(
  topics: { [name: string]: number } = { orders: 4 },
  consumer = {},
): CoordinatorHarness {
  const harness = new CoordinatorHarness({}, { assignmentIntervalMs: 0, ...consumer })
  for (const [name, partitions] of Object.entries(topics)) harness.setTopic(name, partitions)
  return harness
}

const orders = (...partitions: number[]): Partitions =>
  new Map([[topicIdOf('orders'), new Set(partitions)]])

describe('joining', () => {
  it('assigns all partitions to the first member at the group epoch', () => {
    const member = new Consumer(createHarness(), 'a')
    expect(member.heartbeat()).toBe('2 orders:0,1,2,3')
    expect(member.heartbeat()).toBe('2')
  })

  it.each<[string, Partial<ConsumerHeartbeat>]>([
    ['an empty member id', { memberId: '' }],
    ['an invalid epoch', { memberEpoch: -3 }],
    ['the static leave epoch but no instance id', { memberEpoch: -2 }],
    ['an empty instance id', { instanceId: '' }],
    ['an empty rack id', { rackId: '' }],
    ['no rebalance timeout', { rebalanceTimeoutMs: -1 }],
    ['no subscription', { topicNames: null }],
    ['null owned partitions', { owned: null }],
    ['non-empty owned partitions', { owned: orders(1) }],
  ])('rejects a first heartbeat with %s', (_, request) => {
    const harness = createHarness()
    expect(new Consumer(harness, 'a').heartbeat(request)).toBe('INVALID_REQUEST')
    expect(harness.records).toEqual([])
  })

  it('rejects an unknown assignor with a message', () => {
    const member = new Consumer(createHarness(), 'a')
    const joinFields = { rebalanceTimeoutMs: 1, topicNames: [], owned: noPartitions }
    expect(member.send({ ...joinFields, assignor: 'mine' })).toMatchObject({
      name: 'UNSUPPORTED_ASSIGNOR',
      message: 'ServerAssignor mine is not supported. Supported assignors: uniform, range',
    })
  })

  it('rejects unknown groups and unknown members', () => {
    const harness = createHarness()
    expect(new Consumer(harness, 'a').heartbeat({ memberEpoch: 5 })).toBe('GROUP_ID_NOT_FOUND')
    expect(new Consumer(harness, 'a').leave()).toBe('GROUP_ID_NOT_FOUND')
    new Consumer(harness, 'a').heartbeat()
    expect(new Consumer(harness, 'b').heartbeat({ memberEpoch: 5 })).toBe('UNKNOWN_MEMBER_ID')
    expect(new Consumer(harness, 'b').leave()).toBe('UNKNOWN_MEMBER_ID')
  })

  it('rejects members beyond group.consumer.max.size', () => {
    const harness = createHarness({ orders: 4 }, { maxMembers: 1 })
    const first = new Consumer(harness, 'a')
    first.heartbeat()
    expect(new Consumer(harness, 'b').heartbeat()).toBe('GROUP_MAX_SIZE_REACHED')
    expect(first.heartbeat()).toBe('2')
  })

  it('writes no records for an unchanged heartbeat', () => {
    const harness = createHarness()
    const member = new Consumer(harness, 'a')
    member.heartbeat()
    const count = harness.records.length
    for (let i = 0; i < 3; i++) member.heartbeat()
    expect(harness.records).toHaveLength(count)
  })
})

describe('member epochs', () => {
  it('fences a member that sends the wrong epoch', () => {
    const harness = createHarness()
    const member = new Consumer(harness, 'a')
    member.heartbeat()
    expect(member.heartbeat({ memberEpoch: 1 })).toBe('FENCED_MEMBER_EPOCH')
    expect(member.heartbeat({ memberEpoch: 3 })).toBe('FENCED_MEMBER_EPOCH')
    expect(member.heartbeat()).toBe('2')
  })

  it('lets a fenced member rejoin', () => {
    const member = new Consumer(createHarness(), 'a')
    member.heartbeat()
    member.epoch = 0
    expect(member.heartbeat()).toBe('2 orders:0,1,2,3')
  })

  it('accepts the previous epoch if the member owns only assigned partitions', () => {
    const harness = createHarness()
    const member = new Consumer(harness, 'a')
    member.heartbeat()
    new Consumer(harness, 'b').heartbeat()
    member.reconcile()
    expect(member.epoch).toBe(3)
    expect(member.send({ memberEpoch: 2, owned: orders(0, 1) })).toMatchObject({ memberEpoch: 3 })
    expect(member.send({ memberEpoch: 2, owned: orders(0) })).toMatchObject({ memberEpoch: 3 })
    const fenced = { name: 'FENCED_MEMBER_EPOCH' }
    expect(member.send({ memberEpoch: 2, owned: null })).toMatchObject(fenced)
    expect(member.send({ memberEpoch: 2, owned: orders(0, 1, 2) })).toMatchObject(fenced)
  })
})

describe('reconciliation', () => {
  it('reassigns a partition only after its owner revokes it', () => {
    const harness = createHarness()
    const [a, b] = [new Consumer(harness, 'a'), new Consumer(harness, 'b')]
    a.heartbeat()
    expect(b.heartbeat()).toBe('3 nothing')
    expect(a.send({})).toMatchObject({ memberEpoch: 2, assigned: orders(0, 1) })
    expect(a.send({ owned: orders(0, 1, 2) })).toMatchObject({ memberEpoch: 2, assigned: null })
    expect(b.heartbeat()).toBe('3')
    expect(a.send({ owned: orders(0, 1) })).toMatchObject({ memberEpoch: 3, assigned: null })
    expect(b.heartbeat()).toBe('3 orders:2,3')
  })

  it('skips intermediate target assignments', () => {
    const harness = createHarness()
    const [a, b, c, d] = ['a', 'b', 'c', 'd'].map((id) => new Consumer(harness, id)) as Consumer[]
    a?.heartbeat()
    b?.heartbeat()
    a?.reconcile()
    b?.reconcile()
    c?.heartbeat()
    d?.heartbeat()
    expect([a, b, c, d].map((member) => member?.reconcile())).toEqual([
      ...['orders:0', 'orders:2'],
      ...['orders:1', 'orders:3'],
    ])
    expect([a, b, c, d].map((member) => member?.epoch)).toEqual([5, 5, 5, 5])
  })

  it('applies per-group timeout overrides', () => {
    const overrides = { sessionTimeoutMs: 2_000, heartbeatIntervalMs: 700, assignmentIntervalMs: 0 }
    const harness = createHarness(
      { orders: 4 },
      { assignmentIntervalMs: 1_000, groupOverrides: () => overrides },
    )
    const [a, b] = [new Consumer(harness, 'a'), new Consumer(harness, 'b')]
    a.heartbeat()
    expect(a.send({ owned: a.owned })).toMatchObject({ heartbeatIntervalMs: 700 })
    harness.advance(1_500)
    expect(b.heartbeat()).toBe('3 nothing')
    harness.advance(1_000)
    expect(a.heartbeat()).toBe('UNKNOWN_MEMBER_ID')
    expect(b.heartbeat()).not.toBe('UNKNOWN_MEMBER_ID')
  })

  it('shortens the heartbeat interval of a member awaiting partitions', () => {
    const harness = createHarness({ orders: 4 }, { assignmentIntervalMs: 1_000 })
    const [a, b] = [new Consumer(harness, 'a'), new Consumer(harness, 'b')]
    const heartbeatResponse = (member: Consumer) => member.send({ owned: member.owned })
    a.heartbeat()
    b.heartbeat()
    // The new target assignment has not been computed yet.
    expect([heartbeatResponse(a), heartbeatResponse(b)]).toMatchObject(
      Array(2).fill({ heartbeatIntervalMs: 500 }),
    )
    harness.advance(1_000)
    b.heartbeat()
    expect(heartbeatResponse(b)).toMatchObject({ heartbeatIntervalMs: 500 })
    a.reconcile()
    b.reconcile()
    expect([heartbeatResponse(a), heartbeatResponse(b)]).toMatchObject(
      Array(2).fill({ heartbeatIntervalMs: 5_000 }),
    )
  })

  it('converges within three heartbeat intervals with 100 members', () => {
    const harness = createHarness({ orders: 250 }, { assignmentIntervalMs: 1_000 })
    const members = Array.from({ length: 100 }, (_, i) => new Consumer(harness, `m${i}`))
    for (const member of members) {
      member.heartbeat()
      harness.advance(10)
    }
    for (let interval = 0; interval < 3; interval++) {
      harness.advance(5_000)
      // Worst case: the member that owns all partitions heartbeats last.
      for (const member of members.toReversed()) member.reconcile()
    }
    expect(harness.consumerGroup).toMatchObject({ state: 'Stable' })
    expect(members.every(({ owned }) => [2, 3].includes(countPartitions(owned)))).toBe(true)
  })

  it('removes a member that does not revoke within its rebalance timeout', () => {
    const harness = createHarness()
    const [a, b] = [
      new Consumer(harness, 'a', { rebalanceTimeoutMs: 20_000 }),
      new Consumer(harness, 'b'),
    ]
    a.heartbeat()
    b.heartbeat()
    a.heartbeat()
    for (let elapsedMs = 0; elapsedMs < 20_000; elapsedMs += 5_000) {
      expect(a.heartbeat()).toBe('2')
      expect(b.heartbeat()).toBe('3')
      harness.advance(5_000)
    }
    expect(a.heartbeat()).toBe('UNKNOWN_MEMBER_ID')
    expect(b.heartbeat()).toBe('4 orders:0,1,2,3')
  })

  it('returns the full assignment in response to a full heartbeat', () => {
    const member = new Consumer(createHarness(), 'a')
    member.heartbeat()
    const fullRequest = {
      rebalanceTimeoutMs: 60_000,
      topicNames: ['orders'],
      owned: orders(0, 1, 2, 3),
    }
    expect(member.heartbeat(fullRequest)).toBe('2 orders:0,1,2,3')
  })
})

describe('liveness', () => {
  it('removes a member whose session expires', () => {
    const harness = createHarness()
    const [a, b] = [new Consumer(harness, 'a'), new Consumer(harness, 'b')]
    a.heartbeat()
    b.heartbeat()
    harness.advance(30_000)
    b.heartbeat()
    harness.advance(15_000)
    expect(a.heartbeat()).toBe('UNKNOWN_MEMBER_ID')
    expect(b.heartbeat()).toBe('4 orders:0,1,2,3')
  })

  it('reassigns the partitions of a member that leaves', () => {
    const harness = createHarness()
    const [a, b] = [new Consumer(harness, 'a'), new Consumer(harness, 'b')]
    a.heartbeat()
    b.heartbeat()
    expect(a.leave()).toBe('-1')
    expect(b.heartbeat()).toBe('4 orders:0,1,2,3')
    expect(b.leave()).toBe('-1')
    expect(harness.consumerGroup).toMatchObject({ state: 'Empty', epoch: 5 })
  })

  it('computes at most one target assignment per interval', () => {
    const harness = createHarness({ orders: 4 }, { assignmentIntervalMs: 1_000 })
    const [a, b, c] = ['a', 'b', 'c'].map((id) => new Consumer(harness, id)) as Consumer[]
    expect(a?.heartbeat()).toBe('2 orders:0,1,2,3')
    expect([b?.heartbeat(), c?.heartbeat()]).toEqual(['2 nothing', '2 nothing'])
    expect(harness.consumerGroup).toMatchObject({ state: 'Assigning', epoch: 4, targetEpoch: 2 })
    harness.advance(1_000)
    expect([a?.reconcile(), b?.reconcile(), c?.reconcile()]).toEqual([
      'orders:0,1',
      'orders:2',
      'orders:3',
    ])
    expect(harness.consumerGroup).toMatchObject({ state: 'Stable', epoch: 4, targetEpoch: 4 })
  })
})

describe('topics', () => {
  it('are revoked immediately when a member unsubscribes', () => {
    const harness = createHarness({ orders: 2, payments: 2 }, { assignmentIntervalMs: 1_000 })
    const member = new Consumer(harness, 'a', { topicNames: ['orders', 'payments'] })
    expect(member.heartbeat()).toBe('2 orders:0,1 payments:0,1')
    expect(member.heartbeat({ topicNames: ['payments'] })).toBe('2 payments:0,1')
    harness.advance(1_000)
    expect(member.reconcile()).toBe('payments:0,1')
    expect(member.epoch).toBe(3)
  })

  it('are reassigned when created, expanded or deleted', () => {
    const harness = createHarness({})
    const member = new Consumer(harness, 'a')
    expect(member.heartbeat()).toBe('2 nothing')
    harness.setTopic('others', 3)
    expect(member.heartbeat()).toBe('2')
    harness.setTopic('orders', 1)
    expect(member.heartbeat()).toBe('3 orders:0')
    harness.setTopic('orders', 2)
    expect(member.heartbeat()).toBe('4 orders:0,1')
    harness.setTopic('orders', 0)
    expect(member.reconcile()).toBe('nothing')
    expect(member.epoch).toBe(5)
  })

  it.each([
    ['a deleted topic', 0, '4 orders:0,1'],
    ['a topic that exists', 1, '2'],
  ])('grow while a member has not confirmed the revocation of %s', (_, count, response) => {
    const harness = createHarness({ orders: 1, others: 1 })
    const member = new Consumer(harness, 'a', { topicNames: ['orders', 'others'] })
    expect(member.heartbeat()).toBe('2 orders:0 others:0')
    harness.setTopic('others', count)
    expect(member.heartbeat({ topicNames: ['orders'] })).toBe('2 orders:0')
    harness.setTopic('orders', 2)
    expect(member.heartbeat()).toBe(response)
  })

  it('can be subscribed to with an RE2 regex that matches the full name', () => {
    const harness = createHarness({
      'eu.orders': 1,
      'us.orders': 1,
      'us.orders.old': 1,
      __consumer_offsets: 1,
    })
    const member = new Consumer(harness, 'a', {
      topicNames: null,
      topicPattern: '(eu|us)\\.[a-z]+',
    })
    expect(member.heartbeat()).toBe('2 nothing')
    expect(member.heartbeat()).toBe('3 eu.orders:0 us.orders:0')
    harness.setTopic('eu.payments', 1)
    expect(member.heartbeat()).toBe('3')
    expect(member.heartbeat()).toBe('4 eu.orders:0 eu.payments:0 us.orders:0')
    harness.setTopic('eu.payments', 0)
    expect(member.reconcile()).toBe('eu.orders:0 us.orders:0')
    expect(member.heartbeat({ topicPattern: '.*' })).toBe('5')
    expect(member.heartbeat()).toBe(
      '7 __consumer_offsets:0 eu.orders:0 us.orders.old:0 us.orders:0',
    )
    expect(member.heartbeat({ topicPattern: '', topicNames: ['eu.orders'] })).toBe('7 eu.orders:0')
  })
})

describe('static members (KIP-345)', () => {
  const staticMember = { instanceId: 'one' }

  it('keep their assignment across a restart without a group epoch bump', () => {
    const harness = createHarness()
    const [a, b] = [new Consumer(harness, 'a', staticMember), new Consumer(harness, 'b')]
    a.heartbeat()
    b.heartbeat()
    a.reconcile()
    b.reconcile()
    expect(a.leave(-2)).toBe('-2')
    expect(b.heartbeat()).toBe('3')
    harness.advance(40_000)
    b.heartbeat()
    const restarted = new Consumer(harness, 'a2', staticMember)
    expect(restarted.heartbeat()).toBe('3 orders:0,1')
    expect(a.heartbeat({ memberEpoch: 3 })).toBe('FENCED_INSTANCE_ID')
    harness.advance(40_000)
    expect(restarted.heartbeat()).toBe('3')
  })

  it('lose their assignment if they do not rejoin within the session timeout', () => {
    const harness = createHarness()
    const [a, b] = [new Consumer(harness, 'a', staticMember), new Consumer(harness, 'b')]
    a.heartbeat()
    b.heartbeat()
    a.leave(-2)
    harness.advance(30_000)
    b.heartbeat()
    harness.advance(15_000)
    expect(b.heartbeat()).toBe('4 orders:0,1,2,3')
  })

  it('release their instance id when they rejoin with another', () => {
    const harness = createHarness()
    for (const instanceId of ['one', 'two']) new Consumer(harness, 'a', { instanceId }).heartbeat()
    expect(new Consumer(harness, 'b', { instanceId: 'one' }).heartbeat()).toMatch(/^\d/)
  })

  it('leave no partition unassigned when they rejoin with the id of another member', () => {
    const harness = createHarness()
    const members = ['a', 'b'].map((id) => new Consumer(harness, id, { instanceId: id }))
    for (const member of [...members, ...members]) member.reconcile()
    members[0]?.leave(-2)
    expect(new Consumer(harness, 'b', { instanceId: 'a' }).reconcile()).toBe('orders:0,1,2,3')
  })

  it('cannot claim an unreleased instance id', () => {
    const harness = createHarness()
    new Consumer(harness, 'a', staticMember).heartbeat()
    expect(new Consumer(harness, 'a2', staticMember).heartbeat()).toBe('UNRELEASED_INSTANCE_ID')
    expect(new Consumer(harness, 'a', staticMember).heartbeat()).toBe('UNRELEASED_INSTANCE_ID')
    expect(new Consumer(harness, 'a', { instanceId: 'two' }).heartbeat({ memberEpoch: 2 })).toBe(
      'UNKNOWN_MEMBER_ID',
    )
  })

  it('release partitions pending revocation when they leave', () => {
    const harness = createHarness()
    const [a, b] = [new Consumer(harness, 'a', staticMember), new Consumer(harness, 'b')]
    a.heartbeat()
    b.heartbeat()
    a.heartbeat()
    a.leave(-2)
    expect(b.heartbeat()).toBe('3 orders:2,3')
  })
})

describe('coordinator failover', () => {
  it('resumes an in-progress reconciliation', () => {
    const harness = createHarness()
    const [a, b] = [new Consumer(harness, 'a'), new Consumer(harness, 'b')]
    a.heartbeat()
    b.heartbeat()
    a.heartbeat()
    harness.advance(40_000)
    harness.failOver()
    harness.advance(40_000)
    expect(b.heartbeat()).toBe('3')
    expect(a.heartbeat({ owned: a.owned })).toBe('3')
    expect(b.heartbeat()).toBe('3 orders:2,3')
    expect(harness.consumerGroup).toMatchObject({ epoch: 3, state: 'Stable' })
    harness.advance(45_000)
    expect(a.heartbeat()).toBe('UNKNOWN_MEMBER_ID')
  })

  it('does not restore a deleted group', () => {
    const harness = createHarness()
    const member = new Consumer(harness, 'a')
    member.heartbeat()
    member.leave()
    harness.execute((coordinator, respond) => coordinator.deleteGroup('g', respond))
    harness.failOver()
    expect(harness.consumerGroup).toMatchObject({ name: 'GROUP_ID_NOT_FOUND' })
  })
})

describe('offsets', () => {
  const stale = 'STALE_MEMBER_EPOCH'

  it('are accepted at the member epoch, and from non-members while the group is empty', () => {
    const harness = createHarness()
    const member = new Consumer(harness, 'a')
    member.heartbeat()
    const commit = (memberId: string, generationId: number) =>
      harness.commit(1, { memberId, generationId })
    expect(commit('a', 2)).toBe('ok')
    expect([commit('a', 1), commit('a', 3)]).toEqual([stale, stale])
    expect([commit('b', 2), commit('', -1)]).toEqual(['UNKNOWN_MEMBER_ID', 'UNKNOWN_MEMBER_ID'])
    member.leave()
    expect(commit('', -1)).toBe('ok')
  })

  it('are accepted at a stale epoch if the member has owned the partition since that epoch', () => {
    const harness = createHarness()
    const [first, second] = [new Consumer(harness, 'a'), new Consumer(harness, 'b')]
    first.reconcile()
    second.reconcile()
    first.reconcile()
    expect([first.epoch, formatPartitions(first.owned)]).toEqual([3, 'orders:0,1'])
    const commit = (memberId: string, generationId: number) =>
      harness.commit(1, { memberId, generationId })
    expect([commit('a', 2), commit('a', 1), commit('a', 4)]).toEqual(['ok', stale, stale])
    first.leave()
    second.reconcile()
    expect([commit('b', 4), commit('b', 3)]).toEqual(['ok', stale])
    new Consumer(harness, 'c', { topicNames: ['payments'] }).reconcile()
    second.reconcile()
    harness.failOver()
    expect([commit('b', 5), commit('b', 4), commit('b', 3)]).toEqual(['ok', 'ok', stale])
    // Compaction loses the epoch in which the partition was assigned.
    harness.compact()
    harness.failOver()
    expect([commit('b', 5), commit('b', 4)]).toEqual(['ok', stale])
  })

  it('are retained while the topic is subscribed, and for seven days afterwards', () => {
    const harness = createHarness()
    const member = new Consumer(harness, 'a')
    member.heartbeat()
    harness.commit(1, { memberId: 'a', generationId: 2 })
    for (let days = 0; days < 8; days += 0.0005) {
      harness.advance(0.0005 * 86_400_000)
      member.heartbeat()
    }
    member.leave()
    harness.advance(6.9 * 86_400_000)
    expect(harness.committed()).toBe(1)
    harness.advance(0.2 * 86_400_000)
    expect(harness.committed()).toBeUndefined()
    expect(harness.consumerGroup).toMatchObject({ name: 'GROUP_ID_NOT_FOUND' })
  })
})

describe('an empty group', () => {
  it.each([
    ['is rejected', { memberId: 'unknown' }],
    ['is abandoned', { requireKnownMemberId: true }],
  ])('keeps its offsets for their retention after a classic join that %s', (_, request) => {
    const harness = new CoordinatorHarness({ offsetsRetentionMs: 30_000, retentionCheckMs: 1_000 })
    const member = new Consumer(harness, 'a')
    member.heartbeat()
    harness.commit(1, { memberId: 'a', generationId: member.epoch })
    harness.advance(40_000)
    member.leave()
    harness.join(request)
    expect(harness.state).toBe('Empty')
    harness.failOver()
    harness.advance(29_000)
    expect(harness.committed()).toBe(1)
    harness.advance(2_000)
    expect(harness.committed()).toBeUndefined()
  })

  it('can switch between the classic and consumer protocols', () => {
    const harness = createHarness()
    const member = new Consumer(harness, 'a')
    member.heartbeat()
    member.leave()
    harness.join()
    harness.advance(3_000)
    expect(harness.state).toBe('CompletingRebalance')
    expect(harness.consumerGroup).toMatchObject({ name: 'GROUP_ID_NOT_FOUND' })
    expect(member.heartbeat()).toBe('GROUP_ID_NOT_FOUND')
    harness.leave('m1')
    expect(member.heartbeat()).toBe(`2 ${formatPartitions(orders(0, 1, 2, 3))}`)
    harness.failOver()
    expect(harness.consumerGroup).toMatchObject({ state: 'Stable' })
    expect(harness.state).toBe('none')
  })
})
