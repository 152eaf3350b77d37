import { usageError } from '@naru/cli-kit'
import { examples, integer, Option, type OptionsOf } from '@naru/cli-kit/program'
import type { RunningCluster } from '../cluster/demo-cluster.ts'
import { demoCommand } from '../demo-command.ts'
import { runDemo } from '../demo-context.ts'
import { finishReport, formatAudit, tableLine } from '../demo-report.ts'
import {
  failoverView,
  faultLines,
  roundView,
  stallSummary,
  timelineLines,
} from '../failover-report.ts'
import { type FailoverRound, runFailoverRound } from '../failover-round.ts'
import { failoverFaults, failoverTargets } from '../failover-target.ts'

const command = demoCommand('failover', failoverView)
  .description('kill or pause brokers under load; fails when an acknowledged record is lost')
  .option('--rounds <n>', 'number of failovers', integer('--rounds', 1, 10_000), 1)
  .addOption(
    new Option('--target <role>', 'broker to fail').choices(failoverTargets).default('leader'),
  )
  .addOption(
    new Option('--fault <kind>', 'SIGKILL, or SIGSTOP to imitate a dead host')
      .choices(failoverFaults)
      .default('kill'),
  )
  .addHelpText(
    'after',
    examples(
      'naru demo failover',
      'naru demo failover --fault pause',
      'naru demo failover --temporary',
      'naru demo failover --rounds 20 --target both',
      'naru demo failover -b localhost:19092 --format json',
    ),
  )

/** `executable` is the path of the `naru` script, which runs the temporary brokers. */
export function withExecutable(executable: string) {
  return command.action((options) => run({ ...options, executable }))
}

/** Injects faults under load. Fails if an acknowledged record is lost, duplicated or reordered. */
async function run(
  options: OptionsOf<typeof command> & { readonly executable: string },
): Promise<void> {
  const { rounds: count, target, fault, format } = options
  if (target === 'all' && fault === 'pause') {
    throw usageError(
      '--target all cannot be used with --fault pause: no broker would be left to fail over to',
      'Choose another --target',
    )
  }
  const findObstacle = ({ kind }: RunningCluster) =>
    target === 'all' && kind === 'naru dev' ? 'would exit with its last broker' : undefined
  return runDemo(options, { findObstacle }, async (context, printProgress) => {
    const rounds: FailoverRound[] = []
    for (let round = 1; round <= count; round++) {
      const showsTimeline = count === 1
      const result = await runFailoverRound(context, { round, target, fault }, (victims) => {
        if (showsTimeline) printProgress(faultLines({ ...victims, target, fault }))
      })
      printProgress(
        showsTimeline ? timelineLines(result) : tableLine(roundView, result, round === 1),
      )
      rounds.push(result)
    }
    const report = { rounds, records: await context.audit() }
    printProgress(`${stallSummary(rounds)}${formatAudit(report.records)}`)
    await finishReport(format, report, failoverView)
  })
}
