import { interruptSignal, printRows, usageError } from '@naru/cli-kit'
import { duration, examples, integer, keyValue, Option, resultCommand } from '@naru/cli-kit/program'
import { durationOption, nameList } from '../bench-commands.ts'
import { Comparison, defaultWarmUpMs } from '../compare/comparison.ts'
import { type Baseline, startContenders } from '../compare/contenders.ts'
import { failoverRow, failoverWorkload, partitionsPerTopic } from '../compare/failover.ts'
import { sidesOf } from '../compare/pairings.ts'
import { comparisonView, formatMarkdown, formatTable } from '../compare/report.ts'
import { rowsOf } from '../compare/rows.ts'
import { type Workload, workloads } from '../compare/workloads.ts'
import { interrupted } from '../load.ts'

const rowNames = [...workloads.map(({ name }) => name), failoverRow]
const timeout = 60_000

export const command = resultCommand('compare', comparisonView, ['table', 'json', 'ndjson', 'tsv'])
  .description('compare the working tree with a commit or a running cluster, in alternating runs')
  .argument('[commit]', 'baseline commit, which is installed in ~/.cache/naru/commits')
  .option('--against <address>', 'running baseline cluster, instead of a commit')
  .option(
    '--rows <names>',
    `workloads to run (default: ${rowNames.join(',')})`,
    nameList('--rows', rowNames),
  )
  .option('--rounds <n>', 'measurements per row and configuration', integer('--rounds', 1, 1000), 5)
  .addOption(durationOption('--duration <time>', 'duration of each measurement', '5s'))
  .option(
    '--warm-up <time>',
    'load on each cluster before the first round (default: 20s, and 3m for --against)',
    duration('--warm-up'),
  )
  .addOption(durationOption('--pause <time>', 'idle time before each measurement', '1s'))
  .option(
    '--megabytes <n>',
    'maximum data to write per measurement',
    integer('--megabytes', 1, 1_000_000),
    1000,
  )
  .option(
    '--failover-topics <n>',
    `topics of ${partitionsPerTopic} partitions in the row ${failoverRow}`,
    integer('--failover-topics', 1, 10_000),
    1000,
  )
  .option('-c, --config <key=value>', 'topic config of the working tree', keyValue('--config'))
  .option('--set <key=value>', 'broker config of the working tree', keyValue('--set'))
  .addOption(new Option('--markdown', 'print a Markdown table').conflicts(['format', 'json']))
  .addHelpText(
    'after',
    examples(
      'npm run bench -- compare HEAD~1',
      'npm run bench -- compare main --rows latency,256k --rounds 9',
      'npm run --silent bench -- compare --against localhost:19092 --markdown',
    ),
  )

command.action(async (commit, options) => {
  const { against, format, rows: selected = rowNames } = options
  const source = baselineOf(commit, against)
  const warmUpMs = (isExternal: boolean) =>
    options.warmUp ?? defaultWarmUpMs[isExternal ? 'against' : 'naru']
  const loads = workloads.filter(({ name }) => selected.includes(name))
  const failover = selected.includes(failoverRow) ? [failoverWorkload(options.failoverTopics)] : []
  const signal = interruptSignal()
  try {
    await using contenders = await startContenders(source, { ...options, timeout, signal })
    const { baseline, current, pairings, brokers: replicas } = contenders
    if (failover.length > 0 && replicas < 3) {
      const message = `The row ${failoverRow} needs 3 brokers, but the baseline has ${replicas}`
      throw usageError(message, 'Select the other rows with --rows')
    }
    const contendersOf = ({ isPaired }: Workload) =>
      sidesOf(pairings.filter(({ name }) => isPaired || name === 'defaults'))
    const comparison = new Comparison(contendersOf, { ...options, replicas, timeout, signal })
    await comparison.warmUp(baseline, loads, warmUpMs(against !== undefined))
    await comparison.warmUp(current, loads, warmUpMs(false))
    const rows = rowsOf(await comparison.measure(loads), pairings)
    const names = { baseline: baseline.target.name, current: current.target.name }
    const text = () => (options.markdown ? formatMarkdown : formatTable)(rows, names)
    try {
      rows.push(...rowsOf(await comparison.measure(failover), pairings))
    } catch (error) {
      // The other rows took minutes, and are complete.
      if (rows.length > 0) process.stderr.write(text())
      throw error
    }
    const namedRows = rows.map((row) => ({ ...row, names }))
    await printRows(comparisonView, namedRows, { format, text })
  } catch (error) {
    // Ctrl-C also ends child processes, whose failures are only its consequence.
    throw signal.aborted ? interrupted() : error
  }
})

function baselineOf(revision: string | undefined, bootstrap: string | undefined): Baseline {
  if (revision !== undefined && bootstrap === undefined) return { revision }
  if (revision === undefined && bootstrap !== undefined) return { bootstrap }
  throw usageError('Specify either a commit or --against')
}
