// Rolling upgrades from earlier commits, which are installed from the Git history.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { silentLogger as logger } from '@naru/base'
import { type Client, connect } from '@naru/client'
import { baselineLevel, latestLevel } from '@naru/metadata'
import { systemClock as clock } from '@naru/platform'
import { CompactedTopic } from '@naru/service-kit'
import { expect, it } from 'vitest'
import { AckRecorder, lightLoad } from '../support/ack-recorder.ts'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually, within } from '../support/eventually.ts'
import { kcat } from '../support/group-member.ts'
import { naru } from '../support/naru.ts'
import { auditRecords } from '../support/record-audit.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { isExtended } from '../support/run-length.ts'
import {
  baselineCommit,
  entryPointOf,
  hasGitHistory,
  level15Commit,
  releasedCommit,
} from './installed-commit.ts'

const topic = 'orders'
const partitions = 3
const recordsPerStep = isExtended ? 1_000 : 150
const internalPartitions = isExtended ? '50' : '3'
const settings = {
  'log.segment.bytes': '1048576',
  'offsets.topic.num.partitions': internalPartitions,
  'transaction.state.log.num.partitions': internalPartitions,
  'share.coordinator.state.topic.num.partitions': internalPartitions,
  'remote.log.storage.system.enable': 'true',
  'remote.log.manager.task.interval.ms': '100',
  'naru.remote.upload.interval.ms': '200',
  'log.retention.check.interval.ms': '200',
}
const tiered = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'segment.ms': '1000' }

const origins = [
  { commit: baselineCommit, level: baselineLevel },
  { commit: level15Commit, level: 15 },
  { commit: releasedCommit, level: 15 },
]
const current = undefined

/** Writes one aborted and one committed record to a partition that `leader` leads. */
async function writeTransactions(client: Client, leader: ClusterBroker): Promise<void> {
  const assignments = [{ partition: 0, replicas: [...new Set([leader.id, 1, 2, 3])] }]
  await client.admin.createTopic('ledger', { assignments })
  const producer = client.producer({ transactionalId: 'billing' })
  const aborted = producer.transaction(async (tx) => {
    await tx.send({ topic: 'ledger', value: 'aborted' })
    throw new Error('declined')
  })
  await expect(aborted).rejects.toThrow('declined')
  await producer.transaction(async (tx) => {
    await tx.send({ topic: 'ledger', value: 'paid' })
  })
}

async function levelOf({ admin }: Client): Promise<number | undefined> {
  return (await admin.cluster.features()).find(({ feature }) => feature === 'naru.version')?.level
}

/** Opens and closes the topic of a service, which protects it if the brokers can. */
async function openStore(client: Client): Promise<void> {
  const options = { name: 'store', replicationFactor: 3, apply() {} }
  await using _ = await CompactedTopic.open({ client, clock, logger }, options)
}

/** The condition for stopping the next broker. */
async function awaitInSync(broker: ClusterBroker): Promise<void> {
  await using client = await connect(broker.bootstrap)
  await eventually('all replicas are in sync', async () => {
    const all = await client.admin.partitions.list()
    return all.every(({ isr, replicas }) => isr.length === replicas.length) || undefined
  })
}

async function valuesOf(client: Client, name: string): Promise<string[]> {
  const options = { from: 'earliest', untilEnd: true, isolationLevel: 'read_committed' } as const
  return await Array.fromAsync(client.consume(name, options), ({ value }) => String(value))
}

/** Appends to the tiered topic, and waits until only the store has the record. */
async function archive(client: Client, value: string): Promise<void> {
  const { offset } = await client.producer().send({ topic: 'archive', value })
  const localStart = async () =>
    (await client.admin.storage.status('archive')).partitions[0]?.localStart
  await expect.poll(localStart, { timeout: 90_000, interval: 100 }).toBeGreaterThan(offset)
}

/** Adds a job to the queue, and runs a worker until it has that job. Returns all that it got. */
async function workUntil(client: Client, last: string): Promise<string[]> {
  await client.producer().send({ topic: 'jobs', value: last })
  const handled: string[] = []
  await using queue = client.queue('workers')
  await Promise.race([
    queue.process('jobs', ({ value }) => handled.push(String(value)), { concurrency: 1 }),
    eventually(`job ${last} has run`, () => handled.includes(last) || undefined),
  ])
  return handled
}

/** Lets the queue's topic expire for a while. Its first job is delayed, and must remain. */
async function expectJobsKept(client: Client): Promise<void> {
  const { admin } = client
  await admin.alterTopicConfigs('jobs', { 'retention.ms': '1' })
  const warnings = async () => (await admin.cluster.describe({ symptoms: true })).retentionWarnings
  await expect
    .poll(warnings, { timeout: 90_000, interval: 100 })
    .toContain('queue workers keeps topic jobs beyond retention.ms: it has unfinished jobs')
  await admin.alterTopicConfigs('jobs', { 'retention.ms': undefined })
  expect(await valuesOf(client, 'jobs')).toContain('next month')
}

