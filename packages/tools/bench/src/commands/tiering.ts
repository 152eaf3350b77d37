import { interruptSignal, printHint, printRows, type View } from '@naru/cli-kit'
import { examples, integer, resultCommand, setOption } from '@naru/cli-kit/program'
import { connect } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import { benchFormats, durationOption } from '../bench-commands.ts'
import { executable } from '../executable.ts'
import { measureBacklog, measureWrites, type Row } from '../tiering/measurements.ts'
import { openTemporaryStore } from '../tiering/temporary-store.ts'

const rounded = (value: number | undefined) => value && Number(value.toFixed(2))

const view: View<Row> = {
  kind: 'TieringBenchmark',
  name: ({ measurement }) => measurement,
  fields: [
    { name: 'measurement', type: 'string', value: ({ measurement }) => measurement },
    { name: 'unit', type: 'string', value: ({ unit }) => unit },
    { name: 'baseline', type: 'double', value: ({ baseline }) => rounded(baseline) },
    { name: 'tiered', type: 'double', value: ({ tiered }) => rounded(tiered) },
    {
      name: 'ratio',
      type: 'double',
      value: ({ baseline, tiered }) => (baseline ? rounded(tiered / baseline) : undefined),
    },
  ],
}

export const command = resultCommand('tiering', view, benchFormats)
  .description('measure writes, cold reads and new replicas with and without tiered storage')
  .option(
    '--store <url>',
    's3://bucket/prefix or file:///directory; a temporary directory by default',
  )
  .option('--endpoint <url>', 'of an S3-compatible server')
  .addOption(setOption())
  .option(
    '--megabytes <n>',
    'size of the topic that is read and gets a new replica',
    integer('--megabytes', 4, 1e6),
    5_000,
  )
  .option(
    '--background <n>',
    'MB/s written to the topic beside the plain one',
    integer('--background', 1, 10_000),
    20,
  )
  .option(
    '--rounds <n>',
    'alternating rounds of writes; medians are reported',
    integer('--rounds', 1, 1000),
    3,
  )
  .addOption(durationOption('--warm-up <time>', 'warm-up time before each round', '2s'))
  .addOption(durationOption('--duration <time>', 'duration of each round', '10s'))
  .addHelpText(
    'after',
    examples(
      'npm run bench -- tiering --megabytes 500',
      'npm run bench -- tiering --store s3://files --endpoint http://127.0.0.1:8333',
    ),
  )

command.action(async (options) => {
  const signal = interruptSignal()
  await using temporary = await openTemporaryStore(options)
  const settings = [
    'remote.log.storage.system.enable=true',
    'log.retention.check.interval.ms=1000',
    // The loads do not retry, so a saturated machine must not move leaders.
    'broker.session.timeout.ms=60000',
    ...temporary.settings,
  ]
  await using cluster = await launchTemporaryCluster({
    executable,
    brokers: 3,
    settingsOf: () => settings,
  })
  const { bootstrap } = cluster
  await using client = await connect(bootstrap)
  const run = { ...options, client, bootstrap, signal, bucket: temporary }
  printHint(`writing, reading and replicating ${options.megabytes} MB`)
  // First, while the store has no other topic and the brokers have used no other memory.
  const backlog = await measureBacklog(run)
  printHint('comparing writes')
  await printRows(view, [...(await measureWrites(run)), ...backlog], options)
})
