import { describe, expect, it } from 'vitest'
import { Consumer, textOf } from '../testing/consumer.ts'
import { GroupWorld, topicIdOf } from '../testing/group-world.ts'
import type { ConsumerHeartbeat } from './heartbeat-request.ts'
import { countOf, noPartitions, type Partitions } from './partitions.ts'

/** Shares out partitions whenever something has changed. */
function worldOf(topics: { [name: string]: number } = { orders: 4 }, consumer = {}): GroupWorld {
  const world = new GroupWorld({}, { assignmentIntervalMs: 0, ...consumer })
  for (const [name, partitions] of Object.entries(topics)) world.setTopic(name, partitions)
  return world
}

const orders = (...partitions: number[]): Partitions =>
  new Map([[topicIdOf('orders'), new Set(partitions)]])

describe('joining and going on', () => {
  it('gives the first member everything, in the epoch of its group', () => {
    const member = new Consumer(worldOf(), 'a')
    expect(member.beat()).toBe('2 orders:0,1,2,3')
    expect(member.beat()).toBe('2')
  })

  it.each<[string, Partial<ConsumerHeartbeat>]>([
    ['member id', { memberId: '' }],
    ['known epoch', { memberEpoch: -3 }],
    ['instance that will be back', { memberEpoch: -2 }],
    ['name for its instance', { instanceId: '' }],
    ['name for its rack', { rackId: '' }],
    ['rebalance timeout', { rebalanceTimeoutMs: -1 }],
    ['topics', { topicNames: null }],
    ['word about what it reads', { owned: null }],
    ['empty hands', { owned: orders(1) }],
  ])('refuses a member without %s', (_, request) => {
    const world = worldOf()
    expect(new Consumer(world, 'a').beat(request)).toBe('INVALID_REQUEST')
    expect(world.records).toEqual([])
  })

  it('refuses assignors and patterns that nobody knows, and says why', () => {
    const member = new Consumer(worldOf(), 'a')
    const joining = { rebalanceTimeoutMs: 1, topicNames: [], owned: noPartitions }
    expect(member.say({ ...joining, assignor: 'mine' })).toMatchObject({
      name: 'UNSUPPORTED_ASSIGNOR',
      description: 'There is no assignor mine, but uniform, range',
    })
    expect(member.say({ ...joining, topicPattern: 'a(?!b)' })).toMatchObject({
      name: 'INVALID_REGULAR_EXPRESSION',
      description: expect.stringContaining('(?!'),
    })
  })

  it('knows no group before somebody joins it, and no member before it joins', () => {
    const world = worldOf()
    expect(new Consumer(world, 'a').beat({ memberEpoch: 5 })).toBe('GROUP_ID_NOT_FOUND')
    expect(new Consumer(world, 'a').leave()).toBe('GROUP_ID_NOT_FOUND')
    new Consumer(world, 'a').beat()
    expect(new Consumer(world, 'b').beat({ memberEpoch: 5 })).toBe('UNKNOWN_MEMBER_ID')
    expect(new Consumer(world, 'b').leave()).toBe('UNKNOWN_MEMBER_ID')
  })

  it('has no place for more members than the limit', () => {
    const world = worldOf({ orders: 4 }, { membersMax: 1 })
    const first = new Consumer(world, 'a')
    first.beat()
    expect(new Consumer(world, 'b').beat()).toBe('GROUP_MAX_SIZE_REACHED')
    expect(first.beat()).toBe('2')
  })

  it('keeps nothing of a heartbeat that says nothing new', () => {
    const world = worldOf()
    const member = new Consumer(world, 'a')
    member.beat()
    const count = world.records.length
    for (let i = 0; i < 3; i++) member.beat()
    expect(world.records).toHaveLength(count)
  })
})

