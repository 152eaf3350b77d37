// An upgrade of a cluster with a store from before histories, and restores of what it left behind.

import { cpSync, globSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Client, connect } from '@naru/client'
import { beforeAll, expect, it } from 'vitest'
import { AckRecorder } from '../support/ack-recorder.ts'
import { naru } from '../support/naru.ts'
import { auditRecords } from '../support/record-audit.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { isExtended } from '../support/run-length.ts'
import { hasBackup } from '../support/stored-backups.ts'
import type { TestCluster } from '../support/test-cluster.ts'
import { entryPointOf, hasHistory } from './installed-commit.ts'
import { awaitInSync, latestLevel, levelOf } from './upgrade-steps.ts'

const earlierCommit = '00769d0a'
const earlierLevel = 10
const polling = { timeout: 90_000, interval: 100 }
const partitions = 3
const lingerMs = isExtended ? 50 : 200
const settings = {
  'remote.log.storage.system.enable': 'true',
  'remote.log.manager.task.interval.ms': '100',
  'naru.remote.upload.interval.ms': '200',
  'log.retention.check.interval.ms': '200',
  'offsets.topic.num.partitions': '1',
}
/** Leaves only the last records on the disks. */
const tiered = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'segment.ms': '1000' }

let earlier: readonly string[]

beforeAll(async () => {
  if (hasHistory) earlier = await entryPointOf(earlierCommit)
})

const bucketOf = ({ directory }: TestCluster) => join(directory, 'bucket')
const clientOf = ({ bootstrap }: TestCluster) => connect(bootstrap, { retryTimeoutMs: 60_000 })

async function endsOf({ admin }: Client, topic: string): Promise<bigint[]> {
  const bounds = await admin.offsets(await admin.describeTopic(topic))
  return Array.from({ length: bounds.size }, (_, partition) => bounds.get(partition)?.end ?? 0n)
}

async function awaitProblems({ admin }: Client, problems: readonly unknown[]): Promise<void> {
  await expect.poll(() => admin.storage.status(), polling).toMatchObject({ problems })
}

/** What the store is known to have. */
interface Checkpoint {
  readonly orderEnds: readonly bigint[]
  readonly price: string
  readonly position: bigint
}

/** Sets a price, moves the group to the end of a partition, and waits for the store. */
async function checkpoint(cluster: TestCluster, price: string): Promise<Checkpoint> {
  await using client = await clientOf(cluster)
  const { admin } = client
  const orderEnds = await endsOf(client, 'orders')
  const position = orderEnds[0] as bigint
  await client.producer().send({ topic: 'prices', key: 'tea', value: price })
  const commit = { topic: 'orders', partition: 0, offset: position, leaderEpoch: -1, metadata: '' }
  await admin.groups.commit('billing', [commit])

  const isUploaded = async () =>
    (await admin.storage.status('orders')).partitions.filter(
      ({ partition, uploadedEnd = 0n }) => uploadedEnd >= (orderEnds[partition] as bigint),
    )
  await expect.poll(isUploaded, polling).toHaveLength(partitions)
  const read = (pattern: string) =>
    globSync(join(bucketOf(cluster), 'backups', pattern))
      .map((path) => readFileSync(path, 'latin1'))
      .join()
  for (const topic of ['prices', '__consumer_offsets']) {
    const [{ topicId }, [end]] = [await admin.describeTopic(topic), await endsOf(client, topic)]
    await expect.poll(() => hasBackup(bucketOf(cluster), topicId, end ?? 0n), polling).toBe(true)
    await expect.poll(() => read('metadata'), polling).toContain(topic)
  }
  await awaitProblems(client, [])
  return { orderEnds, price, position }
}

