import { abortable } from '@naru/async'
import { pluralize } from '@naru/base'
import { Failure, parts, successLine, type View } from '@naru/cli-kit'
import { examples, integer, type OptionsOf } from '@naru/cli-kit/program'
import { demoCommand } from '../demo-command.ts'
import { printReport } from '../demo-report.ts'
import { type Fault, faultView } from '../faults.ts'
import { injectFaults } from '../jobs/fault-round.ts'
import { JobQueue } from '../jobs/job-queue.ts'
import type { JobAudit } from '../jobs/ledger.ts'
import { workerCount } from '../jobs/worker-pool.ts'
import { withDemoCluster } from '../run-demo.ts'

const view: View<JobAudit & { readonly faults: readonly Fault[] }> = {
  kind: 'QueueReport',
  name: ({ jobs }) => String(jobs),
  parts: parts('faults', faultView, ({ faults }) => faults),
  fields: [
    { name: 'jobs', type: 'int32', value: ({ jobs }) => jobs },
    { name: 'completed', type: 'int32', value: ({ completed }) => completed },
    { name: 'repeated', type: 'int32', value: ({ repeated }) => repeated },
    { name: 'deadLettered', type: 'int32', value: ({ deadLettered }) => deadLettered },
    { name: 'poison', type: 'int32', value: ({ poison }) => poison },
    { name: 'unaccounted', type: 'int32[]', value: ({ unaccounted }) => unaccounted },
  ],
}

const command = demoCommand('queue', view)
  .description('run jobs while killing workers and brokers; fails if one is unaccounted for')
  .option('--rounds <n>', 'number of rounds of three kills', integer('--rounds', 1, 10_000), 3)
  .option('--accept-early', 'accept each job before it is done, to see the audit fail')
  .addHelpText('after', examples('naru demo queue', 'naru demo queue --rounds 1 --accept-early'))

/** `executable` is the path of the `naru` script, which runs the temporary brokers. */
export function withExecutable(executable: string) {
  return command.action((options) => run({ ...options, executable }))
}

/** Runs jobs while workers and brokers are killed. Fails unless each is done or dead-lettered. */
function run(options: OptionsOf<typeof command> & { readonly executable: string }): Promise<void> {
  const { rounds, acceptEarly: acceptsEarly = false, format } = options
  return withDemoCluster(options, {}, async (demo) => {
    const { cluster, client, resources, printProgress, signal } = demo
    const { bootstrap, commandConfig, control } = cluster
    const settings = { bootstrap, commandConfig, name: resources.name, acceptsEarly }
    await using queue = await JobQueue.open(client, resources, settings)
    printProgress(`${workerCount} workers · slow and poison jobs\n\n`)
    const faults: Fault[] = []
    const scenario = async () => {
      for (let round = 1; round <= rounds; round++) {
        for await (const fault of injectFaults({ client, control, queue }, round)) {
          printProgress(`killed ${fault.killed} · next job started in ${fault.resumedMs} ms\n`)
          faults.push(fault)
        }
      }
      return queue.audit()
    }
    const audit = await abortable(scenario(), signal)
    const counts = [
      pluralize(audit.jobs, 'job'),
      `${audit.completed} completed (${audit.repeated} more than once)`,
      `${audit.deadLettered} dead-lettered (of ${audit.poison} poison)`,
      `${audit.unaccounted.length} unaccounted for`,
    ]
    printProgress(`\n${counts.join(' · ')}\n`)
    await printReport(format, { ...audit, faults }, view, findViolation(audit, acceptsEarly))
    printProgress(successLine('every job was completed or dead-lettered'))
  })
}

function findViolation({ unaccounted }: JobAudit, acceptsEarly: boolean): Failure | undefined {
  if (unaccounted.length === 0) return undefined
  const count = pluralize(unaccounted.length, 'job')
  const message = `Job audit failed: ${count} neither completed nor dead-lettered, such as job ${unaccounted[0]}`
  const hint = acceptsEarly
    ? 'A job that is accepted early is lost when it fails or its worker dies'
    : undefined
  return new Failure('GUARANTEE_VIOLATED', message, { hint })
}
