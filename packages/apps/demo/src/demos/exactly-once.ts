import { abortable } from '@naru/async'
import { pluralize } from '@naru/base'
import { Failure, parts, successLine, type View } from '@naru/cli-kit'
import { examples, integer, type OptionsOf } from '@naru/cli-kit/program'
import { Bank, type BankAudit } from '../bank/bank.ts'
import { injectFaults } from '../bank/fault-round.ts'
import { accountCount } from '../bank/ledger.ts'
import { demoCommand } from '../demo-command.ts'
import { printReport } from '../demo-report.ts'
import { type Fault, faultView } from '../faults.ts'
import { withDemoCluster } from '../run-demo.ts'

const view: View<BankAudit & { readonly faults: readonly Fault[] }> = {
  kind: 'ExactlyOnceReport',
  name: ({ transfers }) => String(transfers),
  parts: parts('faults', faultView, ({ faults }) => faults),
  fields: [
    { name: 'transfers', type: 'int32', value: ({ transfers }) => transfers },
    { name: 'commits', type: 'int32', value: ({ commits }) => commits },
    { name: 'wrongBalances', type: 'object[]', value: ({ wrongBalances }) => wrongBalances },
  ],
}

const command = demoCommand('exactly-once', view)
  .description('transfer money while killing processors and brokers; fails on a wrong balance')
  .option('--rounds <n>', 'number of rounds of three kills', integer('--rounds', 1, 10_000), 3)
  .option('--no-transactions', 'process at least once instead, to see the audit fail')
  .addHelpText(
    'after',
    examples('naru demo exactly-once', 'naru demo exactly-once --rounds 1 --no-transactions'),
  )

/** `executable` is the path of the `naru` script, which runs the temporary brokers. */
export function withExecutable(executable: string) {
  return command.action((options) => run({ ...options, executable }))
}

/** Transfers money while processors and brokers are killed. Fails if any balance is wrong. */
function run(options: OptionsOf<typeof command> & { readonly executable: string }): Promise<void> {
  const { rounds, transactions: isTransactional, format } = options
  return withDemoCluster(options, {}, async (demo) => {
    const { cluster, client, resources, printProgress, signal } = demo
    const { bootstrap, commandConfig, control } = cluster
    const settings = { bootstrap, commandConfig, name: resources.name, isTransactional }
    await using bank = await Bank.open(client, resources, settings)
    const mode = isTransactional ? 'with transactions' : 'without transactions'
    printProgress(`${accountCount} accounts · ${bank.processors.length} processors ${mode}\n\n`)
    const faults: Fault[] = []
    const scenario = async () => {
      for (let round = 1; round <= rounds; round++) {
        for await (const fault of injectFaults(bank, control, round)) {
          printProgress(`killed ${fault.killed} · commits resumed in ${fault.resumedMs} ms\n`)
          faults.push(fault)
        }
      }
      return bank.audit()
    }
    const audit = await abortable(scenario(), signal)
    const counts = [
      pluralize(audit.transfers, 'transfer'),
      pluralize(audit.commits, 'commit'),
      pluralize(audit.wrongBalances.length, 'wrong balance'),
    ]
    printProgress(`\n${counts.join(' · ')}\n`)
    await printReport(format, { ...audit, faults }, view, findViolation(audit, isTransactional))
    printProgress(successLine('every transfer was applied exactly once'))
  })
}

function findViolation(
  { wrongBalances }: BankAudit,
  isTransactional: boolean,
): Failure | undefined {
  const [first] = wrongBalances
  if (first === undefined) return undefined
  const message = `Balance audit failed: account ${first.account} has ${first.actual}, expected ${first.expected}`
  const hint = isTransactional
    ? undefined
    : 'Without transactions, a restarted processor applies some transfers twice'
  return new Failure('GUARANTEE_VIOLATED', message, { hint })
}
