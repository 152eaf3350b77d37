// A partition whose only complete replica is down stays offline until unclean leader election is
// enabled. The resulting data loss is reported, and all replicas converge on the new leader's log.

import { connect } from '@naru/client'
import { resourceTypes } from '@naru/model'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { type CommandResult, naru } from '../support/naru.ts'
import { partitionsOf, waitForFullIsr } from '../support/replicated-topic.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { alter, batch, create, newTopic, operations, produce } from '../support/requests.ts'
import type { TestCluster } from '../support/test-cluster.ts'

const setting = 'unclean.leader.election.enable'
const produceVersion = 9

async function startGrpcCluster(): Promise<TestCluster> {
  const cluster = await prepareCluster()
  await cluster.enableGrpc()
  await cluster.startAll()
  return cluster
}

/** Runs a CLI command and asserts that it succeeds. */
async function run(cluster: TestCluster, ...args: readonly string[]): Promise<string> {
  const NARU_BOOTSTRAP = cluster.active.map(({ bootstrap }) => bootstrap).join(',')
  const result: CommandResult = await naru(args, { env: { NARU_BOOTSTRAP } })
  expect({ args, ...result }).toMatchObject({ code: 0, stderr: '' })
  return result.stdout
}

async function createTopic(
  broker: ClusterBroker,
  name: string,
  configs: Record<string, string> = {},
  brokerIds: number[] = [1, 2],
) {
  const topic = newTopic(name, {
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds }],
    configs: { 'min.insync.replicas': '1', ...configs },
  })
  const response = await broker.request(apis.createTopics, 7, create([topic]))
  expect(response?.topics[0]?.errorCode).toBe(0)
}

async function write(leader: ClusterBroker, topic: string, value: string, acks: number) {
  const request = produce([{ topic, records: batch([value]) }], { acks })
  const response = await leader.request(apis.produce, produceVersion, request)
  expect(response?.responses[0]?.partitionResponses[0]?.errorCode).toBe(0)
}

async function read(cluster: TestCluster, topic: string): Promise<string[]> {
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 20_000 })
  const values: string[] = []
  for await (const { value } of client.consume(topic, { from: 'earliest', untilEnd: true })) {
    values.push(String(value))
  }
  return values
}

/** Enables unclean leader election as the cluster-wide default. */
async function enableByDefault(broker: ClusterBroker): Promise<void> {
  const change = [setting, operations.set, 'true'] as const
  const request = alter('', [change], { type: resourceTypes.broker })
  const response = await broker.request(apis.incrementalAlterConfigs, 1, request)
  expect(response?.responses[0]?.errorCode).toBe(0)
}

function waitForIsr(cluster: TestCluster, topic: string, brokerIds: number[]): Promise<true> {
  return eventually(`the ISR of ${topic} is [${brokerIds}]`, async () => {
    const partition = (await partitionsOf(cluster, topic))?.[0]
    return String(partition?.isrNodes.toSorted()) === String(brokerIds) || undefined
  })
}

function waitForLeader(cluster: TestCluster, topic: string, leader: number): Promise<true> {
  return eventually(`${topic} is led by ${leader}`, async () => {
    const partition = (await partitionsOf(cluster, topic))?.[0]
    return partition?.leaderId === leader || undefined
  })
}

