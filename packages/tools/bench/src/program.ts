/** The benchmark commands, which work against any Kafka-compatible broker. */

import {
  type CommandLoader,
  createProgram,
  defineClientCommand,
  defineCommand,
  duration,
  integer,
  integerList,
  keyValue,
} from '@naru/cli/toolkit'
import { failoverTargets } from '@naru/demo/failover-target'
import { type Command, Option } from 'commander'

const formats = ['table', 'wide', 'json', 'ndjson', 'tsv'] as const
const maxPartitions = 100_000
/** Options that apply only when the benchmark creates its own topic. */
const temporaryTopicOptions = [
  'partitions',
  'replicas',
  'config',
  'againstConfig',
  'batch',
  'size',
  'megabytes',
  'acks',
]

interface BenchDefaults {
  readonly batch: number
  readonly size: number
  readonly megabytes: number
  readonly rate?: number
}

export function program(): Command {
  const bench = createProgram('npm run bench --').description(
    'Benchmark a Kafka-compatible cluster',
  )
  addProduceBench(bench)
  addConsumeBench(bench)
  addEndToEndBench(bench)
  addPartitionsBench(bench)
  addFailoverBench(bench)
  addClientsBench(bench)
  addTransactionsBench(bench)
  addLookupBenches(bench)
  addRestBench(bench)
  addStreamsBench(bench)
  addSqlBench(bench)
  addCdcBench(bench)
  addPlatformBench(bench)
  addMirrorBench(bench)
  return bench
}

function addProduceBench(bench: Command): void {
  const load = () => import('./commands/produce.ts')
  const command = bench
    .command('produce')
    .description('measure produce throughput and latency, unthrottled or at a fixed rate')
  addRateOptions(addWriteOptions(command, { batch: 16, size: 1024, megabytes: 2000 }))
  defineBenchmark(addPartitionsOption(command, 6), load, [
    'npm run bench -- produce',
    'npm run bench -- produce --rate 3000 --batch 1 --duration 30s',
    'npm run bench -- produce --against localhost:19092 --rounds 5',
    'npm run bench -- produce -c naru.flush=never --against localhost:9092',
  ])
}

function addConsumeBench(bench: Command): void {
  const load = () => import('./commands/consume.ts')
  const command = bench
    .command('consume')
    .description('measure fetch throughput by reading a topic repeatedly')
    .addOption(
      new Option(
        '--topic <name>',
        'existing topic to read (default: populate a temporary topic)',
      ).conflicts(temporaryTopicOptions),
    )
  addWriteOptions(command, { batch: 64, size: 1024, megabytes: 500 })
  defineBenchmark(addPartitionsOption(command, 6), load, [
    'npm run bench -- consume',
    'npm run bench -- consume --topic orders',
  ])
}

function addEndToEndBench(bench: Command): void {
  const load = () => import('./commands/e2e.ts')
  const command = bench
    .command('e2e')
    .description('measure end-to-end latency from producer to consumer')
  addRateOptions(
    addWriteOptions(command, { batch: 1, size: 256, megabytes: 2000, rate: 1000 }),
    1000,
  )
  defineBenchmark(addPartitionsOption(command, 1), load, [
    'npm run bench -- e2e',
    'npm run bench -- e2e --rate 5000 --partitions 6',
  ])
}

function addPartitionsBench(bench: Command): void {
  const load = () => import('./commands/partitions.ts')
  const command = bench
    .command('partitions')
    .description('compare produce performance across partition counts')
    .addOption(
      new Option('-p, --partitions <numbers>', 'comma-separated partition counts')
        .argParser(integerList('--partitions', 1, maxPartitions))
        .default([10, 1000], '10,1000'),
    )
  addRateOptions(addWriteOptions(command, { batch: 16, size: 1024, megabytes: 2000 }))
  defineBenchmark(command, load, [
    'npm run bench -- partitions',
    'npm run bench -- partitions -p 10,10000 --timeout 1m',
  ]).action(async ({ partitions, ...options }) => (await load()).run(partitions, options))
}

