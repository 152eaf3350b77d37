// Dedicated controllers: the move from combined mode and back, their failures, and mistakes.
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { AckRecorder, lightLoad } from '../support/ack-recorder.ts'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { snapshotTree } from '../support/file-tree.ts'
import { naru } from '../support/naru.ts'
import { enableHttp, waitForProbe } from '../support/probes.ts'
import { runQuorumCommand, waitForVote } from '../support/quorum-steps.ts'
import { auditRecords } from '../support/record-audit.ts'
import { leaderOf, partitionsOf, waitForFullIsr } from '../support/replicated-topic.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { metadata } from '../support/requests.ts'

const poll = { timeout: 60_000 }
const configOf = ({ directory }: ClusterBroker) => join(directory, 'server.properties')
const addressesOf = (nodes: readonly ClusterBroker[]) =>
  nodes.map(({ internalPort }) => `127.0.0.1:${internalPort}`).join(',')

async function voterIdsOf({ admin }: Client): Promise<number[]> {
  const { voters } = await admin.cluster.quorum()
  return voters.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
}

/** Starts a stopped node with other settings, and returns the output with which it fails. */
async function failureOf(node: ClusterBroker, settings: Record<string, string>): Promise<string> {
  const overrides = Object.entries(settings).flatMap((pair) => ['--set', pair.join('=')])
  const { code, stderr } = await naru(['start', '-c', configOf(node), ...overrides])
  expect(code, stderr).toBe(2)
  return stderr
}

it('moves the quorum to dedicated controllers and back without losing a record', async () => {
  await using cluster = await prepareCluster({ settings: { 'num.partitions': '5' } })
  await cluster.startAll()
  const [first, , third] = cluster.brokers as [ClusterBroker, ClusterBroker, ClusterBroker]
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
  await client.admin.createTopic('orders', { partitions: 2, replicas: 3 })
  const recorder = new AckRecorder(client, { topic: 'orders', partitions: 2, ...lightLoad })
  recorder.start()
  const restartAs = async (broker: ClusterBroker, roles: string) => {
    if (broker.isRunning) await broker.stop()
    broker.settings.set('process.roles', roles)
    await broker.start()
    await waitForFullIsr(cluster, 'orders')
    await recorder.until(recorder.acknowledged + 100)
  }

  await third.stop()
  const joining = {
    'controller.quorum.voters': '',
    'controller.quorum.bootstrap.servers': addressesOf(cluster.brokers),
  }
  expect(await failureOf(third, { ...joining, 'process.roles': 'broker' })).toContain(
    'Node 3 is a voter, so process.roles must include controller',
  )
  const files = snapshotTree(third.directoryOf('orders-0'))
  expect(await failureOf(third, { 'process.roles': 'controller', listeners: '' })).toContain(
    'it is a broker with replicas of 2 partition(s)',
  )
  expect(snapshotTree(third.directoryOf('orders-0'))).toEqual(files)

  for (const id of [101, 102, 103])
    (await cluster.addController(id)).settings.delete('num.partitions')
  await cluster.startAll()
  await runQuorumCommand(first, 'move', '101', '102', '103', '--yes')
  expect(await voterIdsOf(client)).toEqual([101, 102, 103])
  await waitForFullIsr(cluster, 'orders')
  for (const broker of cluster.brokers) {
    broker.settings.delete('controller.quorum.voters')
    broker.settings.set('controller.quorum.bootstrap.servers', addressesOf(cluster.controllers))
    await restartAs(broker, 'broker')
  }
  await client.admin.createTopic('defaults')
  await expect.poll(() => partitionsOf(cluster, 'defaults'), poll).toHaveLength(5)
  const [observer] = (await client.admin.cluster.quorum()).observers
  const voter = { nodeId: observer?.nodeId ?? 1, directoryId: observer?.directoryId ?? '' }
  await expect(client.admin.cluster.addVoter(voter)).rejects.toThrow('process.roles=broker')

  for (const broker of cluster.brokers) await restartAs(broker, 'broker,controller')
  await runQuorumCommand(first, 'move', '1', '2', '3', '--yes')
  expect(await voterIdsOf(client)).toEqual([1, 2, 3])
  await Promise.all([cluster.broker(101).stop(), cluster.broker(102).stop()])
  await cluster.broker(103).kill()
  const remove = ['quorum', 'remove', '103', '--yes', '-b', first.bootstrap]
  await expect.poll(async () => (await naru(remove)).stdout, poll).toContain('unregistered')
  await expect.poll(async () => (await client.admin.cluster.quorum()).soleRoles, poll).toEqual([])
  await recorder.until(recorder.acknowledged + 100)
  expect(await auditRecords(cluster.bootstrap, 'orders', await recorder.stop())).toEqual([])
}, 400_000)

