import { afterEach, expect, it, vi } from 'vitest'
import { Consumer, formatPartitions } from '../testing/consumer.ts'
import { CoordinatorHarness } from '../testing/coordinator-harness.ts'
import type { ConsumerGroupView } from './consumer-view.ts'
import { PendingTarget } from './pending-target.ts'

afterEach(() => vi.restoreAllMocks())

/** Member `a` has everything. The assignment of epoch 3, which includes `b`, has been paused. */
function setUp() {
  const harness = new CoordinatorHarness()
  const topicNames = ['orders', 'payments']
  for (const name of topicNames) harness.setTopic(name, 2)
  const start = (memberId: string, instanceId: string | null = null) => {
    const member = new Consumer(harness, memberId, { topicNames, instanceId, assignor: 'range' })
    member.heartbeat()
    return member
  }
  const a = start('a', 'one')
  harness.advance(1_000)
  const visits = vi.spyOn(PendingTarget.prototype, 'visitsPerStep', 'get').mockReturnValue(0)
  const b = start('b', 'two')
  expect(harness.consumerGroup).toMatchObject({ state: 'Assigning', targetEpoch: 2 })
  const finish = (member: Consumer) => {
    visits.mockRestore()
    member.heartbeat()
    const { epoch, targetEpoch, members } = harness.consumerGroup as ConsumerGroupView
    const targets = members.map(({ memberId, target }) => [memberId, formatPartitions(target)])
    return { epoch, targetEpoch, ...Object.fromEntries(targets) }
  }
  return { a, b, start, finish }
}

const first = 'orders:0 payments:0'
const second = 'orders:1 payments:1'

it('leaves a member that joins meanwhile to the next assignment', () => {
  const { start, finish } = setUp()
  expect(finish(start('c'))).toEqual({
    epoch: 4,
    targetEpoch: 3,
    a: first,
    b: second,
    c: 'nothing',
  })
})

it('does not bring back a member that has left meanwhile', () => {
  const { a, b, finish } = setUp()
  b.leave()
  expect(finish(a)).toEqual({ epoch: 4, targetEpoch: 3, a: first })
})

it('gives the target of a static member to its successor', () => {
  const { b, start, finish } = setUp()
  b.leave(-2)
  expect(finish(start('c', 'two'))).toEqual({ epoch: 3, targetEpoch: 3, a: first, c: second })
})

it('omits the topics that a member has dropped meanwhile', () => {
  const { b, finish } = setUp()
  b.subscribe(['orders'])
  expect(finish(b)).toEqual({ epoch: 4, targetEpoch: 3, a: first, b: 'orders:1' })
})

it('is discarded when the group becomes empty', () => {
  const { a, b, start, finish } = setUp()
  a.leave()
  b.leave()
  expect(finish(start('c'))).toEqual({ epoch: 6, targetEpoch: 6, c: 'orders:0,1 payments:0,1' })
})

it('the first member gets an epoch, however many steps its assignment takes', () => {
  const harness = new CoordinatorHarness()
  harness.setTopic('orders', 1)
  const missing = Array.from({ length: 30_000 }, (_, index) => `t${index}`)
  const member = new Consumer(harness, 'm', { instanceId: 'i', topicNames: ['orders', ...missing] })
  expect(member.heartbeat()).toBe('2 orders:0')
})