function addRestBench(bench: Command): void {
  const command = bench
    .command('rest')
    .description('measure produce latency through a temporary REST proxy and three replicas')
    .option('--rate <n>', 'requests per second', integer('--rate', 1, 10_000), 500)
    .addOption(durationOption('--duration', 'length of each warm-up and measurement', '10s'))
  defineCommand(command, formats, () => import('./commands/rest.ts'), ['npm run bench -- rest'])
}

function addLookupBenches(bench: Command): void {
  const benches = [
    ['registry', 'schema lookups on a temporary registry', () => import('./commands/registry.ts')],
    [
      'sql-pull',
      'pull queries by key on a temporary SQL server',
      () => import('./commands/sql-pull.ts'),
    ],
  ] as const
  for (const [name, subject, load] of benches) {
    const command = bench
      .command(name)
      .description(`compare ${subject} with a bare Fastify route`)
      .option('--connections <n>', 'concurrent requests', integer('--connections', 1, 900), 32)
      .option('--rounds <n>', 'measurements of each server', integer('--rounds', 1, 100), 5)
      .addOption(durationOption('--duration', 'length of one measurement', '3s'))
    defineCommand(command, formats, load, [`npm run bench -- ${name}`])
  }
}

function addFailoverBench(bench: Command): void {
  const load = () => import('./commands/failover.ts')
  const command = bench
    .command('failover')
    .description('measure how long writes stall when a broker fails')
    .addOption(
      new Option('--rounds <n>', 'number of failovers in the temporary cluster')
        .argParser(integer('--rounds', 1, 10_000))
        .default(10)
        .conflicts('bootstrap'),
    )
    .addOption(
      new Option('--target <role>', 'broker to kill')
        .choices(failoverTargets)
        .default('leader')
        .conflicts('bootstrap'),
    )
    .addOption(durationOption('--duration', 'how long to observe the --bootstrap cluster', '1m'))
    .addOption(durationOption('--longer-than', 'minimum write stall to report', '100ms'))
  const address =
    'observe an existing cluster while you inject faults (default: 3 temporary brokers)'
  defineCommand(command, ['table', 'json', 'tsv'], load, [
    'npm run bench -- failover --rounds 20',
    'npm run bench -- failover -b localhost:9092 --duration 5m',
  ])
    .option('-b, --bootstrap <address>', address)
    .action(async (options) => {
      for (const name of ['duration', 'longerThan']) {
        const isDefault = command.getOptionValueSource(name) === 'default'
        if (options.bootstrap !== undefined || isDefault) continue
        command.error('--duration and --longer-than require --bootstrap')
      }
      await (await load()).run(options)
    })
}

function addClientsBench(bench: Command): void {
  const load = () => import('./commands/clients.ts')
  const command = bench
    .command('clients')
    .description('compare @naru/client, kafkajs and @platformatic/kafka with equal settings')
    .option('--records <n>', 'records per measurement', integer('--records', 1, 1e9), 1_000_000)
    .option('--batch <n>', 'records per send', integer('--batch', 1, 1_000_000), 1000)
    .option('--size <bytes>', 'record value size', integer('--size', 1, 1 << 20), 100)
    .option(
      '--rounds <n>',
      'number of rounds; medians are reported',
      integer('--rounds', 1, 1000),
      3,
    )
  defineClientCommand(addReplicasOption(addPartitionsOption(command, 6)), formats, load, [
    'npm run bench -- clients',
    'npm run bench -- clients --batch 1 --records 20000',
  ])
}

