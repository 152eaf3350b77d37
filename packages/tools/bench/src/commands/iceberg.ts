/** Compares the Iceberg sink with the S3 sink's Parquet files, on the same backlog and store. */

import { interruptSignal, printHint, printRows, type View } from '@naru/cli-kit'
import { examples, integer, Option, type OptionsOf, resultCommand } from '@naru/cli-kit/program'
import { type Client, connect } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import { sendRequest } from '@naru/platform/http'
import { measureBacklog } from '../backlog.ts'
import { benchFormats } from '../bench-commands.ts'
import { type Config, startNaruWorker } from '../cdc/workers.ts'
import { executable } from '../executable.ts'
import type { Measurement } from '../streams/measure.ts'

type Row = Measurement & { readonly sink: string }

interface Sink {
  readonly config: Config
  /** The number of records in files that readers see. */
  written(): Promise<number>
}

const topic = 'orders'
const recordsPerBatch = 1000
/** The Parquet sink ends a file after this many records. */
const recordsPerFile = 100_000

const view: View<Row> = {
  kind: 'IcebergBenchReport',
  name: ({ sink }) => sink,
  fields: [
    { name: 'sink', type: 'string', value: ({ sink }) => sink },
    ...(['recordsPerS', 'recordsPerCpuS', 'peakRssMb'] as const).map((name) => ({
      name,
      type: 'int32',
      value: (row: Row) => Math.round(row[name]),
    })),
  ],
}

export const command = resultCommand('iceberg', view, benchFormats)
  .description('compare the Iceberg sink with the Parquet files of the S3 sink')
  .requiredOption('--s3 <url>', 'the endpoint of the store')
  .requiredOption('--catalog <url>', 'a REST catalog without authentication')
  .option('--bucket <name>', 'the bucket for the S3 sink', 'files')
  .option('--prefix <name>', "the catalog's prefix", 'lake')
  .option('--credentials <id:secret>', 'the access key of the store', 'naru:naru-s3-secret')
  .option('--files <n>', 'the backlog, in files of 100,000 records', integer('--files', 1, 1e4), 10)
  .option('--commit-ms <n>', "the table's commit interval", integer('--commit-ms', 0, 1e5), 1000)
  .option('--partition-by <terms>', 'the partitioning of the table', 'day(created)')
  .addOption(new Option('--codec <name>', 'for both').choices(['snappy', 'zstd']).default('zstd'))
  .addHelpText(
    'after',
    examples('npm run bench -- iceberg --s3 http://localhost:8333 --catalog http://localhost:8181'),
  )

type Options = OptionsOf<typeof command>

command.action(async (options) => {
  const signal = interruptSignal()
  const records = options.files * recordsPerFile
  const name = `bench_${Date.now().toString(36)}`
  const rows: Row[] = []
  for (const [sink, create] of Object.entries({ parquet: parquetSink, iceberg: icebergSink })) {
    printHint(`${records} records with ${sink}`)
    await using cluster = await launchTemporaryCluster({ executable, brokers: 1 })
    await using client = await connect(cluster.bootstrap)
    await populate(client, records, signal)
    const { config, written } = create(name, options, client)
    const settings = ['offset.flush.interval.ms=200']
    await using worker = await startNaruWorker(
      cluster,
      { name, topics: topic, ...config },
      settings,
    )
    rows.push({ sink, ...(await measureBacklog(worker.pid, { records, written }, signal)) })
  }
  await printRows(view, rows, options)
})

function parquetSink(name: string, options: Options, client: Client): Sink {
  const [id = '', secret = ''] = options.credentials.split(':')
  return {
    config: {
      'connector.class': 'S3Sink',
      'store.url': options.s3,
      's3.bucket.name': options.bucket,
      'aws.access.key.id': id,
      'aws.secret.access.key': secret,
      'topics.dir': name,
      'format.class': 'parquet',
      'store.kafka.keys': 'false',
      'parquet.codec': options.codec,
      'flush.size': String(recordsPerFile),
    },
    written: async () =>
      Number((await client.admin.groups.offsets(`connect-${name}`))[0]?.offset ?? 0),
  }
}

function icebergSink(name: string, options: Options): Sink {
  const [id = '', secret = ''] = options.credentials.split(':')
  const url = `${options.catalog}/v1/${options.prefix}/namespaces/bench/tables/${name}`
  return {
    config: {
      'connector.class': 'IcebergSink',
      'iceberg.catalog.uri': options.catalog,
      'iceberg.catalog.prefix': options.prefix,
      'iceberg.catalog.s3.endpoint': options.s3,
      'iceberg.catalog.s3.access-key-id': id,
      'iceberg.catalog.s3.secret-access-key': secret,
      'iceberg.tables': `bench.${name}`,
      'iceberg.tables.auto-create-enabled': 'true',
      'iceberg.tables.default-partition-by': options.partitionBy,
      'iceberg.tables.write-props.write.parquet.compression-codec': options.codec,
      'iceberg.control.commit.interval-ms': String(options.commitMs),
    },
    async written() {
      const { text } = await sendRequest(fetch, url, { timeoutMs: 60_000 })
      const totals = [...text.matchAll(/"total-records":\s*"(\d+)"/g)]
      return Math.max(0, ...totals.map(([, total]) => Number(total)))
    },
  }
}

async function populate(client: Client, records: number, signal: AbortSignal): Promise<void> {
  await client.admin.createTopic(topic, { partitions: 1, replicas: 1 })
  const types = {
    id: 'int64',
    customer: 'int32',
    status: 'string',
    note: 'string',
    total: 'double',
  }
  const fields = [
    ...Object.entries(types).map(([field, type]) => ({ field, type, optional: false })),
    {
      field: 'created',
      type: 'int64',
      name: 'org.apache.kafka.connect.data.Timestamp',
      version: 1,
    },
  ]
  const schema = JSON.stringify({ type: 'struct', name: 'Order', fields })
  const recordOf = (id: number) => {
    const payload = {
      id,
      customer: id % 9973,
      status: id % 7 === 0 ? 'returned' : 'shipped',
      note: `order ${(Math.imul(id, 0x9e3779b1) >>> 0).toString(36)} of the web shop`,
      total: (id % 100_000) / 100,
      created: 1_800_000_000_000 + id * 100,
    }
    return { topic, value: `{"schema":${schema},"payload":${JSON.stringify(payload)}}` }
  }
  await using producer = client.producer()
  for (let first = 0; first < records; first += recordsPerBatch) {
    signal.throwIfAborted()
    await producer.sendAll(Array.from({ length: recordsPerBatch }, (_, n) => recordOf(first + n)))
  }
}
