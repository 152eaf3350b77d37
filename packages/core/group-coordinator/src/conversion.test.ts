import { describe, expect, it } from 'vitest'
import { countPartitions } from './consumer/partitions.ts'
import { ClassicConsumer } from './testing/classic-consumer.ts'
import { Consumer, formatPartitions } from './testing/consumer.ts'
import { CoordinatorHarness, stableGroup } from './testing/coordinator-harness.ts'

type Member = Consumer | ClassicConsumer

function createHarness(consumer = {}): CoordinatorHarness {
  const harness = new CoordinatorHarness({}, { assignmentIntervalMs: 0, ...consumer })
  harness.setTopic('orders', 6)
  return harness
}

/**
 * Runs the members until the group converges, asserting at each step that no partition has two
 * owners.
 */
function converge(harness: CoordinatorHarness, members: readonly Member[]): string[] {
  for (let round = 0; round < 12; round++) {
    for (const member of members) {
      if (member instanceof ClassicConsumer) member.step()
      else member.heartbeat(member.epoch === 0 ? {} : { owned: member.owned })
      const ownedKeys = members.flatMap(({ owned }) =>
        [...owned].flatMap(([topic, numbers]) =>
          [...numbers].map((partition) => `${topic}-${partition}`),
        ),
      )
      expect(new Set(ownedKeys).size, `A partition has multiple owners: ${ownedKeys}`).toBe(
        ownedKeys.length,
      )
    }
    harness.advance(1_000)
  }
  expect(members.reduce((sum, { owned }) => sum + countPartitions(owned), 0)).toBe(6)
  return members.map(({ owned }) => formatPartitions(owned))
}

describe.each([
  ['eager', true],
  ['cooperative', false],
])('a group of %s classic members', (_, isEager) => {
  it('upgrades when a consumer-protocol member joins, and downgrades when it leaves', () => {
    const harness = createHarness()
    const classicMembers = [
      new ClassicConsumer(harness, { isEager }),
      new ClassicConsumer(harness, { isEager }),
    ]
    converge(harness, classicMembers)
    expect(harness.state).toBe('Stable')
    const consumer = new Consumer(harness, 'c')
    const assignments = converge(harness, [...classicMembers, consumer])
    expect(assignments.map((assignment) => assignment.split(',').length)).toEqual([2, 2, 2])
    expect(harness.consumerGroup).toMatchObject({ state: 'Stable' })
    expect(harness.state).toBe('none')
    consumer.leave()
    converge(harness, classicMembers)
    expect(harness.state).toBe('Stable')
  })

  it('migrates member by member without leaving partitions unassigned', () => {
    const harness = createHarness()
    const [first, second] = [
      new ClassicConsumer(harness, { isEager }),
      new ClassicConsumer(harness, { isEager }),
    ]
    converge(harness, [first, second])
    const consumers = [new Consumer(harness, 'c')]
    converge(harness, [first, second, ...consumers])
    harness.leave(first.memberId)
    consumers.push(new Consumer(harness, 'd'))
    converge(harness, [second, ...consumers])
    harness.leave(second.memberId)
    expect(converge(harness, consumers)).toEqual(
      ['orders:0,2,4', 'orders:1,3,5'].map(() => expect.any(String)),
    )
    expect(consumers.map(({ owned }) => countPartitions(owned))).toEqual([3, 3])
  })

  it('can be converted in the middle of a rebalance', () => {
    const harness = createHarness()
    const classicMembers = [
      new ClassicConsumer(harness, { isEager }),
      new ClassicConsumer(harness, { isEager }),
    ]
    converge(harness, classicMembers)
    const late = new ClassicConsumer(harness, { isEager })
    expect(late.step()).toBe('pending')
    expect(classicMembers[0]?.step()).toBe('REBALANCE_IN_PROGRESS')
    classicMembers[0]?.step()
    expect(harness.state).toBe('PreparingRebalance')
    converge(harness, [new Consumer(harness, 'c'), ...classicMembers, late])
    expect(harness.consumerGroup).toMatchObject({ state: 'Stable' })
  })
})

