import { Failure, successLine, type View } from '@naru/cli-kit'
import { examples, type OptionsOf, resultCommand } from '@naru/cli-kit/program'
import { demoFormats } from '../demo-command.ts'
import { printReport } from '../demo-report.ts'
import { launchSite, type RestoreOutcome, runRestore } from '../restore/scenario.ts'
import { withCluster } from '../run-demo.ts'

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
  const startedAt = performance.now()
  const open = () => launchSite(options.executable)
  return withCluster(open, options, async ({ cluster, printProgress, untilInterrupted }) => {
    const printStep = (text: string) => {
      const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
      printProgress(`${seconds.padStart(5)} s  ${text}\n`)
    }
    printStep('started 3 temporary brokers with a bucket, and 2 empty ones')
    const outcome = await untilInterrupted(runRestore(cluster, printStep))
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
