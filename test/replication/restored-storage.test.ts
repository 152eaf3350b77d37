// Restores real brokers with the commands of docs/guides/BACKUPS.md.
import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { afterAll, beforeAll, expect, it, onTestFailed } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { commandsOf, runCommands } from '../support/guide-examples.ts'
import { divergentReplicas, leaderOf, waitForFullIsr } from '../support/replicated-topic.ts'
import { TestCluster } from '../support/test-cluster.ts'

const guide = 'docs/guides/BACKUPS.md'
const topic = 'orders'

let cluster: TestCluster
let brokers: [ClusterBroker, ClusterBroker, ClusterBroker]
const written: string[] = []

beforeAll(async () => {
  cluster = await TestCluster.prepare()
  await cluster.enableGrpc()
  await cluster.startAll()
  brokers = cluster.brokers as typeof brokers
  await using client = await connect(cluster.bootstrap)
  await client.admin.createTopic(topic, { assignments: [{ partition: 0, replicas: [3, 1, 2] }] })
  await produce()
})

afterAll(() => cluster[Symbol.asyncDispose]())

async function produce(): Promise<void> {
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
  const producer = client.producer()
  const values = Array.from({ length: 100 }, (_, index) => String(written.length + index))
  await Promise.all(values.map((value) => producer.send({ topic, value })))
  written.push(...values)
}

async function expectAllRecords(): Promise<void> {
  await leaderOf(cluster, topic)
  await waitForFullIsr(cluster, topic)
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
  const records = await Array.fromAsync(client.consume(topic, { from: 'earliest', untilEnd: true }))
  expect(records.map(({ value }) => String(value))).toEqual(written)
  expect(await divergentReplicas(cluster, topic)).toEqual([])
}

const backupOf = (broker: ClusterBroker) => join(broker.directory, 'backup')

/** Runs commands of the guide on a broker's machine. */
function run(commands: readonly string[], broker: ClusterBroker): Promise<string> {
  const paths = { '/var/lib/naru': broker.dataDirectory, '/backup/naru': backupOf(broker) }
  return runCommands(commands, { paths, env: { NARU_BOOTSTRAP: broker.bootstrap } })
}

/** The test starts the broker itself, in order to end it. */
const restoreCommands = commandsOf(guide, 'Restore one broker')
const startIndex = restoreCommands.findIndex((command) => command.includes('naru start'))

/** Pauses the broker, so that the copy is as consistent as a snapshot. */
async function backUp(broker: ClusterBroker): Promise<void> {
  rmSync(backupOf(broker), { recursive: true, force: true })
  await broker.pause()
  await run(commandsOf(guide, 'Back up the disks'), broker)
  await broker.resume()
  await leaderOf(cluster, topic)
  await waitForFullIsr(cluster, topic)
}

const restore = (broker: ClusterBroker) => run(restoreCommands.slice(0, startIndex), broker)
const awaitHealthy = () => run(restoreCommands.slice(startIndex + 1), brokers[0])

it('a restored broker waits for the only replica that has all records', async () => {
  onTestFailed(() => console.error(cluster.report))
  const [stale, complete, restored] = brokers
  await backUp(restored)
  await stale.kill()
  await produce()
  await cluster.killAll()
  await restore(restored)
  stale.launch()
  restored.launch()
  await eventually(
    'the two brokers find no controller',
    () => restored.process.log.includes('metadata-awaiting-controller') || undefined,
  )
  expect(restored.process.log).toContain('metadata-log-restored')
  await complete.start()
  await Promise.all([stale.ready(), restored.ready()])
  await awaitHealthy()
  await expectAllRecords()
  expect(restored.process.log).toContain('log-directory-restored')
})

it('a whole cluster continues from the latest of its backups', async () => {
  onTestFailed(() => console.error(cluster.report))
  for (const broker of brokers) {
    await produce()
    await backUp(broker)
  }
  await cluster.killAll()
  expect(restoreCommands[startIndex]).toMatch(/^NARU_STORAGE_RESTORED=true /)
  for (const broker of brokers) {
    await restore(broker)
    broker.settings.set('naru.storage.restored', 'true')
  }
  await cluster.startAll()
  for (const broker of brokers) {
    expect(broker.process.log).toContain('naru.storage.restored is set')
    broker.settings.delete('naru.storage.restored')
  }
  await awaitHealthy()
  await expectAllRecords()
})

it('followers keep committed records that an unrecognized restore has lost', async () => {
  onTestFailed(() => console.error(cluster.report))
  const [first, second, restored] = brokers
  await backUp(restored)
  await produce()
  // A follower learns of a commit with the next batch at the latest.
  await produce()
  for (const broker of brokers) await broker.stop()
  // The files that would reveal the restore stay in place.
  for (const name of ['naru-generation', '__cluster_metadata']) {
    rmSync(join(backupOf(restored), name), { recursive: true })
    renameSync(join(restored.dataDirectory, name), join(backupOf(restored), name))
  }
  const session = 'session.json'
  cpSync(join(restored.dataDirectory, session), join(backupOf(restored), session))
  rmSync(restored.dataDirectory, { recursive: true })
  renameSync(backupOf(restored), restored.dataDirectory)
  await Promise.all([first.start(), restored.start()])

  await eventually('the divergence is detected', () => first.process.events('replica-diverged')[0])
  const commands = commandsOf('docs/guides/RECOVERY.md', 'Offline partitions')
  const diagnosis = await eventually('the partition is offline', async () => {
    const output = await run(commands.slice(0, -1), first)
    return /lacked\s+records/.test(output) ? output : undefined
  })
  expect(diagnosis).toMatch(/has no leader/)
  expect(first.process.log).toContain('replica-diverged')
  await second.start()
  await run(commands.slice(-1), first)
  await expectAllRecords()
})

it('an observer with the latest backup follows the metadata of the restored voters', async () => {
  onTestFailed(() => console.error(cluster.report))
  const observer = await cluster.add(4)
  await observer.start()
  await cluster.killAll()
  for (const broker of brokers) {
    rmSync(backupOf(broker), { recursive: true, force: true })
    await run(commandsOf(guide, 'Back up the disks'), broker)
  }
  const createTopic = async (name: string) => {
    await using client = await connect(brokers[0].bootstrap, { retryTimeoutMs: 60_000 })
    await client.admin.createTopic(name, { assignments: [{ partition: 0, replicas: [1] }] })
  }
  await Promise.all(brokers.map((broker) => broker.start()))
  await createTopic('forgotten')
  await observer.start()
  await cluster.killAll()
  await run(commandsOf(guide, 'Back up the disks'), observer)
  for (const broker of [...brokers, observer]) await restore(broker)
  await Promise.all(brokers.map((broker) => broker.start()))
  await createTopic('current')
  await observer.start()
  expect(observer.process.log).toContain('observer-log-discarded')
  const topics = await run(['naru topic list'], observer)
  expect(topics).toContain('current')
  expect(topics).not.toContain('forgotten')
})