describe('epochs of members', () => {
  it('fence who says another one than its own', () => {
    const world = worldOf()
    const member = new Consumer(world, 'a')
    member.beat()
    expect(member.beat({ memberEpoch: 1 })).toBe('FENCED_MEMBER_EPOCH')
    expect(member.beat({ memberEpoch: 3 })).toBe('FENCED_MEMBER_EPOCH')
    expect(member.beat()).toBe('2')
  })

  it('let a member join again that was fenced', () => {
    const member = new Consumer(worldOf(), 'a')
    member.beat()
    member.epoch = 0
    expect(member.beat()).toBe('2 orders:0,1,2,3')
  })

  it('forgive the epoch before, of a member whose answer was lost and that reads nothing else', () => {
    const world = worldOf()
    const member = new Consumer(world, 'a')
    member.beat()
    new Consumer(world, 'b').beat()
    member.settle()
    expect(member.epoch).toBe(3)
    expect(member.say({ memberEpoch: 2, owned: orders(0, 1) })).toMatchObject({ memberEpoch: 3 })
    expect(member.say({ memberEpoch: 2, owned: orders(0) })).toMatchObject({ memberEpoch: 3 })
    const fenced = { name: 'FENCED_MEMBER_EPOCH' }
    expect(member.say({ memberEpoch: 2, owned: null })).toMatchObject(fenced)
    expect(member.say({ memberEpoch: 2, owned: orders(0, 1, 2) })).toMatchObject(fenced)
  })
})

describe('reconciliation', () => {
  it('gives a partition away only when its owner has given it up', () => {
    const world = worldOf()
    const [a, b] = [new Consumer(world, 'a'), new Consumer(world, 'b')]
    a.beat()
    expect(b.beat()).toBe('3 nothing')
    expect(a.say({})).toMatchObject({ memberEpoch: 2, assigned: orders(0, 1) })
    expect(a.say({ owned: orders(0, 1, 2) })).toMatchObject({ memberEpoch: 2, assigned: null })
    expect(b.beat()).toBe('3')
    expect(a.say({ owned: orders(0, 1) })).toMatchObject({ memberEpoch: 3, assigned: null })
    expect(b.beat()).toBe('3 orders:2,3')
  })

  it('goes on to the newest target at once, however many there were meanwhile', () => {
    const world = worldOf()
    const [a, b, c, d] = ['a', 'b', 'c', 'd'].map((id) => new Consumer(world, id)) as Consumer[]
    a?.beat()
    b?.beat()
    a?.settle()
    b?.settle()
    c?.beat()
    d?.beat()
    expect([a, b, c, d].map((each) => each?.settle())).toEqual([
      ...['orders:0', 'orders:2'],
      ...['orders:1', 'orders:3'],
    ])
    expect([a, b, c, d].map((each) => each?.epoch)).toEqual([5, 5, 5, 5])
  })

  it('goes by the times that a group has for itself', () => {
    const own = { sessionTimeoutMs: 2_000, heartbeatIntervalMs: 700, assignmentIntervalMs: 0 }
    const world = worldOf({ orders: 4 }, { assignmentIntervalMs: 1_000, ownTimesOf: () => own })
    const [a, b] = [new Consumer(world, 'a'), new Consumer(world, 'b')]
    a.beat()
    expect(a.say({ owned: a.owned })).toMatchObject({ heartbeatIntervalMs: 700 })
    world.pass(1_500)
    expect(b.beat()).toBe('3 nothing')
    world.pass(1_000)
    expect(a.beat()).toBe('UNKNOWN_MEMBER_ID')
    expect(b.beat()).not.toBe('UNKNOWN_MEMBER_ID')
  })

  it('has a member come back sooner that waits for others', () => {
    const world = worldOf({ orders: 4 }, { assignmentIntervalMs: 1_000 })
    const [a, b] = [new Consumer(world, 'a'), new Consumer(world, 'b')]
    const saidTo = (member: Consumer) => member.say({ owned: member.owned })
    a.beat()
    b.beat()
    // There is no target for them yet.
    expect([saidTo(a), saidTo(b)]).toMatchObject(Array(2).fill({ heartbeatIntervalMs: 500 }))
    world.pass(1_000)
    b.beat()
    expect(saidTo(b)).toMatchObject({ heartbeatIntervalMs: 500 })
    a.settle()
    b.settle()
    expect([saidTo(a), saidTo(b)]).toMatchObject(Array(2).fill({ heartbeatIntervalMs: 5_000 }))
  })

  it('comes to an end within three heartbeats of 100 members, whoever comes first', () => {
    const world = worldOf({ orders: 250 }, { assignmentIntervalMs: 1_000 })
    const members = Array.from({ length: 100 }, (_, i) => new Consumer(world, `m${i}`))
    for (const member of members) {
      member.beat()
      world.pass(10)
    }
    for (let interval = 0; interval < 3; interval++) {
      world.pass(5_000)
      // Who has everything comes last.
      for (const member of members.toReversed()) member.settle()
    }
    expect(world.consumerGroup).toMatchObject({ state: 'Stable' })
    expect(members.every(({ owned }) => [2, 3].includes(countOf(owned)))).toBe(true)
  })

  it('takes out who does not give up partitions within its rebalance timeout', () => {
    const world = worldOf()
    const [a, b] = [
      new Consumer(world, 'a', { rebalanceTimeoutMs: 20_000 }),
      new Consumer(world, 'b'),
    ]
    a.beat()
    b.beat()
    a.beat()
    for (let passedMs = 0; passedMs < 20_000; passedMs += 5_000) {
      expect(a.beat()).toBe('2')
      expect(b.beat()).toBe('3')
      world.pass(5_000)
    }
    expect(a.beat()).toBe('UNKNOWN_MEMBER_ID')
    expect(b.beat()).toBe('4 orders:0,1,2,3')
  })

  it('tells all to a member that says all of itself, since it may not know what has arrived', () => {
    const member = new Consumer(worldOf(), 'a')
    member.beat()
    const all = { rebalanceTimeoutMs: 60_000, topicNames: ['orders'], owned: orders(0, 1, 2, 3) }
    expect(member.beat(all)).toBe('2 orders:0,1,2,3')
  })
})

