import { parts, type View } from '@naru/cli-kit'
import { type BrokerRestart, restartBroker, restartOrder } from '../broker-restart.ts'
import {
  type DemoReport,
  finishReport,
  formatAudit,
  recordFields,
  tableLine,
} from '../demo-report.ts'
import { type DemoOptions, runDemo } from '../run-demo.ts'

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

export const view: View<RestartReport> = {
  kind: 'RollingRestartReport',
  name: ({ restarts }) => String(restarts.length),
  parts: parts('restarts', restartView, ({ restarts }) => restarts),
  fields: recordFields,
}

/** Performs a rolling restart under load. Fails on any client error or lost record. */
export async function run(options: DemoOptions): Promise<void> {
  const { format } = options
  return runDemo(options, async (context, printProgress) => {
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
