// A client such as kafka-go retries an error of a whole topic, but connects to an empty host name
// if a listed partition has no leader.
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { type CallStatus, GrpcStub } from '../support/grpc-stub.ts'
import { create, metadata, newTopic } from '../support/requests.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { WireClient } from '../support/wire-client.ts'

/** Enough for the cached description of a large topic. */
const manyPartitions = 100

let cluster: TestCluster

beforeAll(async () => {
  const settings = { 'num.partitions': '3', 'default.replication.factor': '2' }
  cluster = await TestCluster.prepare({ settings })
  await cluster.enableGrpc()
  await cluster.startAll()
})
afterAll(() => cluster?.[Symbol.asyncDispose]())

interface Listed {
  readonly leaderId?: number | undefined
  readonly offlineReplicas?: readonly number[]
}

/** Undefined for an error of the whole topic. */
type Describe = () => Promise<readonly Listed[] | undefined>

const grpcAddress = ({ grpcPort }: ClusterBroker) => `127.0.0.1:${grpcPort}`

function partitionsOf(
  response: string | { topics: { errorCode: number; partitions: Listed[] }[] },
) {
  if (typeof response === 'string') throw new Error(`The connection is ${response}`)
  const [topic] = response.topics
  return topic?.errorCode === 0 ? topic.partitions : undefined
}

/** Asks a broker through every API until the topic has `count` partitions. Returns the faults. */
async function watch(broker: ClusterBroker, name: string, count: number): Promise<string[]> {
  await using first = new WireClient(broker.bootstrap)
  await using second = new WireClient(broker.bootstrap)
  using stub = new GrpcStub(grpcAddress(broker), 'MetadataService')
  const page = { topics: [{ name }], responsePartitionLimit: count, cursor: null }
  const views: Record<string, Describe> = {
    Metadata: () => first.request(apis.metadata, 12, metadata([name])).then(partitionsOf),
    DescribeTopicPartitions: () =>
      second.request(apis.describeTopicPartitions, 0, page).then(partitionsOf),
    GetTopic: () =>
      stub.call('GetTopic', { name }).then(
        ({ topic }) => (topic as { partitions: Listed[] }).partitions,
        ({ reason }: CallStatus) => void expect(reason).toBe('UNKNOWN_TOPIC_OR_PARTITION'),
      ),
  }
  const isOffline = ({ leaderId = -1, offlineReplicas = [] }: Listed) =>
    leaderId < 0 || offlineReplicas.length > 0
  const faults = Object.entries(views).map(async ([api, describe]) => {
    for (;;) {
      const partitions = await describe()
      if (partitions?.length === 0 || partitions?.some(isOffline))
        return [`${api} of broker ${broker.id}: ${JSON.stringify(partitions.find(isOffline))}`]
      if (partitions?.length === count) return []
    }
  })
  return (await Promise.all(faults)).flat()
}

const createTopic = (broker: ClusterBroker, name: string, numPartitions: number) =>
  broker.request(apis.createTopics, 7, create([newTopic(name, { numPartitions })]))

async function callTopicService(broker: ClusterBroker, method: string, request: object) {
  using stub = new GrpcStub(grpcAddress(broker), 'TopicService')
  await stub.call(method, request)
}

interface Creation {
  readonly way: string
  readonly count: number
  readonly run: (broker: ClusterBroker, name: string) => Promise<unknown>
}

it.each<Creation>([
  {
    way: 'Metadata',
    count: 3,
    run: (broker, name) =>
      broker.request(apis.metadata, 12, metadata([name], { allowAutoTopicCreation: true })),
  },
  {
    way: 'CreateTopics',
    count: manyPartitions,
    run: (broker, name) => createTopic(broker, name, manyPartitions),
  },
  {
    way: 'CreatePartitions',
    count: 7,
    async run(broker, name) {
      await createTopic(broker, name, 1)
      const topics = [{ name, count: 7, assignments: null }]
      await broker.request(apis.createPartitions, 3, { ...create([]), topics })
    },
  },
  {
    way: 'gRPC',
    count: 7,
    async run(broker, name) {
      await callTopicService(broker, 'CreateTopic', { name, partitions: 3, replicationFactor: 3 })
      await callTopicService(broker, 'UpdateTopic', { name, partitions: 7 })
    },
  },
])('no broker lists a partition as offline while $way creates it', async ({ way, count, run }) => {
  for (const creator of cluster.brokers) {
    const name = `${way}-${creator.id}`
    const watching = Promise.all(cluster.brokers.map((broker) => watch(broker, name, count)))
    const [faults] = await Promise.all([watching, run(creator, name)])
    expect(faults.flat()).toEqual([])
  }
})
