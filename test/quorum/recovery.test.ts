// The loss of a majority, with the commands of docs/guides/RECOVERY.md.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { snapshotTree } from '../support/file-tree.ts'
import { commandsOf, runCommands } from '../support/guide-examples.ts'
import { naru } from '../support/naru.ts'
import { waitForObserver, waitForVote } from '../support/quorum-steps.ts'
import { prepareCluster, startCluster } from '../support/reported-cluster.ts'

type Three = [ClusterBroker, ClusterBroker, ClusterBroker]

const configOf = ({ directory }: ClusterBroker) => join(directory, 'server.properties')
const step = (heading: string) => commandsOf('docs/guides/RECOVERY.md', heading)
const [waitUntilHealthy, giveUpVote] = step('3. Start the other brokers') as [string, string]

/** Runs commands of the guide on a broker's machine, and returns their output. */
async function follow(broker: ClusterBroker, commands: readonly string[]): Promise<string> {
  const paths = { 'server.properties': configOf(broker) }
  const env = { NARU_BOOTSTRAP: broker.bootstrap }
  let output = ''
  for (const command of commands) {
    const flags = /^naru start -c server.properties(?: --set (.*)=(.*))?$/.exec(command)
    if (flags?.[1] !== undefined) broker.settings.set(flags[1], flags[2] as string)
    if (flags !== null) await broker.start()
    else output += await runCommands([command], { paths, env })
  }
  return output
}

async function send(client: Client, topic: string, ...values: string[]): Promise<void> {
  await using producer = client.producer()
  await producer.sendAll(values.map((value) => ({ topic, partition: 0, value })))
}

async function read(client: Client, topic: string): Promise<string[]> {
  const options = { from: 'earliest', untilEnd: true, isolationLevel: 'read_uncommitted' } as const
  const records = await Array.fromAsync(client.consume(topic, options))
  return records.map(({ value }) => String(value))
}

it('recovers from a stale survivor, fences the old majority and lets it rejoin', async () => {
  await using cluster = await startCluster({
    settings: { 'transaction.state.log.num.partitions': '1', 'offsets.topic.num.partitions': '1' },
  })
  const [survivor, ...lost] = cluster.brokers as Three
  const transact = async (client: Client, value: string) => {
    await using producer = client.producer({ transactionalId: 'payments' })
    await producer.transaction((transaction) => transaction.send({ topic: 'orders', value }))
    const { producerId, producerEpoch } = await client.admin.transactions.describe('payments')
    return { producerId, producerEpoch }
  }
  {
    await using client = await connect(cluster.bootstrap)
    await client.admin.createTopic('orders', { partitions: 1 })
    await client.admin.createTopic('single', { assignments: [{ partition: 0, replicas: [2] }] })
    await send(client, 'single', 'only on broker 2')
    await transact(client, 'a')
    await follow(survivor, [waitUntilHealthy])
  }
  await survivor.stop()
  const recover = ['quorum', 'recover', '-c', configOf(survivor)]
  // The metadata has the addresses of the others, even if the config does not.
  const flags = ['--set', 'node.id=1', '--set', `log.dirs=${survivor.dataDirectory}`]
  const refused = await naru(['quorum', 'recover', ...flags, '--yes'])
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('metadata: 2, 3') })
  await using oldClient = await connect(lost[0].bootstrap)
  const oldProducer = await transact(oldClient, 'stranded')
  await oldClient.admin.createTopic('later', { partitions: 1, replicas: 2 })
  const oldQuorum = await oldClient.admin.cluster.quorum()
  await oldClient.close()
  await Promise.all(lost.map((broker) => broker.kill()))

  const before = snapshotTree(survivor.dataDirectory)
  const report = await follow(survivor, step('1. Choose the survivor'))
  expect(report).toMatch(/1 partition lost.*\n +single:0/)
  expect(await naru(recover)).toMatchObject({ code: 5 })
  expect(snapshotTree(survivor.dataDirectory)).toEqual(before)
  await follow(survivor, step('2. Recover it'))
  await using client = await connect(survivor.bootstrap)
  const quorum = await client.admin.cluster.quorum()
  expect(quorum).toMatchObject({
    voters: [{ nodeId: 1 }],
    impairedVoters: [{ nodeId: 2 }, { nodeId: 3 }],
  })
  expect(quorum.leaderEpoch).toBeGreaterThan(oldQuorum.leaderEpoch)

  // The old voters form a quorum while they cannot reach the survivor.
  await survivor.pause()
  await Promise.all(lost.map((broker) => broker.start()))
  await survivor.resume()
  for (const broker of lost) {
    expect(await broker.waitForExit()).toBe(1)
    expect(broker.process.log).toContain('NARU-DIR-009')
  }
  expect(await client.admin.cluster.quorum()).toMatchObject({ leaderEpoch: quorum.leaderEpoch })
  const restarted = await naru(['start', '-c', configOf(lost[0])])
  expect(restarted).toMatchObject({ code: 1, stderr: expect.stringContaining('quorum rejoin') })

  await Promise.all(lost.map((it) => follow(it, step('4. Rejoin brokers that have their disks'))))
  await follow(survivor, [waitUntilHealthy])
  expect((await client.admin.cluster.quorum()).voters).toHaveLength(3)
  expect((await transact(client, 'b')).producerId).toBeGreaterThan(oldProducer.producerId)
  await expect.poll(() => read(client, 'orders'), { timeout: 30_000 }).toEqual(['a', 'b'])
  expect(await read(client, 'single')).toEqual(['only on broker 2'])
  for (const { dataDirectory } of lost) {
    const [saved = ''] = globSync(`${dataDirectory}/superseded/orders-0/*/*.log`)
    expect(readFileSync(saved, 'latin1')).toContain('stranded')
    expect(globSync(`${dataDirectory}/later-0.*-stray`)).toHaveLength(1)
  }
}, 300_000)

