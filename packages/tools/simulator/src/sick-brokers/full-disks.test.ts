// A topic fills some of three disks, and an operator lowers its retention. All times are virtual.
import { autoDemotionKey } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { type Script, ScriptedCluster } from './scripted-cluster.ts'

const nodeIds = [1, 2, 3]
const reservedBytes = 131_072
const value = Buffer.alloc(10_000)
const recoveryMs = 15_000
const tiered = {
  'remote.log.storage.system.enable': true,
  'naru.remote.storage.url': 's3://simulated',
}

/** Broker 1 leads the only partition. Retention is checked every five minutes. */
function start({ configs = {}, data = {} }: Partial<Script> = {}): Promise<ScriptedCluster> {
  const brokerSettings = { 'naru.log.dir.reserved.bytes': reservedBytes, ...data.brokerSettings }
  const allData = { ...data, revokesCommits: true, brokerSettings }
  return ScriptedCluster.start({ replicas: [nodeIds], configs, data: allData })
}

function logsOf({ brokers }: ScriptedCluster) {
  return brokers.flatMap(({ partitions }) => partitions?.get(fixedTopic.name, 0)?.log ?? [])
}

function fullDisks(cluster: ScriptedCluster): number[] {
  return nodeIds.filter((id) =>
    cluster
      .brokerOf(id)
      ?.logDirectories.values()
      .some(({ reserve }) => reserve?.isFull),
  )
}

/** Writes until the disks of `full` have filled in that order, and the ISR has settled. */
async function fill(cluster: ScriptedCluster, full: readonly number[]): Promise<void> {
  for (const [index, id] of full.entries()) {
    const { disk } = cluster.logDiskOf(id)
    const capacityBytes = reservedBytes + (30.5 + 3 * index) * value.length
    cluster.repeat(50, () => {
      const segments = disk.paths().filter((path) => /\d\.log/.test(path))
      const usedBytes = segments.reduce((sum, path) => sum + (disk.file(path)?.sizeBytes ?? 0), 0)
      disk.usableBytes = Math.max(0, capacityBytes - usedBytes)
    })
  }
  const stop = cluster.repeat(100, () => {
    if ((cluster.leaderOf(0)?.log.logEndOffset ?? 0n) < 42n) cluster.write(0, value, 1, () => {})
  })
  await cluster.runFor(22_000)
  stop()
  expect(fullDisks(cluster)).toEqual(full.toSorted())
}

/** Waits until no disk is full, and every replica has a new acks=all write. */
async function recover(cluster: ScriptedCluster): Promise<void> {
  let acknowledged: bigint | undefined
  cluster.repeat(1_500, () =>
    cluster.write(0, Buffer.of(1), -1, (offset) => {
      acknowledged ??= offset
    }),
  )
  const isReplicated = () =>
    acknowledged !== undefined &&
    logsOf(cluster).every((log) => log.logEndOffset > (acknowledged ?? 0n))
  await cluster.until(() => isReplicated() && fullDisks(cluster).length === 0, recoveryMs)
}

const subsets = [[1], [2], [3], [1, 2], [3, 1], [2, 3], [1, 2, 3], [3, 2, 1]]

describe.each([
  { segments: 'one segment', segmentBytes: 1 << 30, retentionBytes: '0' },
  { segments: 'many segments', segmentBytes: 50_000, retentionBytes: '50000' },
])('with $segments', ({ segmentBytes, retentionBytes }) => {
  it.for(subsets.map((full) => ({ full })))(
    'a lower retention.ms frees the disks $full',
    async ({ full }) => {
      using cluster = await start({ data: { segmentBytes } })
      await fill(cluster, full)
      cluster.configure('topic', 'retention.ms', '1000')
      await recover(cluster)
    },
  )

  it.for(subsets.map((full) => ({ full })))(
    'a lower default of retention.bytes frees the disks $full',
    async ({ full }) => {
      using cluster = await start({ data: { segmentBytes } })
      await fill(cluster, full)
      cluster.configure('cluster', 'log.retention.bytes', retentionBytes)
      await recover(cluster)
    },
  )
})

it('frees a follower that is ahead of the high watermark if all replicas are required', async () => {
  using cluster = await start({ configs: { 'min.insync.replicas': '3' } })
  await fill(cluster, [2, 3])
  cluster.configure('topic', 'retention.ms', '1000')
  await recover(cluster)
})

it('frees the followers without demotions', async () => {
  using cluster = await start()
  cluster.configure('cluster', autoDemotionKey, 'false')
  await fill(cluster, [2, 3])
  cluster.configure('topic', 'retention.ms', '1000')
  await recover(cluster)
})

it('frees the followers while acks=1 writes continue', async () => {
  using cluster = await start()
  await fill(cluster, [2, 3])
  cluster.repeat(200, () => cluster.write(0, Buffer.of(1), 1, () => {}))
  cluster.configure('topic', 'retention.ms', '1000')
  await recover(cluster)
})

it('frees one follower while acks=all writes continue', async () => {
  using cluster = await start()
  await fill(cluster, [2])
  cluster.repeat(200, () => cluster.write(0, Buffer.of(1), -1, () => {}))
  cluster.configure('topic', 'retention.ms', '1000')
  await recover(cluster)
})

it('keeps records until they exceed the lower limit, and then deletes them soon', async () => {
  using cluster = await start()
  await fill(cluster, [2, 3])
  cluster.configure('topic', 'retention.ms', '30000')
  await cluster.runFor(10_000)
  expect(cluster.leaderOf(0)?.log.logStartOffset).toBe(0n)
  await recover(cluster)
})

describe('a tiered topic', () => {
  const script = {
    configs: { 'remote.storage.enable': 'true', 'naru.remote.upload.interval.ms': '1000' },
    data: {
      tiering: { segmentBytes: 1_000, chunkBytes: 1_000, pageSize: 4 },
      brokerSettings: tiered,
    },
  }

  it('leaves every disk when its local retention is lowered', async () => {
    using cluster = await start(script)
    // A follower with free space keeps an active segment below 1 MiB.
    for (let count = 0; count < 2; count++) cluster.write(0, Buffer.alloc(600_000), -1, () => {})
    await cluster.until(() => cluster.leaderOf(0)?.remoteLog?.range?.endOffset === 2n, 60_000)
    const sizes = () => logsOf(cluster).map(({ sizeBytes }) => sizeBytes)
    expect(sizes()).not.toContain(0)
    cluster.configure('topic', 'local.retention.ms', '1000')
    await cluster.until(() => sizes().every((size) => size === 0), 3_000)
  })

  it('frees the followers while the store is down', async () => {
    using cluster = await start(script)
    if (cluster.objectStore !== undefined) cluster.objectStore.isDown = true
    await fill(cluster, [2, 3])
    cluster.configure('topic', 'retention.ms', '1000')
    await recover(cluster)
  })
})
