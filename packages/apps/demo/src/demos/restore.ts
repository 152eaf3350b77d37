import { abortable } from '@naru/async'
import { Failure, successLine, type View } from '@naru/cli-kit'
import { examples, type OptionsOf, resultCommand } from '@naru/cli-kit/program'
import { announceTemporary } from '../cluster/select-cluster.ts'
import { demoFormats } from '../demo-command.ts'
import { printReport, stepPrinter } from '../demo-report.ts'
import { launchSite, type RestoreOutcome, runRestore } from '../restore/scenario.ts'
import { withTerminal } from '../run-demo.ts'

const view: View<RestoreOutcome> = {
  kind: 'RestoreReport',
  name: ({ restoredCount }) => String(restoredCount),
  fields: [
    { name: 'written', type: 'int32', value: ({ writtenCount }) => writtenCount },
    { name: 'restored', type: 'int32', value: ({ restoredCount }) => restoredCount },
    { name: 'problems', type: 'int32', value: ({ problems }) => problems.length },
  ],
}

const command = resultCommand('restore', view, demoFormats)
  .description("destroy every broker's disk and restore from the bucket; fails on a lost upload")
  .addHelpText('after', examples('naru demo restore'))

/** `executable` is the path of the `naru` script, which runs the temporary brokers. */
export function withExecutable(executable: string) {
  return command.action((options) => run({ ...options, executable }))
}

function run(options: OptionsOf<typeof command> & { readonly executable: string }): Promise<void> {
  return withTerminal(options, async ({ printProgress, signal }) => {
    printProgress(announceTemporary("this demo destroys the brokers' disks"))
    const printStep = stepPrinter(printProgress)
    await using site = await launchSite(options.executable, signal)
    printStep('started 3 temporary brokers with a bucket, and 2 empty ones')
    const outcome = await abortable(runRestore(site, printStep), signal)
    const { writtenCount, restoredCount, problems } = outcome
    const message = `Restore audit failed: ${problems.join('; ')}`
    const violation = problems.length > 0 ? new Failure('GUARANTEE_VIOLATED', message) : undefined
    await printReport(options.format, outcome, view, violation)
    printProgress(`\n${writtenCount - restoredCount} records were not uploaded in time\n`)
    printProgress(
      successLine(`${restoredCount} records, the schema and the group's position are intact`),
    )
  })
}
