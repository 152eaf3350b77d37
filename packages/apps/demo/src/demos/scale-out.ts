import { parts, table, type View } from '@naru/cli-kit'
import { examples, type OptionsOf, resultCommand } from '@naru/cli-kit/program'
import { demoFormats } from '../demo-command.ts'
import { runDemo } from '../demo-context.ts'
import { type DemoReport, finishReport, formatAudit, recordFields } from '../demo-report.ts'
import { type ScalingStep, scaleIn, scaleOut } from '../scaling-steps.ts'

interface ScaleOutReport extends DemoReport {
  readonly steps: readonly ScalingStep[]
}

const stepView: View<ScalingStep> = {
  kind: 'ScalingSteps',
  name: ({ brokers }) => String(brokers.length),
  fields: [
    { name: 'brokers', type: 'int32[]', value: ({ brokers }) => brokers },
    { name: 'replicas', type: 'int32[]', value: ({ replicas }) => replicas },
    { name: 'leaders', type: 'int32[]', value: ({ leaders }) => leaders },
    { name: 'voters', type: 'int32[]', value: ({ voters }) => voters },
    { name: 'killed', type: 'int32', value: ({ killed }) => killed },
  ],
}

const view: View<ScaleOutReport> = {
  kind: 'ScaleOutReport',
  name: ({ steps }) => String(steps.length),
  parts: parts('steps', stepView, ({ steps }) => steps),
  fields: recordFields,
}

const shape = { partitions: 30, valueBytes: 1_024, backlog: 10_000 }
const spareIds = [4, 5]
/** Two of the original brokers, so that their votes have to be handed over. */
const leavingIds = [1, 2]

const command = resultCommand('scale-out', view, demoFormats)
  .description('go from 3 to 5 to 3 temporary brokers under load; fails on a lost record')
  .option('--kill', 'also kill a broker (SIGKILL) during each round of moves')
  .option('--secure', 'give the brokers TLS, SASL and ACLs')
  .addHelpText('after', examples('naru demo scale-out', 'naru demo scale-out --kill'))

/** `executable` is the path of the `naru` script, which runs the temporary brokers. */
export function withExecutable(executable: string) {
  return command.action((options) => run({ ...options, executable }))
}

/** Goes from 3 to 5 to 3 brokers under load. Fails on any client error or lost record. */
function run(options: OptionsOf<typeof command> & { readonly executable: string }): Promise<void> {
  const { format, kill: isKilling = false } = options
  const reason = 'this demo moves all partitions and removes brokers'
  const temporary = { reason, spareIds, isSecure: options.secure === true }
  return runDemo(options, { temporary, shape }, async (context, print) => {
    const grown = await scaleOut(context, { nodeIds: spareIds, isKilling, print })
    print('\n')
    const shrunk = await scaleIn(context, { nodeIds: leavingIds, isKilling, print })
    await context.load.waitForAcks(shape.partitions)
    const report = { steps: [grown, shrunk], records: await context.audit() }
    print(`\n${table(stepView, report.steps, 'table')}\n${formatAudit(report.records)}`)
    await finishReport(format, report, view)
  })
}
