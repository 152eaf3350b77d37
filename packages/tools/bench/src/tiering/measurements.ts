/** Each measurement compares a tiered topic with a plain one, or with the store itself. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Failure } from '@naru/cli-kit'
import type { Client, PartitionStorage } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { type BenchContext, withNewTopic } from '../bench-context.ts'
import { type BenchStats, cpuPerGb, medianOf } from '../bench-stats.ts'
import { addConsumers, fill } from '../consume-load.ts'
import { interleave } from '../interleaved-runs.ts'
import { interrupted, Load } from '../load.ts'
import { residentMb } from '../process-usage.ts'
import { addProducers, measureProduce } from '../produce-load.ts'
import type { TemporaryStore } from './temporary-store.ts'

const writes = { size: 1_000, batch: 100, acks: 'all', timeout: 60_000 } as const
const modes = ['baseline', 'tiered'] as const
/** The local retention is this fraction of the topic, or one segment of the minimum size. */
const localFraction = 1 / 50
const minSegmentBytes = 1 << 20
const pollIntervalMs = 20
const statusIntervalMs = 250

type Mode = (typeof modes)[number]

export interface Row {
  readonly measurement: string
  readonly unit: string
  readonly baseline?: number
  readonly tiered: number
}

export interface Run {
  readonly client: Client
  readonly bootstrap: string
  readonly bucket: TemporaryStore
  readonly signal: AbortSignal
  readonly megabytes: number
  /** In MB/s. */
  readonly background: number
  readonly rounds: number
  readonly warmUp: number
  readonly duration: number
}

export async function measureWrites(run: Run): Promise<Row[]> {
  const alone = { baseline: [] as BenchStats[], tiered: [] as BenchStats[] }
  const beside = { baseline: [] as BenchStats[], tiered: [] as BenchStats[] }
  const options = { ...writes, warmUp: run.warmUp, duration: run.duration }
  const rate = (run.background * 1e6) / writes.size
  const produce = (context: BenchContext) => measureProduce(context, options, run.signal)
  const shape = { partitions: 3, replicas: 3 }
  let lagBytes = 0
  for (const mode of interleave(run.rounds, modes).flatMap(({ order }) => order)) {
    await withTopic(run, { ...shape, mode }, async (context) => {
      alone[mode].push(await produce(context))
      // Uploads that fall behind would hide their cost.
      if (mode === 'baseline') return
      const partitions = await storageOf(context)
      const pending = partitions.reduce((sum, entry) => sum + Number(entry.lagBytes), 0)
      lagBytes = Math.max(lagBytes, pending)
    })
    await withTopic(run, { ...shape, mode }, (neighbor) =>
      withTopic(run, { ...shape, mode: 'baseline' }, async (context) => {
        using load = new Load(run.signal)
        await addProducers(load, neighbor, { ...writes, rate })
        load.start()
        const failure = load.waitForBytes(Number.POSITIVE_INFINITY) as Promise<never>
        beside[mode].push(await Promise.race([produce(context), failure]))
      }),
    )
  }
  const rowOf = (measurement: string, { baseline, tiered }: typeof alone) => ({
    measurement,
    unit: 'MB/s',
    baseline: medianOf(baseline).bytesPerS / 1e6,
    tiered: medianOf(tiered).bytesPerS / 1e6,
  })
  const cpuOf = (mode: Mode) => cpuPerGb(medianOf(alone[mode])) ?? Number.NaN
  return [
    rowOf('produce', alone),
    {
      measurement: 'produce-cpu',
      unit: 's/GB',
      baseline: cpuOf('baseline'),
      tiered: cpuOf('tiered'),
    },
    { measurement: 'produce-upload-lag', unit: 'MB', tiered: lagBytes / 1e6 },
    rowOf('produce-beside', beside),
  ]
}

