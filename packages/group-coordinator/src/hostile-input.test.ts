import { kafkaErrors } from '@naru/model'
import { consumerSubscription } from '@naru/protocol'
import { expect, it } from 'vitest'
import { invalidPattern } from './consumer/topic-pattern.ts'
import { Consumer } from './testing/consumer.ts'
import { GroupWorld, topicIdOf } from './testing/group-world.ts'

it('stores the large subscription of a classic member in a consumer group', () => {
  const world = new GroupWorld()
  new Consumer(world, 'a').beat()
  const topics = Array.from({ length: 200 }, (_, index) => `orders-${index}`)
  const metadata = consumerSubscription.encode(0, {
    topics,
    userData: null,
    ownedPartitions: [],
    generationId: -1,
    rackId: null,
  })
  world.join({ newMemberId: 'b', protocols: [{ name: 'range', metadata }] })
  world.failOver()
  expect(world.consumerGroup).toMatchObject({ members: [{ memberId: 'a' }, { memberId: 'b' }] })
})

it("fences a pending member that claims another member's instance id", () => {
  const world = new GroupWorld()
  world.join({ groupInstanceId: 'one' })
  world.join({ newMemberId: 'pending', needsKnownMemberId: true })
  const { result } = world.join({ memberId: 'pending', groupInstanceId: 'one' })
  expect(result).toBe(kafkaErrors.FENCED_INSTANCE_ID)
})

it('stores an offset with the longest retention', () => {
  const world = new GroupWorld()
  expect(world.commit(7, { retentionMs: 2n ** 63n - 1n })).toBe('ok')
  world.failOver()
  world.pass(3_600_000)
  expect(world.committed()).toBe(7)
})

it('rejects members and assignments that would make the group record too large', () => {
  const world = new GroupWorld({ initialRebalanceDelayMs: 0 })
  const protocols = [{ name: 'range', metadata: Buffer.alloc(9 << 20) }]
  world.join({ newMemberId: 'a', protocols })
  expect(world.join({ protocols }).result).toBe(kafkaErrors.GROUP_MAX_SIZE_REACHED)
  expect(world.join({ memberId: 'a', protocols }).result).toHaveProperty('generationId', 1)
  const assignments = new Map([['a', Buffer.alloc(17 << 20)]])
  expect(world.sync({ memberId: 'a', assignments }).result).toBe(kafkaErrors.INVALID_REQUEST)
  expect(world.records).toHaveLength(0)
})

it('rejects a small commit that would write huge records', () => {
  const world = new GroupWorld()
  const offset = {
    topic: 'orders',
    topicId: topicIdOf('orders'),
    partition: 0,
    offset: 1n,
    leaderEpoch: -1,
    metadata: '',
  }
  const request = { groupId: 'g'.repeat(32_000), offsets: Array(1_000).fill(offset) }
  expect(world.commit(1, request)).toBe('INVALID_COMMIT_OFFSET_SIZE')
  expect(world.commit(1, { offsets: Array(25_001).fill(offset) })).toBe(
    'INVALID_COMMIT_OFFSET_SIZE',
  )
  expect(world.records).toHaveLength(0)
})

it.each([
  'a{1000}'.repeat(40),
  `(${'a'.repeat(40)}){1,1000}`,
  `(${'a'.repeat(40)}[(]\\(){1000,}`,
  `(${'a'.repeat(40)})(?i)\\Q\\E{1000}`,
])('rejects a pattern that expands too far: %#', (pattern) => {
  expect(invalidPattern(pattern)).toMatch(/must expand to at most/)
})

it('accepts a pattern with ordinary repetitions', () => {
  expect(invalidPattern('\\w{1,200}-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}')).toBeUndefined()
})
