// After most errors of OffsetFetch, a librdkafka consumer never reads its partitions.
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { kafkaErrorByCode, kafkaErrors, offsetsTopic, zeroTopicId } from '@naru/model'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ClientProcess } from '../../faults/clients/client-process.ts'
import type { ClusterBroker } from '../../support/cluster-broker.ts'
import { coordinatorOf } from '../../support/coordinator.ts'
import { eventually } from '../../support/eventually.ts'
import { hasPythonClients, python } from '../../support/python-clients.ts'
import { batch, create, newTopic, produce } from '../../support/requests.ts'
import { TestCluster } from '../../support/test-cluster.ts'
import { WireClient } from '../../support/wire-client.ts'

const topic = 'orders'
const settings = {
  'offsets.topic.num.partitions': '1',
  'auto.leader.rebalance.enable': 'false',
  'group.initial.rebalance.delay.ms': '0',
  // A heartbeat would reveal a new coordinator before the OffsetFetch.
  'group.consumer.heartbeat.interval.ms': '100000',
  'group.consumer.max.heartbeat.interval.ms': '100000',
  'group.consumer.session.timeout.ms': '300000',
  'group.consumer.max.session.timeout.ms': '300000',
  'group.consumer.assignment.interval.ms': '0',
}

let cluster: TestCluster
let client: Client

beforeAll(async () => {
  cluster = await TestCluster.start({ settings })
  client = await connect(cluster.bootstrap)
  const assignments = [{ partitionIndex: 0, brokerIds: [1] }]
  const orders = newTopic(topic, { numPartitions: -1, replicationFactor: -1, assignments })
  await cluster.broker(1).request(apis.createTopics, 7, create([orders]))
  const records = batch(['a', 'b', 'c', 'd'])
  await cluster.broker(1).request(apis.produce, 9, produce([{ topic, records }]))
})
afterAll(async () => {
  await client?.close()
  await cluster?.[Symbol.asyncDispose]()
})

async function commit(groupId: string, offset = 2n): Promise<void> {
  await client.admin.groups.commit(groupId, [
    { topic, partition: 0, offset, leaderEpoch: -1, metadata: '' },
  ])
}

/** By group, the offset or the name of the error. */
async function fetchFrom(broker: ClusterBroker, groupIds: string[], { isAll = false } = {}) {
  const topics = isAll ? null : [{ name: topic, topicId: zeroTopicId, partitionIndexes: [0] }]
  const groups = groupIds.map((groupId) => ({ groupId, memberId: null, memberEpoch: -1, topics }))
  const request = { groupId: '', topics: null, groups, requireStable: true }
  await using wire = new WireClient(broker.bootstrap)
  const response = await wire.request(apis.offsetFetch, 9, request)
  if (typeof response === 'string') return response
  return response.groups.map(({ errorCode, topics }) =>
    errorCode === 0 ? topics[0]?.partitions[0]?.committedOffset : kafkaErrorByCode(errorCode).name,
  )
}

/** Waits until the broker denies being the group's coordinator, as it also does without a lease. */
async function untilDenied(broker: ClusterBroker, groupId: string): Promise<void> {
  const request = { groupId, generationId: 0, memberId: 'probe', groupInstanceId: null }
  await eventually(`broker ${broker.id} does not serve ${groupId}`, async () => {
    const response = await broker.request(apis.heartbeat, 4, request)
    return response?.errorCode === kafkaErrors.NOT_COORDINATOR.code || undefined
  })
}

async function moveCoordinator(groupId: string): Promise<ClusterBroker> {
  const former = await coordinatorOf(cluster, groupId)
  const replicas = cluster.others(former).map(({ id }) => id)
  await client.admin.partitions.reassign({ topic: offsetsTopic, partition: 0 }, replicas)
  await untilDenied(former, groupId)
  return former
}

/** Resolves once the consumer has its partition, and has not yet asked for the offset. */
async function startConsumer(groupId: string, protocol: string) {
  await commit(groupId)
  const lines: string[] = []
  const script = join(import.meta.dirname, 'librdkafka-assignment.py')
  const child = new ClientProcess(
    [python, script, cluster.bootstrap, topic, groupId, protocol],
    join(cluster.directory, `${groupId}.log`),
    (line) => lines.push(line),
  )
  await child.firstOutput
  return {
    [Symbol.asyncDispose]: () => child.kill(),
    fetchOffsets: () => child.send(''),
    async expectResumed() {
      const hasEnded = () => lines.some((line) => /^3$|KafkaError/.test(line)) || undefined
      await eventually(() => `the last record follows ${lines}`, hasEnded)
      expect(lines).toEqual(['assigned', '2', '3'])
    },
  }
}

it('serves a consumer at a former coordinator, and sends tools to the new one', async () => {
  await commit('a')
  const former = await moveCoordinator('a')
  await commit('a', 3n)
  expect(await fetchFrom(former, ['a'])).toEqual([3n])
  expect(await fetchFrom(former, ['a'], { isAll: true })).toEqual(['NOT_COORDINATOR'])
  expect(await fetchFrom(former, ['a', 'b'])).toEqual(['NOT_COORDINATOR', 'NOT_COORDINATOR'])
  expect(await fetchFrom(await coordinatorOf(cluster, 'a'), ['a', 'b'])).toEqual([3n, -1n])
})

describe.runIf(await hasPythonClients()).each(['classic', 'consumer'])(
  'a librdkafka consumer of the %s protocol resumes at its offset',
  (protocol) => {
    it('if its coordinator moves after the assignment', async () => {
      const groupId = `moved-${protocol}`
      await using consumer = await startConsumer(groupId, protocol)
      await moveCoordinator(groupId)
      consumer.fetchOffsets()
      await consumer.expectResumed()
    })

    it('if its coordinator loses its lease after the assignment', async () => {
      const groupId = `paused-${protocol}`
      await using consumer = await startConsumer(groupId, protocol)
      const coordinator = await coordinatorOf(cluster, groupId)
      const others = cluster.others(coordinator)
      await Promise.all(others.map((broker) => broker.pause()))
      try {
        await untilDenied(coordinator, groupId)
        consumer.fetchOffsets()
        // Once the broker counts as isolated, it closes the connection.
        expect(await fetchFrom(coordinator, [groupId])).toBeOneOf([
          ['COORDINATOR_LOAD_IN_PROGRESS'],
          'closed',
        ])
      } finally {
        await Promise.all(others.map((broker) => broker.resume()))
      }
      await consumer.expectResumed()
    })
  },
)