/** The store must be empty. */
export async function measureBacklog(run: Run): Promise<Row[]> {
  const { megabytes, signal } = run
  const localBytes = Math.max(minSegmentBytes, Math.ceil(megabytes * 1e6 * localFraction))
  const shape = { partitions: 1, replicas: 2 }
  const config = {
    'segment.bytes': String(localBytes),
    'local.retention.bytes': String(localBytes),
    'naru.remote.upload.interval.ms': '1000',
  }
  const tiered = await withTopic(run, { ...shape, config, mode: 'tiered' }, async (context) => {
    await fill(context, { ...writes, megabytes }, signal)
    const coldBytes = await waitForUpload(context, 2 * localBytes, signal)
    const download = await measureDownload(run, coldBytes)
    const read = await measureColdRead(context, coldBytes, signal)
    return { download, read, seconds: await addReplica(context, signal) }
  })
  const seconds = await withTopic(run, { ...shape, mode: 'baseline' }, async (context) => {
    await fill(context, { ...writes, megabytes }, signal)
    return addReplica(context, signal)
  })
  const { download, read } = tiered
  return [
    { measurement: 'cold-read', unit: 'MB/s', baseline: download, tiered: read.megabytesPerS },
    { measurement: 'cold-read-peak-rss', unit: 'MiB', tiered: read.peakMb },
    { measurement: 'add-replica', unit: 's', baseline: seconds, tiered: tiered.seconds },
  ]
}

function withTopic<T>(
  { client, bootstrap }: Run,
  topic: { mode: Mode; partitions: number; replicas: number; config?: Record<string, string> },
  action: (context: BenchContext) => Promise<T>,
): Promise<T> {
  const { timeout } = writes
  const config = { ...topic.config, 'remote.storage.enable': String(topic.mode === 'tiered') }
  const connection = { bootstrap, format: 'table', timeout } as const
  const target = { name: topic.mode, connection, config, pids: undefined }
  return withNewTopic(client, target, { ...topic, timeout }, action)
}

/** Rejects unless the remote logs are working. */
async function storageOf({ client, topic }: BenchContext): Promise<readonly PartitionStorage[]> {
  const { partitions } = await client.admin.storage.status(topic.name)
  const failed = partitions.find(({ state }) => !['ok', 'starting', 'lagging'].includes(state))
  if (failed === undefined) return partitions
  throw new Failure(
    kafkaErrors.KAFKA_STORAGE_ERROR,
    `The remote log is ${failed.state}: ${failed.reason}`,
  )
}

/** Resolves with the bytes that are only in the store. */
async function waitForUpload(context: BenchContext, maxLocalBytes: number, signal: AbortSignal) {
  for (; !signal.aborted; await sleep(statusIntervalMs)) {
    const [{ lagBytes, localBytes = 0n, remoteBytes = 0n } = {}] = await storageOf(context)
    if (lagBytes === 0n && localBytes <= maxLocalBytes) return Number(remoteBytes - localBytes)
  }
  throw interrupted()
}

/** Downloads whole segments, one at a time. Resolves with MB/s. */
async function measureDownload({ bucket, signal }: Run, sizeBytes: number): Promise<number> {
  const objects = await bucket.list('logs/')
  const startMs = performance.now()
  let bytes = 0
  for (const { key } of objects.filter((object) => object.key.endsWith('.segment'))) {
    if (signal.aborted) throw interrupted()
    if (bytes < sizeBytes) bytes += (await bucket.store.get(key))?.bytes.length ?? 0
  }
  return bytes / 1e3 / (performance.now() - startMs)
}

async function measureColdRead(context: BenchContext, sizeBytes: number, signal: AbortSignal) {
  const leader = context.leaders[0]?.broker.nodeId
  const pid = context.processes.find(({ nodeId }) => nodeId === leader)?.pid
  using load = new Load(signal)
  await addConsumers(load, context, new Map(), writes.timeout)
  const startMs = performance.now()
  load.start()
  const finished = load.waitForBytes(sizeBytes).then(() => performance.now())
  let peakMb = pid === undefined ? Number.NaN : 0
  for (;;) {
    const endMs = await Promise.race([finished, sleep(statusIntervalMs)])
    if (pid !== undefined) peakMb = Math.max(peakMb, await residentMb(pid))
    if (endMs !== undefined) return { megabytesPerS: sizeBytes / 1e3 / (endMs - startMs), peakMb }
  }
}

/** Resolves with the seconds until a replica on the third broker is in sync. */
async function addReplica({ client: { admin }, topic }: BenchContext, signal: AbortSignal) {
  const replicas = [...new Set([...(topic.partitions[0]?.replicas ?? []), 1, 2, 3])]
  const startMs = performance.now()
  await admin.partitions.reassign({ topic: topic.name, partition: 0 }, replicas)
  for (; !signal.aborted; await sleep(pollIntervalMs)) {
    const { partitions } = await admin.describeTopic(topic.name)
    if (partitions[0]?.isr.length === replicas.length) return (performance.now() - startMs) / 1000
  }
  throw interrupted()
}
