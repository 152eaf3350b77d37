/** Compares mirror workers with MirrorMaker 2, copying a backlog between two temporary brokers. */

import { type Format, interruptSignal, printHint, printRows, type View } from '@naru/cli-kit'
import { type Client, connect } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { launchTemporaryCluster } from '@naru/launcher'
import { type CompressionType, encodeBatch } from '@naru/records'
import { serviceFlags } from '@naru/runtime/v8-flags'
import { measureBacklog } from '../backlog.ts'
import { executable } from '../executable.ts'
import { startJava } from '../java-process.ts'
import { startServer } from '../server-process.ts'
import type { Measurement } from '../streams/measure.ts'

interface Options {
  readonly mode: readonly string[]
  readonly records: number
  readonly compression: CompressionType
  readonly mm2Libs?: string
  readonly javaFlags?: string
  readonly format: Format
}

interface Route {
  readonly source: string
  readonly target: string
  readonly directory: string
}

type Row = Measurement & { readonly worker: string }

const topic = 'orders'
const partitions = 6
/** About 16 KB before compression, the default batch size of the Java producer. */
const recordsPerBatch = 100

export const view: View<Row> = {
  kind: 'MirrorBenchReport',
  name: ({ worker }) => worker,
  fields: [
    { name: 'worker', type: 'string', value: ({ worker }) => worker },
    ...(['recordsPerS', 'recordsPerCpuS', 'peakRssMb'] as const).map((name) => ({
      name,
      type: 'int32',
      value: (row: Row) => Math.round(row[name]),
    })),
  ],
}

export async function run(options: Options): Promise<void> {
  const signal = interruptSignal()
  await using source = await launchTemporaryCluster({ executable, brokers: 1 })
  await using sourceClient = await connect(source.bootstrap)
  const records = await populate(sourceClient, options, signal)
  const rows: Row[] = []
  for (const worker of [...options.mode, ...(options.mm2Libs === undefined ? [] : ['mm2'])]) {
    printHint(`copying with ${worker}`)
    await using target = await launchTemporaryCluster({ executable, brokers: 1 })
    await using client = await connect(target.bootstrap)
    const route = { ...target, source: source.bootstrap, target: target.bootstrap }
    await using server = await (worker === 'mm2'
      ? startMirrorMaker(route, options)
      : startWorker(route, worker, options))
    const written = () => endOffsetSum(client, worker === 'preserve' ? topic : `source.${topic}`)
    const backlog = { records, warmUpRecords: records / 3, written }
    rows.push({ worker, ...(await measureBacklog(server.pid, backlog, signal)) })
  }
  await printRows(view, rows, options)
}

/** Returns the number of records, rounded up to whole batches. */
async function populate(client: Client, options: Options, signal: AbortSignal): Promise<number> {
  await client.admin.createTopic(topic, { partitions })
  const batches = Array.from({ length: 10 * partitions }, () =>
    encodeBatch(Array.from({ length: recordsPerBatch }, order), options),
  )
  let count = 0
  for (; count < options.records; count += batches.length * recordsPerBatch) {
    signal.throwIfAborted()
    await Promise.all(
      batches.map((records, i) =>
        client[batchApi].writeBatch({ topic, partition: i % partitions }, { records }),
      ),
    )
  }
  return count
}

function order() {
  const id = crypto.randomUUID()
  const amounts = {
    customer: Math.floor(Math.random() * 1e6),
    total: (Math.random() * 500).toFixed(2),
  }
  const value = JSON.stringify({
    id,
    ...amounts,
    currency: 'EUR',
    status: 'shipped',
    at: new Date(),
  })
  const timestamp = BigInt(Date.now())
  return { key: Buffer.from(id.slice(0, 8)), value: Buffer.from(value), headers: [], timestamp }
}

async function endOffsetSum({ admin }: Client, name: string): Promise<number> {
  const metadata = await admin.findTopic(name)
  const bounds = metadata === undefined ? [] : [...(await admin.offsets(metadata)).values()]
  return bounds.reduce((sum, { end }) => sum + Number(end), 0)
}

function startWorker({ source, target }: Route, mode: string, { compression }: Options) {
  const settings = [
    'mirror.name=source',
    `mirror.source=${source}`,
    `mirror.topics=${topic}`,
    `mirror.mode=${mode}`,
    `compression.type=${compression}`,
  ]
  const args = ['mirror', 'start', '--port=0', `--bootstrap=${target}`]
  const overrides = settings.map((setting) => `--set=${setting}`)
  return startServer('mirror', executable, [...args, ...overrides], serviceFlags)
}

/** At least once, which is faster than its exactly-once mode. */
function startMirrorMaker({ source, target, directory }: Route, options: Options) {
  const internal = [
    ...['config', 'offset', 'status'].map((name) => `${name}.storage`),
    ...['offset-syncs', 'checkpoints', 'heartbeats'].map((name) => `${name}.topic`),
  ]
  const config = {
    clusters: 'source,target',
    'source.bootstrap.servers': source,
    'target.bootstrap.servers': target,
    'source->target.enabled': 'true',
    topics: topic,
    'tasks.max': 2,
    'replication.factor': 1,
    ...Object.fromEntries(internal.map((name) => [`${name}.replication.factor`, 1])),
    'emit.heartbeats.enabled': 'false',
    'sync.topic.acls.enabled': 'false',
    'plugin.discovery': 'service_load',
    'source.consumer.max.poll.records': 10_000,
    'target.producer.compression.type': options.compression,
    // The default of 16 KiB would limit Java's producer.
    'target.producer.batch.size': 1 << 19,
  }
  return startJava({
    main: 'org.apache.kafka.connect.mirror.MirrorMaker',
    libraries: options.mm2Libs as string,
    flags: options.javaFlags?.match(/\S+/g) ?? [],
    configs: [config],
    directory,
  })
}