describe('a consumer group', () => {
  it('keeps members of both protocols across coordinator failover', () => {
    const harness = createHarness()
    const members = [
      new ClassicConsumer(harness),
      new Consumer(harness, 'c'),
      new ClassicConsumer(harness),
    ]
    converge(harness, members)
    harness.failOver()
    converge(harness, members)
    expect(harness.consumerGroup).toMatchObject({ state: 'Stable' })
  })

  it('rebalances when failover follows a downgrade', () => {
    const harness = createHarness()
    const [classic, consumer] = [new ClassicConsumer(harness), new Consumer(harness, 'c')]
    converge(harness, [classic, consumer])
    consumer.leave()
    harness.failOver()
    expect(converge(harness, [classic])).toEqual(['orders:0,1,2,3,4,5'])
  })

  it('returns classic error codes to classic members', () => {
    const harness = createHarness()
    const [classic, consumer] = [new ClassicConsumer(harness), new Consumer(harness, 'c')]
    converge(harness, [consumer, classic])
    const { memberId, generationId } = classic
    expect(harness.heartbeat(memberId, generationId - 1)).toBe('ILLEGAL_GENERATION')
    expect(harness.heartbeat('x', generationId)).toBe('UNKNOWN_MEMBER_ID')
    expect(harness.heartbeat('c', generationId)).toBe('UNKNOWN_MEMBER_ID')
    expect(harness.commit(1, { memberId, generationId: 1 })).toBe('ILLEGAL_GENERATION')
    expect(harness.commit(1, { memberId, generationId })).toBe('ok')
    const other = { name: 'INCONSISTENT_GROUP_PROTOCOL' }
    expect(harness.join({ protocolType: 'connect' }).result).toMatchObject(other)
    expect(harness.join({ protocols: [] }).result).toMatchObject(other)
    expect(harness.join().result).toMatchObject(other)
    expect(harness.join({ requireKnownMemberId: true }).result).toMatchObject(other)
  })

  it('removes a classic member on session timeout or rebalance timeout', () => {
    const harness = createHarness()
    const [silent, stalled, consumer] = [
      new ClassicConsumer(harness),
      new ClassicConsumer(harness),
      new Consumer(harness, 'c'),
    ]
    converge(harness, [consumer, silent, stalled])
    for (let elapsedMs = 0; elapsedMs < 10_000; elapsedMs += 5_000) {
      harness.advance(5_000)
      consumer.heartbeat()
      harness.heartbeat(stalled.memberId, stalled.generationId)
    }
    expect(harness.heartbeat(silent.memberId, silent.generationId)).toBe('UNKNOWN_MEMBER_ID')
    for (let elapsedMs = 0; elapsedMs < 60_000; elapsedMs += 5_000) {
      expect(harness.heartbeat(stalled.memberId, stalled.generationId)).toBe(
        'REBALANCE_IN_PROGRESS',
      )
      consumer.heartbeat()
      harness.advance(5_000)
    }
    expect(harness.heartbeat(stalled.memberId, stalled.generationId)).toBe('UNKNOWN_MEMBER_ID')
  })

  it('lets a static member rejoin with the other protocol', () => {
    const harness = createHarness()
    const [classic, other] = [
      new ClassicConsumer(harness, { instanceId: 'one' }),
      new ClassicConsumer(harness),
    ]
    converge(harness, [classic, other])
    const consumer = new Consumer(harness, 'c', { instanceId: 'one' })
    converge(harness, [consumer, other])
    consumer.leave(-2)
    converge(harness, [new ClassicConsumer(harness, { instanceId: 'one' }), other])
    expect(harness.state).toBe('Stable')
  })
})

describe('group.consumer.migration.policy', () => {
  it.each([
    ['bidirectional', true, true],
    ['upgrade', true, false],
    ['downgrade', false, true],
    ['disabled', false, false],
  ])('%s', (migrationPolicy, canUpgrade, canDowngrade) => {
    const harness = createHarness({ migrationPolicy })
    const classic = new ClassicConsumer(harness)
    converge(harness, [classic])
    const consumer = new Consumer(harness, 'c')
    expect(consumer.heartbeat()).toBe(canUpgrade ? '2 nothing' : 'GROUP_ID_NOT_FOUND')
    harness.leave(classic.memberId)
    converge(harness, [consumer])
    const newClassic = new ClassicConsumer(harness)
    const result = newClassic.step()
    expect(result).toBe(migrationPolicy === 'disabled' ? 'INCONSISTENT_GROUP_PROTOCOL' : 'synced')
    if (result !== 'synced') return
    consumer.leave()
    expect(harness.state).toBe(canDowngrade ? 'PreparingRebalance' : 'none')
    converge(harness, [newClassic])
  })

  it('does not upgrade a group whose metadata is not a consumer subscription', () => {
    const harness = createHarness()
    stableGroup(harness, ['a'])
    expect(new Consumer(harness, 'c').heartbeat()).toBe('GROUP_ID_NOT_FOUND')
    expect(harness.heartbeat('a')).toBe('ok')
  })
})