describe('being there', () => {
  it('takes out who is silent for a session', () => {
    const world = worldOf()
    const [a, b] = [new Consumer(world, 'a'), new Consumer(world, 'b')]
    a.beat()
    b.beat()
    world.pass(30_000)
    b.beat()
    world.pass(15_000)
    expect(a.beat()).toBe('UNKNOWN_MEMBER_ID')
    expect(b.beat()).toBe('4 orders:0,1,2,3')
  })

  it('gives to others what a member leaves behind', () => {
    const world = worldOf()
    const [a, b] = [new Consumer(world, 'a'), new Consumer(world, 'b')]
    a.beat()
    b.beat()
    expect(a.leave()).toBe('-1')
    expect(b.beat()).toBe('4 orders:0,1,2,3')
    expect(b.leave()).toBe('-1')
    expect(world.consumerGroup).toMatchObject({ state: 'Empty', epoch: 5 })
  })

  it('shares out at most once an interval, for all that came meanwhile', () => {
    const world = worldOf({ orders: 4 }, { assignmentIntervalMs: 1_000 })
    const [a, b, c] = ['a', 'b', 'c'].map((id) => new Consumer(world, id)) as Consumer[]
    expect(a?.beat()).toBe('2 orders:0,1,2,3')
    expect([b?.beat(), c?.beat()]).toEqual(['2 nothing', '2 nothing'])
    expect(world.consumerGroup).toMatchObject({ state: 'Assigning', epoch: 4, targetEpoch: 2 })
    world.pass(1_000)
    expect([a?.settle(), b?.settle(), c?.settle()]).toEqual(['orders:0,1', 'orders:2', 'orders:3'])
    expect(world.consumerGroup).toMatchObject({ state: 'Stable', epoch: 4, targetEpoch: 4 })
  })
})

