import { printRows } from '@naru/cli-kit'
import { examples, integer, Option, resultCommand } from '@naru/cli-kit/program'
import { failoverTargets } from '@naru/demo'
import { durationOption } from '../bench-commands.ts'
import { measureKillStalls } from '../broker-kills.ts'
import { stallView } from '../stall-report.ts'
import { observeStalls } from '../watched-cluster.ts'

export const command = resultCommand('failover', stallView, ['table', 'json', 'tsv'])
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
  .addOption(
    durationOption('--duration <time>', 'how long to observe the --bootstrap cluster', '1m'),
  )
  .addOption(durationOption('--longer-than <time>', 'minimum write stall to report', '100ms'))
  .option(
    '-b, --bootstrap <address>',
    'observe an existing cluster while you inject faults (default: 3 temporary brokers)',
  )
  .addHelpText(
    'after',
    examples(
      'npm run bench -- failover --rounds 20',
      'npm run bench -- failover -b localhost:9092,localhost:9093,localhost:9094 --duration 5m',
    ),
  )

/** Measures write stalls during failover. Kills only brokers that this command started. */
command.action(async (options) => {
  const { bootstrap, format } = options
  const isTemporary = bootstrap === undefined
  const watchOptions: readonly (keyof typeof options)[] = ['duration', 'longerThan']
  if (isTemporary && watchOptions.some((name) => command.getOptionValueSource(name) !== 'default'))
    command.error('--duration and --longer-than require --bootstrap')
  const stalls = isTemporary
    ? await measureKillStalls(options)
    : await observeStalls(bootstrap, options)
  await printRows(stallView, stalls, { format })
})
