// Each client commits, aborts, is fenced and commits again, with records on three brokers and a
// group offset in every transaction. It then reports what a read_committed consumer sees. Java uses
// transaction version 2, and the others version 1.
import { join } from 'node:path'
import { apis } from '@naru/protocol'
import { Kafka, logLevel, type Producer } from 'kafkajs'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { committedOffsets } from '../support/coordinator.ts'
import { eventually } from '../support/eventually.ts'
import { hasJavaTools, javaOptions, javaTool } from '../support/java-tools.ts'
import { hasPythonClients, python } from '../support/python-clients.ts'
import { create, newTopic } from '../support/requests.ts'
import { run } from '../support/run.ts'
import { TestCluster } from '../support/test-cluster.ts'

const partitions = [0, 1, 2]
const inEachPartition = (value: string) => partitions.map(() => value)
const expected = ['fenced', ...inEachPartition('first'), ...inEachPartition('last'), 'offset 1']
const workload = (file: string) => join(import.meta.dirname, 'workloads', file)
const sortedLines = (output: string) => output.trim().split('\n').sort()

let cluster: TestCluster
let kafka: Kafka

beforeAll(async () => {
  cluster = await TestCluster.start({
    settings: {
      'group.initial.rebalance.delay.ms': '0',
      'offsets.topic.num.partitions': '3',
      'transaction.state.log.num.partitions': '3',
    },
  })
  const topics = ['java', 'librdkafka', 'kafkajs', 'failover'].map((name) =>
    newTopic(name, { numPartitions: partitions.length, replicationFactor: 3 }),
  )
  await cluster.broker(1).request(apis.createTopics, 7, create(topics))
  kafka = new Kafka({ brokers: cluster.bootstrap.split(','), logLevel: logLevel.NOTHING })
})

afterAll(() => cluster[Symbol.asyncDispose]())

async function newProducer(transactionalId: string): Promise<Producer> {
  const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
  onTestFinished(() => producer.disconnect())
  await producer.connect()
  return producer
}

async function write(producer: Producer, topic: string, value: string, offset: number) {
  const transaction = await producer.transaction()
  await transaction.send({ topic, messages: partitions.map((partition) => ({ partition, value })) })
  const topics = [{ topic, partitions: [{ partition: 0, offset: `${offset}` }] }]
  await transaction.sendOffsets({ consumerGroupId: topic, topics })
  return transaction
}

async function readCommitted(topic: string): Promise<string[]> {
  const consumer = kafka.consumer({ groupId: `${topic}-reader`, maxWaitTimeInMs: 100 })
  onTestFinished(() => consumer.disconnect())
  const values: string[] = []
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void values.push(`${message.value}`) })
  return eventually('the last transaction is consumed', () =>
    values.filter((value) => value === 'last').length >= partitions.length
      ? values.sort()
      : undefined,
  )
}

it.skipIf(!hasJavaTools())(
  "Java transactions are atomic, and Kafka's tools show them",
  async () => {
    const args = [...javaOptions(), workload('Workload.java'), cluster.bootstrap, 'java']
    expect(sortedLines(await run('java', args))).toEqual(expected)

    const bootstrap = ['--bootstrap-server', cluster.bootstrap]
    expect(await javaTool('transactions', [...bootstrap, 'list'])).toMatch(
      /^java\s.*CompleteCommit/m,
    )
    const stateLog = '--topic __transaction_state --from-beginning --max-messages 8'.split(' ')
    const formatter = [
      '--formatter',
      'org.apache.kafka.tools.consumer.TransactionLogMessageFormatter',
    ]
    const records = await javaTool('console-consumer', [...bootstrap, ...stateLog, ...formatter])
    expect(records).toMatch(
      /"transactionalId":"java".*"transactionStatus":"PrepareCommit",.*"clientTransactionVersion":2/,
    )
  },
)

it.skipIf(!(await hasPythonClients()))('librdkafka transactions are atomic', async () => {
  const output = await run(python, [workload('workload.py'), cluster.bootstrap, 'librdkafka'])
  expect(sortedLines(output)).toEqual(expected)
})

it('kafkajs transactions are atomic', async () => {
  const name = 'kafkajs'
  const producer = await newProducer(name)
  await (await write(producer, name, 'first', 1)).commit()
  await (await write(producer, name, 'aborted', 2)).abort()
  const zombie = await write(producer, name, 'zombie', 3)
  const last = await write(await newProducer(name), name, 'last', 4)
  await expect(zombie.commit()).rejects.toMatchObject({ type: 'INVALID_PRODUCER_EPOCH' })
  expect((await committedOffsets(cluster, name, name)).get(0)).toBe(1)
  await last.commit()
  expect(await readCommitted(name)).toEqual(['first', 'last'].flatMap(inEachPartition))
})

it('an ongoing transaction commits after its coordinator is killed', async () => {
  const name = 'failover'
  const transaction = await write(await newProducer(name), name, 'last', 1)
  const request = { key: name, keyType: 1, coordinatorKeys: [] }
  const findCoordinator = () =>
    eventually('a live coordinator', async () => {
      const response = await cluster.active[0]?.request(apis.findCoordinator, 3, request)
      return cluster.active.find(({ id }) => id === response?.nodeId)
    })
  await (await findCoordinator()).kill()
  // kafkajs does not retry EndTxn itself.
  await findCoordinator()
  await eventually('the commit succeeds', () =>
    transaction.commit().then(
      () => true,
      () => undefined,
    ),
  )
  expect(await readCommitted(name)).toEqual(inEachPartition('last'))
  await eventually('the offset is committed', async () =>
    (await committedOffsets(cluster, name, name)).get(0),
  )
})
