import { once } from 'node:events'
import { pluralize } from '@naru/base'
import { Failure, successLine, table, type View } from '@naru/cli-kit'
import { examples, type OptionsOf } from '@naru/cli-kit/program'
import type { RunningCluster } from '../cluster/demo-cluster.ts'
import { demoCommand } from '../demo-command.ts'
import { printReport, stepPrinter } from '../demo-report.ts'
import { countFlights, type StateRow } from '../pipeline/audit.ts'
import { type PipelineReport, runPipeline } from '../pipeline/scenario.ts'
import { openServices } from '../pipeline/services.ts'
import { withDemoCluster } from '../run-demo.ts'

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

const command = demoCommand('pipeline', view)
  .description('run flights through HTTP, SQL and Connect, and kill a broker; fails on a wrong row')
  .option(
    '--keep-running',
    'leave the pipeline in place until Ctrl-C, to explore it in the console',
  )
  .addHelpText('after', examples('naru demo pipeline', 'naru demo pipeline --keep-running'))

/** `executable` is the path of the `naru` script, which runs the temporary brokers. */
export function withExecutable(executable: string) {
  return command.action((options) => run({ ...options, executable }))
}

/** Runs flights through HTTP, SQL and Connect while a broker is killed. Fails on a wrong row. */
function run(options: OptionsOf<typeof command> & { readonly executable: string }): Promise<void> {
  return withDemoCluster(options, { findObstacle }, async (demo) => {
    const { printProgress, signal } = demo
    const printStep = stepPrinter(printProgress)
    await using services = await openServices(demo, options.executable, printStep)
    const report = await runPipeline(demo, services, printStep)
    const busiest = [...report.results.states.values()].sort((a, b) => b.FLIGHTS - a.FLIGHTS)
    printProgress(`\n${table(stateView, busiest.slice(0, 5), 'table')}\n`)
    await printReport(options.format, report, view, findViolation(report))
    printProgress(successLine('both files match a batch computation of the input'))
    if (options.keepRunning !== true || signal.aborted) return
    printProgress('Press Ctrl-C to remove the pipeline\n')
    await once(signal, 'abort')
  })
}

/** In a secured Compose cluster each service has a user of its own, and a demo changes no ACLs. */
function findObstacle({ kind, isSecure }: RunningCluster): string | undefined {
  return kind === 'Docker Compose' && isSecure ? 'would need ACLs for its services' : undefined
}

function findViolation({ mismatches }: PipelineReport): Failure | undefined {
  if (mismatches.length === 0) return undefined
  const count = pluralize(mismatches.length, 'wrong row')
  return new Failure('GUARANTEE_VIOLATED', `Output audit found ${count}: ${mismatches[0]}`)
}
