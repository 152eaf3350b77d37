import { abortable } from '@naru/async'
import { interruptSignal, printRows, table, warn } from '@naru/cli-kit'
import { examples, integer, keyValue, Option, resultCommand } from '@naru/cli-kit/program'
import { launchTemporaryCluster } from '@naru/launcher'
import { attach, runningBrokers, type Target } from '../aged/aged-cluster.ts'
import type { MeterOptions } from '../aged/meter.ts'
import { agedView, formatSummary, type Row } from '../aged/report.ts'
import { sizeNames } from '../aged/sizes.ts'
import { runSteps, type StepOptions, stepNames } from '../aged/steps.ts'
import { benchFormats, durationOption, nameList } from '../bench-commands.ts'
import { executable } from '../executable.ts'
import { interrupted } from '../load.ts'

const defaultBrokers = 3
const settings = {
  // Unlike a super user, the anonymous client then has each of its requests checked against ACLs.
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
  // The broker's default, which the launcher overrides.
  'group.initial.rebalance.delay.ms': '3000',
}

export const command = resultCommand('aged', agedView, benchFormats)
  .description(
    'fill a temporary cluster with the state of a year, operate it, and time other clients',
  )
  .addOption(
    new Option('--sizes <names>', `of ${sizeNames.join(', ')}; each is ten times the one before`)
      .argParser(nameList('--sizes', sizeNames))
      .default(['small', 'medium', 'large'] as const, 'small,medium,large'),
  )
  .option(
    '--steps <names>',
    `steps to run (default: ${stepNames.join(',')})`,
    nameList('--steps', stepNames),
  )
  .option(
    '--brokers <n>',
    'size of the temporary cluster (default: 3, or that of a smaller --against)',
    integer('--brokers', 1, 9),
  )
  .option('--against <address>', 'also fill this running cluster, which must be a disposable one')
  .option('--set <key=value>', 'broker config of the temporary cluster', keyValue('--set'))
  .addOption(durationOption('--idle <time>', 'duration of each measurement of idle brokers', '10s'))
  .addOption(durationOption('--timeout <time>', 'limit of each operation', '20m'))
  .addHelpText(
    'after',
    examples(
      'npm run bench -- aged --sizes small',
      'npm run bench -- aged --sizes large --brokers 1 --steps offsets,kills',
      'npm run --silent bench -- aged --against localhost:19092 --json',
    ),
  )

command.action(async (options) => {
  const { against, sizes, format, idle, timeout, steps = stepNames } = options
  const baselineBrokers =
    against === undefined ? defaultBrokers : (await runningBrokers(against)).length
  const brokers = options.brokers ?? Math.min(defaultBrokers, baselineBrokers)
  const settingsOf = () =>
    Object.entries({ ...settings, ...options.set }).map((entry) => entry.join('='))
  if (against !== undefined) {
    warn(
      `filling ${against}, which may overload it; the benchmark deletes its topics, groups and ACLs, but its transactional ids remain until they expire`,
    )
  }
  const signal = interruptSignal()
  const rows: Row[] = []
  try {
    for (const size of sizes) {
      const shared = { size, steps, idle, timeout, signal }
      if (against !== undefined)
        rows.push(...(await run({ bootstrap: against }, { ...shared, cluster: against })))
      await using cluster = await launchTemporaryCluster({
        executable,
        brokers,
        settingsOf,
        startupTimeoutMs: timeout,
      })
      rows.push(...(await run(cluster, { ...shared, cluster: 'naru' })))
    }
  } catch (error) {
    // Ctrl-C also ends child processes, whose failures are only its consequence.
    throw signal.aborted ? interrupted() : error
  }
  const text = () => `${table(agedView, rows, format)}\n${formatSummary(rows)}`
  await printRows(agedView, rows, { format, text })
})

async function run(target: Target, options: MeterOptions & StepOptions): Promise<Row[]> {
  await using resources = new AsyncDisposableStack()
  const cluster = await abortable(attach(target, options, resources), options.signal)
  await runSteps(cluster, options)
  return cluster.meter.rows
}