it('runs on dedicated controllers, replaces their disks and recovers from their loss', async () => {
  const settings = { 'default.replication.factor': '2', 'min.insync.replicas': '1' }
  await using cluster = await prepareCluster({ size: 2, controllers: 3, settings })
  await enableHttp(cluster.controllers)
  await cluster.enableGrpc()
  await cluster.startAll()
  const [first, second] = cluster.brokers as [ClusterBroker, ClusterBroker]
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
  const { admin } = client
  const configs = { 'unclean.leader.election.enable': 'true' }
  await admin.createTopic('orders', { partitions: 1, configs })
  await using producer = client.producer()
  await producer.send({ topic: 'orders', value: 'a' })

  const described = await admin.cluster.describe()
  expect(described.brokers.map(({ nodeId }) => nodeId)).toEqual([1, 2])
  expect(described.controller).toBeGreaterThan(100)
  const request = {
    includeClusterAuthorizedOperations: false,
    includeFencedBrokers: true,
    includeSymptoms: false,
  }
  for (const response of [
    await first.request(apis.metadata, 12, metadata([])),
    await first.request(apis.describeCluster, 2, { ...request, endpointType: 1 }),
  ]) {
    expect([1, 2]).toContain(response?.controllerId)
  }
  const portsOf = async () =>
    (await admin.cluster.quorum()).nodes.map(({ endpoints }) => endpoints[0]?.port)
  await expect.poll(portsOf, poll).toEqual(cluster.controllers.map((it) => it.internalPort))
  const events = await Array.fromAsync(admin.cluster.events({ maxAgeMs: 600_000 }))
  expect(events.map(({ type }) => type)).toContain('quorumLeaderElected')
  expect(events.map(({ type }) => type)).not.toContain('eventsMissing')

  const leader = await cluster.controller()
  expect(await waitForProbe(leader, '/metrics')).toMatch(/^naru_controller_info.* 1$/m)
  await waitForProbe(leader, '/healthz/safe-to-stop')
  await leader.kill()
  const successor = await cluster.controller()
  expect(await waitForProbe(successor, '/healthz/safe-to-stop', 503)).toContain('majority')
  const stray = { 'node.id': '1', 'log.dirs': join(leader.directory, 'stray') }
  const joining = {
    'controller.quorum.voters': '',
    'controller.quorum.bootstrap.servers': addressesOf(cluster.controllers),
  }
  leader.wipe()
  await first.stop()
  expect(await failureOf(leader, { ...stray, ...joining })).toContain('registered by a broker')
  await leader.start()
  await waitForVote(cluster, leader)
  await waitForProbe(leader, '/healthz/caught-up')

  // The controller asks the returning broker for its log end, and then elects it.
  await second.kill()
  await first.start()
  expect(await leaderOf(cluster, 'orders')).toBe(first)
  await producer.send({ topic: 'orders', value: 'b' })

  await cluster.killAll()
  const refused = await naru(['quorum', 'recover', '-c', configOf(first), '--yes'])
  expect(refused.stderr).toContain('process.roles must include controller')
  const survivor = cluster.controllers.at(-1) as ClusterBroker
  for (const lost of cluster.controllers.slice(0, -1)) lost.wipe()
  const offline = (command: string, node: ClusterBroker) =>
    naru(['quorum', command, '-c', configOf(node), '--yes'])
  expect(await offline('recover', survivor)).toMatchObject({ code: 0 })
  await survivor.start()
  for (const result of await Promise.all(cluster.brokers.map((it) => offline('rejoin', it))))
    expect(result).toMatchObject({ code: 0 })
  // The topic allows unclean elections, so the other broker would lose 'b' if it came back first.
  await first.start()
  await cluster.startAll()
  await expect.poll(() => voterIdsOf(client), poll).toEqual([101, 102, 103])
  await waitForFullIsr(cluster, 'orders')
  const records = await Array.fromAsync(
    client.consume('orders', { from: 'earliest', untilEnd: true }),
  )
  expect(records.map(({ value }) => String(value))).toEqual(['a', 'b'])
}, 400_000)

it('a broker keeps its metadata when its only controller forms a new cluster', async () => {
  await using cluster = await prepareCluster({ size: 1, controllers: 1 })
  await cluster.startAll()
  const [controller, broker] = cluster.nodes as [ClusterBroker, ClusterBroker]
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
  await client.admin.createTopic('orders', { partitions: 1 })
  await using producer = client.producer()
  await producer.send({ topic: 'orders', value: 'a' })
  await cluster.killAll()
  controller.wipe()
  await controller.start()
  await broker.launch().waitForEvent('peer-cluster-id-mismatch')

  await cluster.killAll()
  controller.wipe()
  const recover = ['quorum', 'recover', '-c', configOf(broker), '--yes']
  const alone = ['process.roles=broker,controller', 'controller.quorum.voters=']
  expect(await naru([...recover, ...alone.flatMap((it) => ['--set', it])])).toMatchObject({
    code: 0,
  })
  broker.settings.set('process.roles', 'broker,controller')
  for (const { settings } of cluster.nodes) {
    settings.delete('controller.quorum.voters')
    settings.set('controller.quorum.bootstrap.servers', addressesOf(cluster.nodes))
  }
  await cluster.startAll()
  await expect.poll(() => voterIdsOf(client), poll).toEqual([1, 101])
  const records = client.consume('orders', { from: 'earliest', untilEnd: true })
  expect(await Array.fromAsync(records)).toHaveLength(1)
}, 240_000)