/**
 * Starts a group member that commits as it reads. kafkajs is unsuitable: all outages of a run share
 * its limit of retries, and its `disconnect` can wait forever after the brokers have changed.
 */
async function startGroupMember(bootstrap: string) {
  const { read, leave } = await kcat.join({ bootstrap, group: 'billing', topic })
  return {
    countRead: () => new Set(read.map(({ partition, offset }) => `${partition}@${offset}`)).size,
    [Symbol.asyncDispose]: () => within(90_000, 'the member leaves', leave()),
  }
}

it.runIf(hasGitHistory && kcat.isAvailable).each(origins)(
  'rolls forward from $commit, back and forward under load, with a queue and a tiered topic',
  async ({ commit, level }) => {
    const old = await entryPointOf(commit)
    await using cluster = await prepareCluster({ settings })
    const [first, second, third] = cluster.brokers as [ClusterBroker, ClusterBroker, ClusterBroker]
    const bucket = join(cluster.directory, 'bucket')
    mkdirSync(bucket)
    for (const broker of cluster.brokers) {
      broker.entryPoint = old
      broker.settings.set('naru.remote.storage.url', pathToFileURL(bucket).href)
    }
    await cluster.enableGrpc()
    await cluster.startAll()
    await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
    await client.admin.createTopic(topic, { partitions, replicas: 3 })
    const recorder = new AckRecorder(client, { topic, partitions, ...lightLoad })
    recorder.start()
    await using member = await startGroupMember(cluster.bootstrap)
    let restarts = 0
    const roll = async (
      broker: ClusterBroker,
      version: typeof old | undefined,
      how: 'stop' | 'kill' = 'stop',
    ) => {
      await broker[how]()
      broker.entryPoint = version
      await broker.start()
      await awaitInSync(broker)
      // Makes the restarted broker lead, and forward a command to or receive one as the controller.
      await using direct = await connect(broker.bootstrap, { requestTimeoutMs: 60_000 })
      await direct.admin.partitions.elect('preferred', null)
      await direct.admin.createTopic(`created-${++restarts}`, { partitions: 1, replicas: 3 })
      await recorder.until(recorder.acknowledged + recordsPerStep)
    }

    await recorder.until(recordsPerStep)
    await writeTransactions(client, third)
    // The third broker leads both topics, so each version continues what the other has written.
    const assignments = [{ partition: 0, replicas: [3, 1, 2] }]
    await client.admin.createTopic('archive', { assignments, configs: tiered })
    await client.admin.createTopic('jobs', { assignments })
    // The baseline obtains a retention lease for this job.
    const deliverAtMs = Date.now() + 30 * 86_400_000
    await client.producer().send({ topic: 'jobs', value: 'next month', deliverAtMs })
    const stages: string[] = []
    const verify = async (stage: string) => {
      stages.push(stage)
      await openStore(client)
      await archive(client, stage)
      expect(await valuesOf(client, 'archive')).toEqual(stages)
      expect(await workUntil(client, stage)).toEqual([stage])
      expect(await valuesOf(client, 'ledger')).toEqual(['paid'])
    }
    await verify('old')

    for (const broker of cluster.brokers) await roll(broker, current)
    expect(await levelOf(client)).toBe(level)
    // No worker has joined since the upgrade.
    await expectJobsKept(client)
    await verify('upgraded')
    // From level 15 on, this writes a record that the baseline cannot read.
    await client.admin.createPartitions('created-1', 2)
    const retainsDeletion = async (name: string) => {
      await client.admin.createTopic(name, { assignments, configs: tiered })
      await client.admin.deleteTopic(name)
      return (await client.admin.storage.listDeleted(name)).topics.length > 0
    }
    expect(await retainsDeletion('before')).toBe(level > baselineLevel)

    // After SIGKILL, the old code has to replay the journal that the current code wrote.
    await roll(second, old, 'kill')
    await roll(third, old)
    await verify('rolled back')

    await roll(second, current, 'kill')
    await roll(third, current)
    const run = (...args: string[]) =>
      naru([...args, '-b', first.bootstrap], { timeoutMs: 120_000 })
    expect(await run('cluster', 'upgrade', '--yes')).toMatchObject({ code: 0 })
    await eventually(
      'the level is final',
      async () => (await levelOf(client)) === latestLevel || undefined,
    )
    await expectJobsKept(client)
    await verify('finalized')
    await expect(client.admin.deleteTopic('store')).rejects.toThrow('is protected')
    expect(await retainsDeletion('after')).toBe(true)
    expect(await run('storage', 'verify')).toMatchObject({ code: 0 })

    const acks = await within(90_000, 'the last sends end', recorder.stop())
    expect(await auditRecords(cluster.bootstrap, topic, acks)).toEqual([])
    await eventually(
      'the group has read every record',
      () => member.countRead() === recorder.acknowledged || undefined,
    )
    console.log(`${recorder.acknowledged} records acknowledged across ${restarts} restarts`)
  },
  600_000,
)
