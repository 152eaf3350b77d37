// The Java producer limits in-flight requests per connection, not per partition. While it waits for
// a former leader, it can write any number of batches to the new one (KAFKA-9199). If the eventual
// retry fails with OUT_OF_ORDER_SEQUENCE_NUMBER, the partition stalls until the batch expires.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { TcpProxy } from '@naru/fakes'
import { apis } from '@naru/protocol'
import { expect, it, onTestFailed } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { leaderOf, waitForFullIsr } from '../../support/replicated-topic.ts'
import { listOffsets } from '../../support/requests.ts'
import { TestCluster } from '../../support/test-cluster.ts'
import { ClientProcess } from '../clients/client-process.ts'
import { assignments } from './workload.ts'
import { writerPrograms } from './writers.ts'

const topic = 'orders'
const maxInFlightRequests = 5
const java = writerPrograms.find(({ client, isAvailable }) => client === 'java' && isAvailable)

/** The high watermark of partition 0. Bypasses the proxy. */
async function endOffset(cluster: TestCluster): Promise<number> {
  const leader = await leaderOf(cluster, topic)
  const request = listOffsets(topic, [{ timestamp: -1n }])
  const response = await leader.request(apis.listOffsets, 7, request)
  return Number(response?.topics[0]?.partitions[0]?.offset)
}

/** The keys of partition 0. */
async function storedKeys(cluster: TestCluster): Promise<number[]> {
  await using client = await connect(cluster.bootstrap)
  const records = await Array.fromAsync(client.consume(topic, { from: 'earliest', untilEnd: true }))
  return records.filter(({ partition }) => partition === 0).map(({ key }) => Number(key))
}

async function createTopic(cluster: TestCluster): Promise<void> {
  await using client = await connect(cluster.bootstrap)
  await client.admin.createTopic(topic, { assignments })
  await waitForFullIsr(cluster, topic)
}

/** Moves partition 1 too, because its rejection makes the producer refresh its metadata. */
async function moveLeadersToBroker3(cluster: TestCluster): Promise<void> {
  await using client = await connect(cluster.bootstrap)
  const moves = [0, 1].map((partition) => ({ topic, partition, replicas: [3, 2, 1] }))
  await client.admin.partitions.reassignAll(moves)
  await client.admin.partitions.elect('preferred', null)
}

it('a Java producer continues after retrying batches older than its last five', async (context) => {
  if (java === undefined) return context.skip('Java is not installed')
  await using cluster = await TestCluster.prepare({})
  const oldLeader = cluster.broker(1)
  await using proxy = await TcpProxy.start({ host: '127.0.0.1', port: oldLeader.kafkaPort })
  oldLeader.settings.set('advertised.listeners', `PLAINTEXT://127.0.0.1:${proxy.port}`)
  const [command] = await Promise.all([java.prepare(cluster.directory), cluster.startAll()])
  await createTopic(cluster)

  const logFile = join(cluster.directory, 'writer.log')
  const args = [cluster.bootstrap, topic, 'defaults']
  const writer = new ClientProcess([...command, ...args], logFile, () => {})
  await using resources = new AsyncDisposableStack()
  resources.defer(() => {
    const report = `${cluster.report}\n${readFileSync(logFile, 'utf8').slice(-2_000)}`
    onTestFailed(() => console.error(report))
    return writer.kill()
  })
  const keys: number[] = []
  async function writeBatches(count: number): Promise<void> {
    for (let batch = 0; batch < count; batch++) {
      const key = keys.length
      keys.push(key)
      writer.send(String(key))
      await eventually(`key ${key}`, async () => (await endOffset(cluster)) > key || undefined)
    }
  }

  await writeBatches(1)
  // Reading through the proxy also lets the first response pass before the block.
  expect(await storedKeys(cluster)).toEqual(keys)
  // With a full connection, the next batch waits for the new leader instead of leaving a gap.
  proxy.downstream.block()
  await writeBatches(maxInFlightRequests)
  proxy.dropConnections()
  proxy.downstream.heal()

  await moveLeadersToBroker3(cluster)
  await writeBatches(6)
  proxy.reset()

  // The first of these batches may be sent before the producer notices the reset.
  await writeBatches(3)
  expect(await storedKeys(cluster)).toEqual(keys)
})