/** Checks that the cluster has what the store had, and that its store is intact. */
async function expectContents(
  cluster: TestCluster,
  acks: Awaited<ReturnType<AckRecorder['stop']>>,
  { orderEnds, price, position }: Checkpoint,
): Promise<void> {
  await using client = await clientOf(cluster)
  const byPartition = acks.byPartition.map((all, i) => all.slice(0, Number(orderEnds[i])))
  expect(await auditRecords(cluster.bootstrap, 'orders', { ...acks, byPartition })).toEqual([])
  const prices = client.consume('prices', { from: 'earliest', untilEnd: true })
  expect(String((await Array.fromAsync(prices)).at(-1)?.value)).toBe(price)
  expect(await client.admin.groups.offsets('billing')).toMatchObject([{ offset: position }])
  await awaitProblems(client, [])
  await run(cluster, 'storage', 'verify')
}

async function run({ bootstrap }: TestCluster, ...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await naru([...args, '-b', bootstrap], {
    timeoutMs: polling.timeout,
  })
  expect(code, stdout + stderr).toBe(0)
}

/** Copies the disks and the bucket at one instant. Returns the functions that put them back. */
async function takeSnapshot(cluster: TestCluster) {
  const bucket = bucketOf(cluster)
  await Promise.all(cluster.brokers.map((broker) => broker.pause()))
  const disks = await Promise.all(cluster.brokers.map((broker) => broker.backUp()))
  cpSync(bucket, `${bucket}-copy`, { recursive: true })
  await Promise.all(cluster.brokers.map((broker) => broker.resume()))
  return {
    restoreDisks: () =>
      Promise.all(cluster.brokers.map(({ logDirectories }, i) => disks[i]?.(logDirectories))),
    restoreBucket() {
      rmSync(bucket, { recursive: true })
      renameSync(`${bucket}-copy`, bucket)
    },
  }
}

it.runIf(hasHistory)(
  'upgrades a tiered cluster under load, and restores its earlier disks and bucket',
  async () => {
    await using cluster = await prepareCluster({ settings })
    mkdirSync(bucketOf(cluster))
    for (const broker of cluster.brokers) {
      broker.entryPoint = earlier
      broker.settings.set('naru.remote.storage.url', pathToFileURL(bucketOf(cluster)).href)
    }
    await cluster.enableGrpc()
    await cluster.startAll()
    await using client = await clientOf(cluster)
    const { admin } = client
    await admin.createTopic('orders', { partitions, configs: tiered })
    await admin.createTopic('prices', { partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    const recorder = new AckRecorder(client, { topic: 'orders', partitions, lingerMs })
    recorder.start()
    await recorder.until(500)
    const beforeUpgrade = await checkpoint(cluster, 'before the upgrade')
    const snapshot = await takeSnapshot(cluster)

    for (const broker of cluster.brokers) {
      await broker.stop()
      broker.entryPoint = undefined
      await broker.start()
      await awaitInSync(broker)
      await admin.partitions.elect('preferred', null)
      await checkpoint(cluster, `after broker ${broker.id}`)
    }
    expect(await levelOf(client)).toBe(earlierLevel)
    await run(cluster, 'cluster', 'upgrade', '--yes')
    await expect.poll(() => levelOf(client), polling).toBe(latestLevel)
    await recorder.until(recorder.acknowledged + 500)
    const acks = await recorder.stop()
    const afterUpgrade = await checkpoint(cluster, 'after the upgrade')
    expect(afterUpgrade.orderEnds).toEqual(acks.byPartition.map(({ length }) => BigInt(length)))
    await expectContents(cluster, acks, afterUpgrade)
    for (const { log } of cluster.brokers)
      expect(log).not.toMatch(/store-ahead|remote-storage-misconfigured/)

    await cluster.killAll()
    await snapshot.restoreDisks()
    await cluster.startAll()
    await awaitProblems(client, [
      expect.stringContaining('serves no records'),
      expect.stringContaining('The store is ahead of the disks'),
    ])
    await run(cluster, 'cluster', 'restore', '--from', 'store', '--yes')
    await expectContents(cluster, acks, afterUpgrade)

    await cluster.killAll()
    for (const broker of cluster.brokers) broker.wipe()
    snapshot.restoreBucket()
    await cluster.startAll()
    await run(cluster, 'cluster', 'restore', '--yes')
    await expectContents(cluster, acks, beforeUpgrade)
  },
  600_000,
)