function addStreamsBench(bench: Command): void {
  const load = () => import('./commands/streams.ts')
  const workloads = ['filter', 'windowed-count', 'join']
  const command = bench
    .command('streams')
    .description('measure @naru/streams, optionally beside Kafka Streams')
    .addOption(
      new Option('--workload <name...>', 'topologies to run')
        .choices([...workloads, 'count'])
        .default(workloads),
    )
    .option('--kafka-libs <directory>', 'also run Kafka Streams from these jars; needs a JDK')
    .option('--records <n>', 'records after the warm-up', integer('--records', 1, 1e8), 4_000_000)
    .option('--keys <n>', 'distinct keys', integer('--keys', 1, 1e8), 10_000)
    .option('--size <bytes>', 'record value size', integer('--size', 1, 1 << 16), 100)
    .option('--node-flags <flags>', 'flags for Node, such as heap limits')
    .option('--java-flags <flags>', 'flags for the JVM')
    .option('--exactly-once', 'use transactions')
    .option('--rounds <n>', 'rounds; medians are reported', integer('--rounds', 1, 1000), 3)
  defineClientCommand(addReplicasOption(addPartitionsOption(command, 4)), formats, load, [
    'npm run bench -- streams --kafka-libs /opt/kafka/libs',
    'npm run bench -- streams --workload count --keys 10000000 --records 8000000 --rounds 1',
  ])
}

function addCdcBench(bench: Command): void {
  const workloads = ['snapshot', 'streaming']
  const command = bench
    .command('cdc')
    .description('measure the PostgreSQL source on a temporary broker, optionally beside Debezium')
    .requiredOption('--postgres <url>', 'a superuser on a server with wal_level=logical')
    .addOption(
      new Option('--workload <name...>', 'phases to measure').choices(workloads).default(workloads),
    )
    .option('--rows <n>', 'rows in the table', integer('--rows', 1, 1e9), 1_000_000)
    .option('--schemas', 'embed the schema in each JSON record')
    .option('--debezium-libs <directory>', 'also run Debezium from its and connect-runtime jars')
    .option('--java-flags <flags>', 'flags for the JVM')
  defineCommand(command, formats, () => import('./commands/cdc.ts'), [
    'npm run bench -- cdc --postgres postgresql://user:secret@localhost/postgres',
  ])
}

function addPlatformBench(bench: Command): void {
  const command = bench
    .command('platform')
    .description('measure the start time and idle memory of naru dev, with and without --with all')
    .option('--port <n>', 'Kafka port of broker 1', integer('--port', 2048, 65_000), 29_092)
    .option('--rounds <n>', 'rounds; medians are reported', integer('--rounds', 1, 1000), 3)
    .addOption(durationOption('--idle', 'time before the memory is measured', '15s'))
  defineCommand(command, formats, () => import('./commands/platform.ts'), [
    'npm run bench -- platform',
  ])
}

function addMirrorBench(bench: Command): void {
  const modes = ['preserve', 'prefixed']
  const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
  const command = bench
    .command('mirror')
    .description('measure a mirror between temporary brokers, optionally beside MirrorMaker 2')
    .addOption(new Option('--mode <name...>', 'modes to measure').choices(modes).default(modes))
    .option('--records <n>', 'records in the backlog', integer('--records', 1, 1e9), 6_000_000)
    .addOption(
      new Option('--compression <codec>', 'of the records').choices(codecs).default('zstd'),
    )
    .option('--mm2-libs <directory>', 'also run MirrorMaker 2 from the jars of connect-mirror')
    .option('--java-flags <flags>', 'flags for the JVM')
  defineCommand(command, formats, () => import('./commands/mirror.ts'), [
    'npm run bench -- mirror --mm2-libs /opt/kafka/libs',
  ])
}

function addSqlBench(bench: Command): void {
  const load = () => import('./commands/sql.ts')
  const queries = ['q0', 'q1', 'q2', 'q3', 'window']
  const command = bench
    .command('sql')
    .description('compare Nexmark queries in SQL with hand-written topologies')
    .addOption(new Option('--query <name...>', 'queries to run').choices(queries).default(queries))
    .option('--events <n>', 'events after the warm-up', integer('--events', 1, 1e8), 1_000_000)
    .option('--rounds <n>', 'rounds; medians are reported', integer('--rounds', 1, 1000), 3)
  defineCommand(command, formats, load, ['npm run bench -- sql --query q0 window'])
}

