// Brokers with wrong wall clocks, under a retention of seven days.
import { setTimeout as sleep } from 'node:timers/promises'
import { status } from '@grpc/grpc-js'
import { connect } from '@naru/client'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { type CallStatus, GrpcStub } from '../support/grpc-stub.ts'
import { naru } from '../support/naru.ts'
import { enableHttp, waitForProbe } from '../support/probes.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { create, newTopic } from '../support/requests.ts'
import { controlClock, dayMs, setSkew } from '../support/skewed-clock.ts'
import type { TestCluster } from '../support/test-cluster.ts'

const settings = {
  'log.retention.check.interval.ms': '200',
  'log.retention.ms': `${7 * dayMs}`,
  // A broker that loads gRPC on a busy machine must keep its leaderships.
  'broker.session.timeout.ms': '9000',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
}
const topics = ['CreateTime', 'LogAppendTime']

/** Broker 1 leads the topics, and starts with `skewMs`. */
async function startCluster(size: number, skewMs: number): Promise<TestCluster> {
  const cluster = await prepareCluster({ size, settings })
  await enableHttp(cluster.brokers)
  await cluster.enableGrpc()
  for (const broker of cluster.brokers) controlClock(broker, broker.id === 1 ? skewMs : 0)
  await cluster.startAll()
  const assignments = [{ partitionIndex: 0, brokerIds: cluster.brokers.map(({ id }) => id) }]
  const layout = { numPartitions: -1, replicationFactor: -1, assignments }
  const created = topics.map((value) =>
    newTopic(value, { ...layout, configs: { 'message.timestamp.type': value } }),
  )
  await cluster.broker(2).request(apis.createTopics, 7, create(created))
  return cluster
}

/** Writes a record without a timestamp. */
async function produce(
  { grpcPort }: ClusterBroker,
  topic: string,
  idempotencyKey = '',
): Promise<void> {
  using stub = new GrpcStub(`127.0.0.1:${grpcPort}`, 'ProducerService')
  await stub.call('Produce', { topic, records: [{ value: Buffer.from('order') }], idempotencyKey })
}

/** Writes to each topic, and retries only what a client may retry. */
async function produceAll(broker: ClusterBroker): Promise<void> {
  for (const topic of topics) {
    const retry = (error: CallStatus) =>
      error.code === status.UNAVAILABLE ? undefined : Promise.reject(new Error(error.details))
    await eventually(`broker ${broker.id} accepts a write`, () =>
      produce(broker, topic).then(() => true, retry),
    )
  }
}

/** Checks that each topic has all of its `count` records, with right timestamps. */
async function expectRecords({ grpcPort }: ClusterBroker, count: number): Promise<void> {
  using stub = new GrpcStub(`127.0.0.1:${grpcPort}`, 'ConsumerService')
  for (const topic of topics) {
    const { records } = await stub.call('Fetch', { topic, partition: 0, offset: 0 })
    const ages = (records as { timestampMs: string }[]).map(
      ({ timestampMs }) => Date.now() - Number(timestampMs),
    )
    expect(
      ages.map((ageMs) => Math.abs(ageMs) < 600_000),
      `${topic}: ${ages}`,
    ).toEqual(Array(count).fill(true))
  }
}

it('one wrong clock among three harms no record, and is reported', async () => {
  await using cluster = await startCluster(3, -8 * dayMs)
  const [wrong, right] = [cluster.broker(1), cluster.broker(2)]

  const report = JSON.parse(await waitForProbe(wrong, '/healthz/ready', 503))
  expect(report.status).toBe('wrong-clock')
  await waitForProbe(right, '/healthz/cluster', 503)
  const health = await naru(['cluster', 'health', '--bootstrap-server', right.bootstrap])
  expect(health.stdout).toContain("broker 1 has a clock that is 8 days behind the majority's")
  expect(await waitForProbe(wrong, '/metrics')).toMatch(/^naru_clock_outvoted 1$/m)
  await expect(produce(wrong, 'CreateTime')).rejects.toMatchObject({ code: status.UNAVAILABLE })
  await produceAll(right)
  await using client = await connect(cluster.bootstrap)
  await using producer = client.producer({ transactionalId: 'shop' })
  await producer.transaction(async (transaction) => {
    for (const topic of topics) await transaction.send({ topic, value: 'order' })
  })

  await setSkew(wrong, 0)
  await waitForProbe(right, '/healthz/cluster')
  await produceAll(wrong)

  // The leader runs 25 retention checks while its clock is ahead.
  await setSkew(wrong, 8 * dayMs)
  await Promise.all([produceAll(right), sleep(5_000)])
  await setSkew(wrong, 0)
  await waitForProbe(right, '/healthz/cluster')
  await expectRecords(right, 4)

  // As when a laptop wakes up. Retention then follows the new time.
  await Promise.all(cluster.brokers.map((broker) => setSkew(broker, 8 * dayMs)))
  using consumer = new GrpcStub(`127.0.0.1:${right.grpcPort}`, 'ConsumerService')
  await eventually('the records expire', () =>
    consumer.call('Fetch', { topic: 'CreateTime' }).then(
      () => undefined,
      ({ code }: CallStatus) => code === status.OUT_OF_RANGE || undefined,
    ),
  )
  for (const broker of cluster.brokers) await produceAll(broker)
  await waitForProbe(right, '/healthz/cluster')
  expect(right.process.events('clock-skewed')).toEqual([])
}, 180_000)

it('two brokers that disagree accept writes, keep their records and warn', async () => {
  await using cluster = await startCluster(2, 0)
  const [wrong, right] = [cluster.broker(1), cluster.broker(2)]
  await produceAll(wrong)
  await setSkew(wrong, 8 * dayMs)
  expect(await waitForProbe(right, '/healthz/cluster', 503)).toContain(
    'compared with broker 2, broker 1 is 8 days ahead',
  )
  for (const broker of cluster.brokers) {
    await waitForProbe(broker, '/healthz/ready')
    await produceAll(broker)
  }
  await expectRecords(right, 3)
}, 180_000)

it('of two brokers that have never agreed, the one that is behind uses the later clock', async () => {
  await using cluster = await startCluster(2, -8 * dayMs)
  await waitForProbe(cluster.broker(1), '/healthz/cluster', 503)
  await produceAll(cluster.broker(1))
  for (const topic of topics) await produce(cluster.broker(1), topic, 'key')
  await expectRecords(cluster.broker(2), 2)
}, 180_000)
