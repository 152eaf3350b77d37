import { isError } from '@naru/model'
import { beforeEach, expect, it } from 'vitest'
import { decodeCommand, encodeCommand } from '../commands/command-codec.ts'
import { emptyImage } from '../image.ts'
import { imageRecords, restoreImage } from '../records/image-records.ts'
import { decodeMetadataRecords, encodeMetadataRecords } from '../records/records.ts'
import { TestCluster } from '../testing/cluster.ts'
import { siblingsOf } from './hosts.ts'
import type { Registration } from './registration.ts'

let cluster: TestCluster

beforeEach(() => {
  cluster = new TestCluster()
  cluster.startHost('a', [10, 11], 'r1')
  cluster.startHost('b', [20, 21], 'r2')
})

/** The message of the rejection, if any. */
function register(nodeId: number, changes: Partial<Registration>): string | undefined {
  const response = cluster.run({ type: 'registerBroker', ...cluster.registration(nodeId, changes) })
  return isError(response) ? response.message : undefined
}

it('carries the host and the shard number in the command and in snapshots', () => {
  const registration = cluster.registration(12, { hostId: 'a', shardId: 2 })
  const command = { type: 'registerBroker', ...registration } as const
  expect(decodeCommand(encodeCommand(command))).toEqual(command)
  const restored = emptyImage()
  restoreImage(restored, decodeMetadataRecords(encodeMetadataRecords(imageRecords(cluster.image))))
  expect(restored.brokers.get(11)).toMatchObject({ hostId: 'a', shardId: 1 })
  expect(siblingsOf(restored, 11)).toEqual([10])
})

it('forgets the host of a broker that registers without one', () => {
  cluster.start(10)
  expect(cluster.image.brokers.get(10)).toMatchObject({ hostId: null, shardId: 0 })
  expect(siblingsOf(cluster.image, 10)).toEqual([])
})

it('rejects a shard in another rack than its host', () => {
  expect(register(12, { hostId: 'a', rack: 'r2' })).toBe(
    'Broker 12 cannot register on host a: broker.rack must be r1 as for broker 10, got r2',
  )
  expect(register(11, { hostId: 'a' })).toContain('must be r1 as for broker 10, got none')
})

it('lets a stopped host move to another rack, but only with all of its shards', () => {
  cluster.fence(10, 11)
  expect(register(10, { hostId: 'a', rack: 'r3' })).toBeUndefined()
  expect(register(10, { hostId: 'a', rack: 'r3' })).toBeUndefined()
  expect(register(11, { hostId: 'a', rack: 'r1' })).toContain('must be r3')
  expect(register(11, { hostId: 'a', rack: 'r3' })).toBeUndefined()
})

it('rejects a change of host or rack that would put two replicas together', () => {
  cluster.topic([10, 20])
  expect(register(10, { hostId: 'b', rack: 'r2' })).toContain(
    'it has a replica of orders-0, and so has broker 20 on that host',
  )
  cluster.fence(10, 11)
  expect(register(10, { hostId: 'a', rack: 'r2' })).toContain('so has broker 20 in rack r2')
  expect(register(11, { hostId: 'b', rack: 'r2' })).toBeUndefined()
})

it('rejects a second voter on a host', () => {
  cluster.voterIds = [10, 12, 20]
  expect(register(12, { hostId: 'a', rack: 'r1' })).toContain('it is a voter, and so is broker 10')
  expect(register(12, { hostId: 'c', rack: 'r1' })).toBeUndefined()
  expect(register(11, { hostId: 'a', rack: 'r1' })).toBeUndefined()
})