it('a second recovery yields to one that is running, or saves its records', async () => {
  await using cluster = await startCluster({ settings: { 'min.insync.replicas': '1' } })
  const [first, second, third] = cluster.brokers as Three
  const recover = step('2. Recover it').slice(0, 1)
  {
    await using client = await connect(cluster.bootstrap)
    await client.admin.createTopic('orders', { partitions: 1 })
    await send(client, 'orders', 'a')
    await follow(first, [waitUntilHealthy])
  }
  await cluster.killAll()
  for (const broker of [first, second]) await follow(broker, recover)
  await first.start()
  const refused = await naru(['start', '-c', configOf(second)])
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('quorum rejoin') })
  {
    await using client = await connect(first.bootstrap)
    await send(client, 'orders', 'stranded')
  }

  await first.stop()
  await follow(second, step('2. Recover it'))
  third.wipe()
  await Promise.all([third.start(), follow(first, step('4. Rejoin brokers that have their disks'))])
  await follow(second, [waitUntilHealthy])
  const [saved = ''] = globSync(`${first.dataDirectory}/superseded/orders-0/*/*.log`)
  expect(readFileSync(saved, 'latin1')).toContain('stranded')
}, 300_000)

it('recovers from an observer, and the emptied voters regain their votes', async () => {
  await using cluster = await prepareCluster()
  const [first, second, third] = cluster.brokers as Three
  const survivor = await cluster.add(4)
  await cluster.enableGrpc()
  await cluster.startAll()
  await waitForObserver(cluster, first, 4)
  {
    await using client = await connect(cluster.bootstrap)
    await client.admin.createTopic('orders', {
      assignments: [{ partition: 0, replicas: [1, 2, 4] }],
    })
    await send(client, 'orders', 'a', 'b')
  }
  const { clusterId } = await survivor.ready()
  await cluster.killAll()
  for (const broker of [first, second, third]) broker.wipe()

  await follow(survivor, step('2. Recover it'))
  await using client = await connect(survivor.bootstrap)
  expect(await read(client, 'orders')).toEqual(['a', 'b'])
  await survivor.stop()
  await follow(survivor, commandsOf('docs/reference/RESTORES.md', 'Write with the survivor alone'))
  await send(client, 'orders', 'c')
  await Promise.all([first.start(), second.start()])
  await follow(survivor, [giveUpVote])
  expect((await third.start()).clusterId).toBe(clusterId)
  await follow(survivor, [waitUntilHealthy])
  const { voters } = await client.admin.cluster.quorum()
  expect(voters.map(({ nodeId }) => nodeId)).toEqual([1, 2, 4])

  const events = await naru(['events', '--since', '1h', '-b', first.bootstrap])
  expect(events).toMatchObject({ code: 0, stdout: expect.stringContaining('unfenced') })

  // The recovered cluster survives the loss of the survivor's disk like any other.
  await survivor.kill()
  survivor.wipe()
  await survivor.start()
  await follow(survivor, step('Replace a disk'))
  await waitForVote(cluster, survivor)
  expect(await read(client, 'orders')).toEqual(['a', 'b', 'c'])
}, 300_000)