describe('topics', () => {
  it('are shared out anew when a member wants others; what it does not want any more it gives up at once', () => {
    const world = worldOf({ orders: 2, payments: 2 }, { assignmentIntervalMs: 1_000 })
    const member = new Consumer(world, 'a', { topicNames: ['orders', 'payments'] })
    expect(member.beat()).toBe('2 orders:0,1 payments:0,1')
    expect(member.beat({ topicNames: ['payments'] })).toBe('2 payments:0,1')
    world.pass(1_000)
    expect(member.settle()).toBe('payments:0,1')
    expect(member.epoch).toBe(3)
  })

  it('are shared out anew when they come, grow or go', () => {
    const world = worldOf({})
    const member = new Consumer(world, 'a')
    expect(member.beat()).toBe('2 nothing')
    world.setTopic('others', 3)
    expect(member.beat()).toBe('2')
    world.setTopic('orders', 1)
    expect(member.beat()).toBe('3 orders:0')
    world.setTopic('orders', 2)
    expect(member.beat()).toBe('4 orders:0,1')
    world.setTopic('orders', 0)
    expect(member.settle()).toBe('nothing')
    expect(member.epoch).toBe(5)
  })

  it('may be described by a pattern of RE2, of their whole names', () => {
    const world = worldOf({
      'eu.orders': 1,
      'us.orders': 1,
      'us.orders.old': 1,
      __consumer_offsets: 1,
    })
    const member = new Consumer(world, 'a', { topicNames: null, topicPattern: '(eu|us)\\.[a-z]+' })
    expect(member.beat()).toBe('2 eu.orders:0 us.orders:0')
    world.setTopic('eu.payments', 1)
    expect(member.beat()).toBe('3 eu.orders:0 eu.payments:0 us.orders:0')
    world.setTopic('eu.payments', 0)
    expect(member.settle()).toBe('eu.orders:0 us.orders:0')
    expect(member.beat({ topicPattern: '.*' })).toBe(
      '5 __consumer_offsets:0 eu.orders:0 us.orders.old:0 us.orders:0',
    )
    expect(member.beat({ topicPattern: '', topicNames: ['eu.orders'] })).toBe('5 eu.orders:0')
  })
})

describe('static members (KIP-345)', () => {
  const one = { instanceId: 'one' }

  it('go on after a restart with what they had, in the same epoch of the group', () => {
    const world = worldOf()
    const [a, b] = [new Consumer(world, 'a', one), new Consumer(world, 'b')]
    a.beat()
    b.beat()
    a.settle()
    b.settle()
    expect(a.leave(-2)).toBe('-2')
    expect(b.beat()).toBe('3')
    world.pass(40_000)
    b.beat()
    const again = new Consumer(world, 'a2', one)
    expect(again.beat()).toBe('3 orders:0,1')
    expect(a.beat({ memberEpoch: 3 })).toBe('FENCED_INSTANCE_ID')
    world.pass(40_000)
    expect(again.beat()).toBe('3')
  })

  it('lose it when they do not come back within a session', () => {
    const world = worldOf()
    const [a, b] = [new Consumer(world, 'a', one), new Consumer(world, 'b')]
    a.beat()
    b.beat()
    a.leave(-2)
    world.pass(30_000)
    b.beat()
    world.pass(15_000)
    expect(b.beat()).toBe('4 orders:0,1,2,3')
  })

  it('do not take the place of one that has not left', () => {
    const world = worldOf()
    new Consumer(world, 'a', one).beat()
    expect(new Consumer(world, 'a2', one).beat()).toBe('UNRELEASED_INSTANCE_ID')
    expect(new Consumer(world, 'a', one).beat()).toBe('UNRELEASED_INSTANCE_ID')
    expect(new Consumer(world, 'a', { instanceId: 'two' }).beat({ memberEpoch: 2 })).toBe(
      'UNKNOWN_MEMBER_ID',
    )
  })

  it('have given up what they were asked for when they are gone', () => {
    const world = worldOf()
    const [a, b] = [new Consumer(world, 'a', one), new Consumer(world, 'b')]
    a.beat()
    b.beat()
    a.beat()
    a.leave(-2)
    expect(b.beat()).toBe('3 orders:2,3')
  })
})