function addTransactionsBench(bench: Command): void {
  const load = () => import('./commands/transactions.ts')
  const command = bench
    .command('transactions')
    .description('measure small transactions per second with kafkajs')
    .option('--producers <n>', 'concurrent producers', integer('--producers', 1, 1000), 1)
    .option(
      '--batch <n>',
      'records per transaction, spread over the partitions',
      integer('--batch', 1, 100_000),
      2,
    )
    .option('--size <bytes>', 'record value size', integer('--size', 0, 1 << 20), 100)
  defineClientCommand(addComparisonOptions(addPartitionsOption(command, 6)), formats, load, [
    'npm run bench -- transactions --producers 16',
    'npm run bench -- transactions --against localhost:19092 --warm-up 30s',
  ])
}

function addWriteOptions(command: Command, { batch, size, megabytes }: BenchDefaults): Command {
  return command
    .option('--batch <n>', 'records per request', integer('--batch', 1, 1_000_000), batch)
    .option('--size <bytes>', 'record value size', integer('--size', 0, 64 << 20), size)
    .option(
      '--megabytes <n>',
      'maximum data to write per measurement, and per warm-up',
      integer('--megabytes', 1, 1_000_000),
      megabytes,
    )
    .addOption(
      new Option('--acks <mode>', 'required acknowledgements')
        .choices(['all', 'leader'])
        .default('all'),
    )
}

function addRateOptions(command: Command, rate?: number): Command {
  return command
    .option(
      '--rate <n>',
      'records per second (open loop); latency is measured from the scheduled send time',
      integer('--rate', 1, 100_000_000),
      rate,
    )
    .option(
      '--in-flight <n>',
      'maximum in-flight requests per broker (default: 5, or 10000 with --rate)',
      integer('--in-flight', 1, 100_000),
    )
}

function addPartitionsOption(command: Command, partitions: number): Command {
  return command.option(
    '-p, --partitions <n>',
    'partition count of the temporary topic',
    integer('--partitions', 1, maxPartitions),
    partitions,
  )
}

function addReplicasOption(command: Command): Command {
  return command.option(
    '-r, --replicas <n>',
    'replication factor (default: 3, capped at the broker count)',
    integer('--replicas', 1, 32_767),
  )
}

/** Registers a command that also measures the broker processes. */
function defineBenchmark(
  command: Command,
  load: CommandLoader,
  exampleLines: readonly string[],
): Command {
  const pid = 'broker PIDs in node id order (default: detected from local ports)'
  addComparisonOptions(command)
    .option('--pid <numbers>', pid, integerList('--pid', 1))
    .option(
      '--against-pid <numbers>',
      '--pid for the baseline cluster',
      integerList('--against-pid', 1),
    )
  return defineClientCommand(command, formats, load, exampleLines)
}

/** Adds the cluster, duration and round options. */
function addComparisonOptions(command: Command): Command {
  const config = 'topic config; may be repeated'
  return addReplicasOption(command)
    .option('-c, --config <key=value>', config, keyValue('--config'))
    .addOption(durationOption('--warm-up', 'warm-up time before each measurement', '2s'))
    .addOption(durationOption('--duration', 'duration of each measurement', '10s'))
    .option(
      '--rounds <n>',
      'number of rounds; medians are reported (default: 1, or 3 with --against)',
      integer('--rounds', 1, 1000),
    )
    .option('--against <address>', 'baseline cluster to compare with, in alternating runs')
    .option(
      '--against-config <key=value>',
      '--config for the baseline cluster',
      keyValue('--against-config'),
    )
}

function durationOption(flag: string, text: string, defaultValue: string): Option {
  return new Option(`${flag} <time>`, text)
    .argParser(duration(flag))
    .default(duration(flag)(defaultValue), defaultValue)
}