it('elects an out-of-sync replica only once unclean leader election is enabled', async () => {
  await using cluster = await startGrpcCluster()
  const [first, second] = cluster.brokers as [ClusterBroker, ClusterBroker]
  const topics = ['allowed', 'later', 'default']
  await createTopic(first, 'allowed', { [setting]: 'true' })
  for (const topic of ['later', 'default']) await createTopic(first, topic)
  await createTopic(first, 'safe', { [setting]: 'false' })
  for (const topic of [...topics, 'safe']) await write(first, topic, 'both', -1)
  await run(cluster, 'topic', 'create', 'created', '--config', `${setting}=true`)
  expect(await run(cluster, 'topic', 'describe', 'created')).toContain(setting)

  await second.kill()
  for (const topic of [...topics, 'safe']) {
    await waitForIsr(cluster, topic, [1])
    await write(first, topic, 'lost', 1)
  }
  await using client = await connect(cluster.bootstrap)
  await using consumer = client.partitionConsumer({ autoOffsetReset: 'none' })
  const allowed = { topic: 'allowed', partition: 0, offset: 0n }
  await consumer.assign([allowed])
  while (consumer.position(allowed) < 2n) await consumer.poll()
  await first.kill()
  await second.start()

  await waitForLeader(cluster, 'allowed', 2)
  for (const topic of ['later', 'default', 'safe']) await waitForLeader(cluster, topic, -1)
  const diagnosis = await run(cluster, 'partition', 'why', 'later:0')
  expect(diagnosis).toContain('has no leader: no ELR member is available (broker 1)')
  expect(diagnosis).toContain(`${setting} is false: broker 2 can be elected only by an operator`)
  await run(cluster, 'topic', 'set', 'later', `${setting}=true`)
  await waitForLeader(cluster, 'later', 2)
  await enableByDefault(second)
  await waitForLeader(cluster, 'default', 2)
  await waitForLeader(cluster, 'safe', -1)

  for (const topic of topics) await write(second, topic, 'after', -1)
  // The position is in range again, so only its leader epoch reveals the truncation (KIP-320).
  await expect(consumer.poll()).rejects.toMatchObject({ offset: 2n, nextOffset: 1n })
  const events = await run(cluster, 'events', '--since', '10m')
  for (const topic of topics) {
    expect(events).toMatch(
      new RegExp(`${topic}:0 .*unclean election of 2, enabled by the topic config`),
    )
  }
  expect(events).not.toMatch(/safe:0 .*unclean/)

  // The old leader truncates to the new leader's log. Where there was no unclean election, it
  // becomes the leader again and no records are lost.
  await first.start()
  for (const topic of [...topics, 'safe']) await waitForFullIsr(cluster, topic)
  expect(await read(cluster, 'safe')).toEqual(['both', 'lost'])
  for (const topic of topics) {
    const explanation = await run(cluster, 'partition', 'why', `${topic}:0`)
    expect(explanation).toContain('uncleanly: acknowledged records may be lost')
    expect(explanation).not.toContain('followers truncate')
    await run(cluster, 'partition', 'elect', `${topic}:0`)
    await waitForLeader(cluster, topic, 1)
    expect(await read(cluster, topic)).toEqual(['both', 'after'])
  }
})

it('elects the replica with the longest log, and the others converge on it', async () => {
  await using cluster = await startGrpcCluster()
  // Two observers, so that the quorum keeps its majority while they and one voter are down.
  const [oldLeader, lagging] = [await cluster.add(4), await cluster.add(5)]
  for (const broker of [oldLeader, lagging]) await broker.start()
  const [bestCandidate] = cluster.brokers as [ClusterBroker]
  await createTopic(oldLeader, 'orders', {}, [4, 5, 1])
  await write(oldLeader, 'orders', 'all three', -1)
  await lagging.kill()
  await waitForIsr(cluster, 'orders', [1, 4])
  await write(oldLeader, 'orders', 'two', -1)
  await bestCandidate.kill()
  await waitForIsr(cluster, 'orders', [4])
  await write(oldLeader, 'orders', 'one', -1)
  await oldLeader.kill()
  await waitForLeader(cluster, 'orders', -1)
  for (const broker of [lagging, bestCandidate]) await broker.start()
  await run(cluster, 'topic', 'set', 'orders', `${setting}=true`)
  await waitForLeader(cluster, 'orders', 1)
  await write(bestCandidate, 'orders', 'after', 1)
  await waitForIsr(cluster, 'orders', [1, 5])
  await oldLeader.start()
  await waitForFullIsr(cluster, 'orders')
  for (const broker of [oldLeader, lagging]) {
    await run(cluster, 'partition', 'move', 'orders:0', '--to', `${broker.id},1,${9 - broker.id}`)
    await run(cluster, 'partition', 'elect', 'orders:0')
    await waitForLeader(cluster, 'orders', broker.id)
    expect(await read(cluster, 'orders')).toEqual(['all three', 'two', 'after'])
  }
})
