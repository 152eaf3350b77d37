/** Compares mirror workers with MirrorMaker 2, copying a backlog between two temporary brokers. */

import { interruptSignal, printHint, printRows, type View } from '@naru/cli-kit'
import { examples, integer, Option, type OptionsOf, resultCommand } from '@naru/cli-kit/program'
import { type Client, connect } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import { serviceFlags } from '@naru/runtime/v8-flags'
import { measureBacklog } from '../backlog.ts'
import { benchFormats } from '../bench-commands.ts'
import { executable } from '../executable.ts'
import { startJava } from '../java-process.ts'
import { populate, topic } from '../mirror-backlog.ts'
import { startServer } from '../server-process.ts'
import type { Measurement } from '../streams/measure.ts'

interface Route {
  readonly source: string
  readonly target: string
  readonly directory: string
}

type Row = Measurement & { readonly worker: string }

const view: View<Row> = {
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

export const command = resultCommand('mirror', view, benchFormats)
  .description('measure a mirror between temporary brokers, optionally beside MirrorMaker 2')
  .addOption(
    new Option('--mode <name...>', 'modes to measure')
      .choices(['preserve', 'prefixed'])
      .default(['preserve', 'prefixed']),
  )
  .option('--records <n>', 'records in the backlog', integer('--records', 1, 1e9), 6_000_000)
  .addOption(
    new Option('--compression <codec>', 'of the records')
      .choices(['none', 'gzip', 'snappy', 'lz4', 'zstd'])
      .default('zstd'),
  )
  .option('--mm2-libs <directory>', 'also run MirrorMaker 2 from the jars of connect-mirror')
  .option('--java-flags <flags>', 'flags for the JVM')
  .addHelpText('after', examples('npm run bench -- mirror --mm2-libs /opt/kafka/libs'))

type Options = OptionsOf<typeof command>

command.action(async (options) => {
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
      : startWorker(route, worker))
    const written = () => endOffsetSum(client, worker === 'preserve' ? topic : `source.${topic}`)
    const backlog = { records, warmUpRecords: records / 3, written }
    rows.push({ worker, ...(await measureBacklog(server.pid, backlog, signal)) })
  }
  await printRows(view, rows, options)
})

async function endOffsetSum({ admin }: Client, name: string): Promise<number> {
  const metadata = await admin.findTopic(name)
  const bounds = metadata === undefined ? [] : [...(await admin.offsets(metadata)).values()]
  return bounds.reduce((sum, { end }) => sum + Number(end), 0)
}

function startWorker({ source, target }: Route, mode: string) {
  const settings = [
    'mirror.name=source',
    `mirror.source=${source}`,
    `mirror.topics=${topic}`,
    `mirror.mode=${mode}`,
  ]
  const args = ['mirror', 'start', '--port=0', `--bootstrap=${target}`]
  const overrides = settings.map((setting) => `--set=${setting}`)
  return startServer('mirror', executable, [...args, ...overrides], serviceFlags)
}

/** Starts MirrorMaker in at-least-once mode, which is faster than its exactly-once mode. */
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
