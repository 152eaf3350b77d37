import { usageError } from '@naru/cli-kit'
import { finishReport, formatAudit, tableLine } from '../demo-report.ts'
import {
  failoverView,
  faultLine,
  roundView,
  stallSummary,
  timelineLines,
} from '../failover-report.ts'
import { type FailoverRound, runFailoverRound } from '../failover-round.ts'
import type { FailoverFault, FailoverTarget } from '../failover-target.ts'
import { type DemoOptions, runDemo } from '../run-demo.ts'

export interface FailoverOptions extends DemoOptions {
  readonly rounds: number
  readonly target: FailoverTarget
  readonly fault: FailoverFault
}

export const view = failoverView

/** Injects faults under load. Fails if an acknowledged record is lost, duplicated or reordered. */
export async function run(options: FailoverOptions): Promise<void> {
  const { rounds: count, target, fault, format, bootstrap, compose } = options
  if (target === 'all' && fault === 'pause') {
    throw usageError(
      '--target all cannot be used with --fault pause: no broker would be left to fail over to',
      'Choose another --target',
    )
  }
  if (target === 'all' && bootstrap !== undefined && compose !== true) {
    throw usageError(
      '--target all cannot be used with --bootstrap: the launcher exits with its last broker',
      'Omit --bootstrap',
    )
  }
  return runDemo(options, async (context, printProgress) => {
    const rounds: FailoverRound[] = []
    for (let round = 1; round <= count; round++) {
      const showsTimeline = count === 1
      const result = await runFailoverRound(context, { round, target, fault }, (killed) => {
        if (showsTimeline) printProgress(faultLine({ killed, target, fault }))
      })
      printProgress(
        showsTimeline ? timelineLines(result) : tableLine(roundView, result, round === 1),
      )
      rounds.push(result)
    }
    const report = { rounds, records: await context.audit() }
    printProgress(`${stallSummary(rounds)}${formatAudit(report.records)}`)
    await finishReport(format, report, view)
  })
}
