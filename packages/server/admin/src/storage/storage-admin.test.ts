import { ObjectStoreError } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { expect, it, vi } from 'vitest'
import { StorageAdmin, type StorageAdminOptions } from './storage-admin.ts'

it('one user cannot take every verification, and an ended one frees its slot', async () => {
  const ownerEpoch = Promise.withResolvers<number>()
  const image = {
    remoteLogIds: new Map([['topic-id', 'log-id']]),
    topicsById: new Map([['topic-id', { name: 'orders', topicId: 'topic-id', partitions: [] }]]),
  }
  const admin = new StorageAdmin({
    metadata: { image },
    operations: { register() {} },
    bucket: { ownerEpoch: () => ownerEpoch.promise },
  } as unknown as StorageAdminOptions)
  const { signal } = new AbortController()
  const verify = (principal: string) =>
    Array.fromAsync(admin.verify('', { principal, isDeep: false, signal }))

  const running = [verify('User:alice')]
  expect(await verify('User:alice')).toMatchObject([
    {
      code: kafkaErrors.THROTTLING_QUOTA_EXCEEDED.code,
      message: 'Too many storage verifications: User:alice holds 1, which is its share of 2',
    },
  ])
  running.push(verify('User:bob'))
  expect(await verify('User:carol')).toMatchObject([
    { message: 'Too many storage verifications: the limit is 2' },
  ])

  ownerEpoch.reject(new ObjectStoreError('UNAVAILABLE', 'The store is down'))
  for (const result of [...(await Promise.all(running)), await verify('User:alice')])
    expect(result).toMatchObject([{ code: kafkaErrors.KAFKA_STORAGE_ERROR.code }])
})

it.each([50, 500])(
  'the search for tiered partitions among %i yields to the event loop',
  (count) => {
    const clock = new SimulatedClock()
    let visits = 0
    // Each visit takes a millisecond.
    vi.spyOn(clock, 'monotonic').mockImplementation(() => visits)
    const replica = Object.defineProperty({}, 'isTiered', { get: () => void visits++ })
    const admin = new StorageAdmin({
      clock,
      hasStore: true,
      operations: { register() {} },
      partitions: { all: () => Array(count).fill(replica) },
    } as unknown as StorageAdminOptions)
    void admin.ledPartitions()
    expect(visits).toBe(10)
  },
)
