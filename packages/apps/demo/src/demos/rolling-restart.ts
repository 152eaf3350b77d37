import { parts, type View } from '@naru/cli-kit'
import { examples, type OptionsOf } from '@naru/cli-kit/program'
import { type BrokerRestart, restartBroker, restartOrder } from '../broker-restart.ts'
import { demoCommand } from '../demo-command.ts'
import { runDemo } from '../demo-context.ts'
import {
  type DemoReport,
  finishReport,
  formatAudit,
  recordFields,
  tableLine,
} from '../demo-report.ts'

interface RestartReport extends DemoReport {
  readonly restarts: readonly BrokerRestart[]
}

const restartView: View<BrokerRestart> = {
  kind: 'BrokerRestarts',
  name: ({ broker }) => String(broker),
  fields: [
    { name: 'broker', type: 'int32', value: ({ broker }) => broker },
    { name: 'stoppedMs', type: 'int32', value: ({ stoppedMs }) => stoppedMs },
    { name: 'recoveredMs', type: 'int32', value: ({ recoveredMs }) => recoveredMs },
    { name: 'stallMs', type: 'int32', value: ({ stallMs }) => stallMs },
  ],
}

const view: View<RestartReport> = {
  kind: 'RollingRestartReport',
  name: ({ restarts }) => String(restarts.length),
  parts: parts('restarts', restartView, ({ restarts }) => restarts),
  fields: recordFields,
}

const command = demoCommand('rolling-restart', view)
  .description('restart the brokers one at a time under load; fails on any client error')
  .addHelpText('after', examples('naru demo rolling-restart'))

/** `executable` is the path of the `naru` script, which runs the temporary brokers. */
export function withExecutable(executable: string) {
  return command.action((options) => run({ ...options, executable }))
}

/** Performs a rolling restart under load. Fails on any client error or lost record. */
async function run(
  options: OptionsOf<typeof command> & { readonly executable: string },
): Promise<void> {
  const { format } = options
  return runDemo(options, {}, async (context, printProgress) => {
    const restarts: BrokerRestart[] = []
    for (const broker of await restartOrder(context)) {
      const restart = await restartBroker(context, broker)
      printProgress(tableLine(restartView, restart, restarts.length === 0))
      restarts.push(restart)
    }
    const report = { restarts, records: await context.audit() }
    const stallMs = Math.max(...restarts.map((restart) => restart.stallMs))
    printProgress(`\nlongest write stall: ${stallMs} ms\n${formatAudit(report.records)}`)
    await finishReport(format, report, view)
  })
}
