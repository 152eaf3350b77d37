// What operators see of a group that is behind the start of the log, or has committed nothing.
import { type Client, connect } from '@naru/client'
import { apis } from '@naru/protocol'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { requireResponse } from '../support/broker-driver.ts'
import { useCommandHost } from '../support/command-host/index.ts'
import { eventually } from '../support/eventually.ts'
import { GrpcStub } from '../support/grpc-stub.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { startScrapedCluster, valuesOf } from '../support/scraped-cluster.ts'
import type { TestCluster } from '../support/test-cluster.ts'
import { WireClient } from '../support/wire-client.ts'

const poll = { timeout: 40_000, interval: 200 }
const naru = useCommandHost()
const resources = new AsyncDisposableStack()
let cluster: TestCluster
let client: Client

beforeAll(async () => {
  cluster = resources.use(
    await startScrapedCluster({ settings: smallInternalTopics, hasGrpc: true }),
  )
  client = resources.use(await connect(cluster.bootstrap))
})
afterAll(() => resources.disposeAsync())

/** Creates a topic with the offsets from `start` to 99. */
async function createTopic(topic: string, start = 20n): Promise<void> {
  await client.admin.createTopic(topic, { partitions: 1 })
  await using producer = client.producer()
  await producer.sendAll(Array.from({ length: 100 }, () => ({ topic, value: 'x' })))
  await client.admin.deleteRecords(topic, new Map([[0, start]]))
}

/** Each group has the name of its topic. */
const commit = (topic: string, offset: bigint) =>
  client.admin.groups.commit(topic, [
    { topic, partition: 0, offset, leaderEpoch: -1, metadata: '' },
  ])

async function describeGroup(...args: string[]): Promise<string> {
  const env = { NARU_BOOTSTRAP: cluster.bootstrap }
  return (await naru(['group', 'describe', ...args], { env })).stdout
}

async function expectEverywhere(group: string, lag: number, deleted: number): Promise<void> {
  const metric = (name: string) => valuesOf(cluster, `${name}{consumergroup="${group}"`)
  await expect.poll(() => metric('kafka_consumergroup_lag'), poll).toEqual([lag])
  expect(await metric('naru_consumer_group_deleted_offsets')).toEqual([deleted])
  const { items } = JSON.parse(await describeGroup(group, '--format', 'json'))
  expect(items[0].partitions).toMatchObject([{ lag: String(lag), deleted: String(deleted) }])
  using stub = new GrpcStub(`127.0.0.1:${cluster.brokers[0]?.grpcPort}`, 'GroupService')
  expect(await stub.call('GetGroupOffsets', { group })).toMatchObject({
    offsets: [{ lag: String(lag), ...(deleted > 0 && { deleted: String(deleted) }) }],
  })
}

it('reports the offsets that were deleted before a group committed them', async () => {
  await createTopic('behind')
  await commit('behind', 10n)
  await expectEverywhere('behind', 80, 10)
  expect(await describeGroup('behind')).toContain('behind:0: 10 offsets (10 to 19) were deleted')
})

it('reports no gap if only committed records were deleted', async () => {
  await createTopic('purged')
  await commit('purged', 20n)
  await expectEverywhere('purged', 80, 0)
  expect(await describeGroup('purged')).not.toContain('deleted')
})

it('reports no gap for a group that commits and deletes records during the lookup', async () => {
  await createTopic('racing')
  await commit('racing', 20n)
  const earlier = { topic: 'racing', partition: 0, offset: 10n, leaderEpoch: -1, metadata: '' }
  using offsets = vi.spyOn(Object.getPrototypeOf(client.admin.groups), 'offsets')
  offsets.mockResolvedValueOnce([earlier])
  expect(await client.admin.groups.lag('racing')).toEqual([
    { topic: 'racing', partition: 0, committed: 20n, end: 100n, lag: 80n },
  ])
})

it('reports the lag of a classic group that has a member but no commits', async () => {
  await createTopic('classic')
  const kafka = new Kafka({ brokers: cluster.bootstrap.split(','), logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: 'classic', maxWaitTimeInMs: 200 })
  resources.defer(() => consumer.disconnect())
  await consumer.subscribe({ topic: 'classic', fromBeginning: true })
  await consumer.run({ autoCommit: false, eachMessage: async () => {} })
  await expectEverywhere('classic', 80, 0)
  expect(await client.admin.groups.offsets('classic')).toEqual([])
})

it('reports the lag of a KIP-848 group that has a member but no commits', async () => {
  await createTopic('modern')
  // Naru's client would commit its start.
  const join = {
    groupId: 'modern',
    memberId: 'member',
    memberEpoch: 0,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: 60_000,
    subscribedTopicNames: ['modern'],
    subscribedTopicRegex: null,
    serverAssignor: null,
    topicPartitions: [],
  }
  expect(await client.admin.groups.offsets('modern')).toEqual([])
  const brokers = cluster.bootstrap
    .split(',')
    .map((address) => resources.use(new WireClient(address)))
  await eventually('the coordinator has assigned the partition', async () => {
    const responses = await Promise.all(
      brokers.map((wire) => wire.request(apis.consumerGroupHeartbeat, 1, join)),
    )
    return responses.find((response) => requireResponse(response).assignment?.topicPartitions[0])
  })
  await expectEverywhere('modern', 80, 0)
})

it('records the highest fetch of a deleted offset, unless it may be a final marker', async () => {
  await createTopic('empty', 100n)
  for (const offset of [99n, 101n, 30n, 5n])
    await expect(client.fetch({ topic: 'empty', partition: 0, offset })).rejects.toThrow()
  const missed = () => valuesOf(cluster, 'naru_partition_missed_offset{topic="empty"')
  await expect.poll(missed, poll).toEqual([30])
})