describe('another coordinator', () => {
  it('goes on where the last one left off', () => {
    const world = worldOf()
    const [a, b] = [new Consumer(world, 'a'), new Consumer(world, 'b')]
    a.beat()
    b.beat()
    a.beat()
    world.pass(40_000)
    world.failOver()
    world.pass(40_000)
    expect(b.beat()).toBe('3')
    expect(a.beat({ owned: a.owned })).toBe('3')
    expect(b.beat()).toBe('3 orders:2,3')
    expect(world.consumerGroup).toMatchObject({ epoch: 3, state: 'Stable' })
    world.pass(45_000)
    expect(a.beat()).toBe('UNKNOWN_MEMBER_ID')
  })

  it('knows a group that is gone no more', () => {
    const world = worldOf()
    const member = new Consumer(world, 'a')
    member.beat()
    member.leave()
    world.ask((coordinator, answer) => coordinator.deleteGroup('g', answer))
    world.failOver()
    expect(world.consumerGroup).toMatchObject({ name: 'GROUP_ID_NOT_FOUND' })
  })
})

describe('offsets', () => {
  const stale = 'STALE_MEMBER_EPOCH'

  it('are committed by members in their epoch, and by anybody while there are no members', () => {
    const world = worldOf()
    const member = new Consumer(world, 'a')
    member.beat()
    const commit = (memberId: string, generationId: number) =>
      world.commit(1, { memberId, generationId })
    expect(commit('a', 2)).toBe('ok')
    expect([commit('a', 1), commit('a', 3)]).toEqual([stale, stale])
    expect([commit('b', 2), commit('', -1)]).toEqual(['UNKNOWN_MEMBER_ID', 'UNKNOWN_MEMBER_ID'])
    member.leave()
    expect(commit('', -1)).toBe('ok')
  })

  it('are taken of a member that has not heard of its epoch, where it has kept the partition since', () => {
    const world = worldOf()
    const [first, second] = [new Consumer(world, 'a'), new Consumer(world, 'b')]
    first.settle()
    second.settle()
    first.settle()
    expect([first.epoch, textOf(first.owned)]).toEqual([3, 'orders:0,1'])
    const commit = (memberId: string, generationId: number) =>
      world.commit(1, { memberId, generationId })
    expect([commit('a', 2), commit('a', 1), commit('a', 4)]).toEqual(['ok', stale, stale])
    first.leave()
    second.settle()
    expect([commit('b', 4), commit('b', 3)]).toEqual(['ok', stale])
    new Consumer(world, 'c', { topicNames: ['payments'] }).settle()
    second.settle()
    world.failOver()
    expect([commit('b', 5), commit('b', 4), commit('b', 3)]).toEqual(['ok', 'ok', stale])
    // Nobody knows any more since when it has had it.
    world.compact()
    world.failOver()
    expect([commit('b', 5), commit('b', 4)]).toEqual(['ok', stale])
  })

  it('are kept while somebody reads their topic, and seven days after', () => {
    const world = worldOf()
    const member = new Consumer(world, 'a')
    member.beat()
    world.commit(1, { memberId: 'a', generationId: 2 })
    for (let days = 0; days < 8; days += 0.0005) {
      world.pass(0.0005 * 86_400_000)
      member.beat()
    }
    member.leave()
    world.pass(6.9 * 86_400_000)
    expect(world.committed()).toBe(1)
    world.pass(0.2 * 86_400_000)
    expect(world.committed()).toBeUndefined()
    expect(world.consumerGroup).toMatchObject({ name: 'GROUP_ID_NOT_FOUND' })
  })
})

describe('both protocols', () => {
  it('can be those of a group one after the other', () => {
    const world = worldOf()
    const member = new Consumer(world, 'a')
    member.beat()
    member.leave()
    world.join()
    world.pass(3_000)
    expect(world.state).toBe('CompletingRebalance')
    expect(world.consumerGroup).toMatchObject({ name: 'GROUP_ID_NOT_FOUND' })
    expect(member.beat()).toBe('GROUP_ID_NOT_FOUND')
    world.leave('m1')
    expect(member.beat()).toBe(`2 ${textOf(orders(0, 1, 2, 3))}`)
    world.failOver()
    expect(world.consumerGroup).toMatchObject({ state: 'Stable' })
    expect(world.state).toBe('none')
  })
})
