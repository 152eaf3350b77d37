import { pluralize } from '@naru/base'
import { Failure, successLine, table, type View } from '@naru/cli-kit'
import { examples, type OptionsOf, resultCommand } from '@naru/cli-kit/program'
import { launchTemporaryCluster } from '@naru/launcher'
import { demoFormats } from '../demo-command.ts'
import { printReport } from '../demo-report.ts'
import { countFlights, type StateRow } from '../pipeline/audit.ts'
import { type PipelineReport, runPipeline } from '../pipeline/scenario.ts'
import { withCluster } from '../run-demo.ts'

const view: View<PipelineReport> = {
  kind: 'PipelineReport',
  name: ({ results }) => String(countFlights(results)),
  fields: [
    { name: 'flights', type: 'int32', value: ({ results }) => countFlights(results) },
    { name: 'lateFlights', type: 'int32', value: ({ results }) => results.lateFlights.size },
    { name: 'states', type: 'int32', value: ({ results }) => results.states.size },
    { name: 'killedBroker', type: 'int32', value: ({ killedBroker }) => killedBroker },
    { name: 'mismatches', type: 'int32', value: ({ mismatches }) => mismatches.length },
  ],
}

const stateView: View<StateRow> = {
  kind: 'States',
  name: ({ STATE }) => STATE,
  fields: [
    { name: 'state', type: 'string', value: ({ STATE }) => STATE },
    { name: 'flights', type: 'int32', value: ({ FLIGHTS }) => FLIGHTS },
    { name: 'late', type: 'int32', value: ({ LATE }) => LATE },
    { name: 'delayMinutes', type: 'int32', value: ({ DELAY }) => DELAY },
  ],
}

const command = resultCommand('pipeline', view, demoFormats)
  .description('run flights through HTTP, SQL and Connect, and kill a broker; fails on a wrong row')
  .addHelpText('after', examples('naru demo pipeline'))

/** `executable` is the path of the `naru` script, which runs the temporary brokers. */
export function withExecutable(executable: string) {
  return command.action((options) => run({ ...options, executable }))
}

/** Runs flights through HTTP, SQL and Connect while a broker is killed. Fails on a wrong row. */
function run(options: OptionsOf<typeof command> & { readonly executable: string }): Promise<void> {
  const startedAt = performance.now()
  const open = () => launchTemporaryCluster({ executable: options.executable, brokers: 3 })
  return withCluster(open, options, async ({ cluster, printProgress, untilInterrupted }) => {
    const printStep = (text: string) => {
      const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
      printProgress(`${seconds.padStart(5)} s  ${text}\n`)
    }
    printStep('started 3 temporary brokers')
    const report = await untilInterrupted(runPipeline(cluster, printStep))
    const busiest = [...report.results.states.values()].sort((a, b) => b.FLIGHTS - a.FLIGHTS)
    printProgress(`\n${table(stateView, busiest.slice(0, 5), 'table')}\n`)
    await printReport(options.format, report, view, findViolation(report))
    printProgress(successLine('both files match a batch computation of the input'))
  })
}

function findViolation({ mismatches }: PipelineReport): Failure | undefined {
  if (mismatches.length === 0) return undefined
  const count = pluralize(mismatches.length, 'wrong row')
  return new Failure('GUARANTEE_VIOLATED', `Output audit found ${count}: ${mismatches[0]}`)
}
