/** Self-verifying demos that kill or restart brokers under load and check for data loss. */
import type { View } from '@naru/cli-kit'
import { failoverFaults, failoverTargets } from '@naru/demo/failover-target'
import { type Command, Option } from 'commander'
import { executable } from '../executable.ts'
import { addClientConfig, type CommandLoader, defineCommand } from './command-views.ts'
import { integer } from './options.ts'

const formats = ['table', 'json', 'tsv'] as const
const secureDescription = 'give the temporary brokers TLS, SASL and ACLs'

export function addDemos(naru: Command): void {
  const demo = naru
    .command('demo')
    .description('inject faults: failover, rolling-restart, exactly-once, pipeline, scale-out')
  const failover = demoLoader(() => import('@naru/demo/failover'))
  const command = demo
    .command('failover')
    .description('kill or pause brokers under load; fails when an acknowledged record is lost')
    .option('--rounds <n>', 'number of failovers', integer('--rounds', 1, 10_000), 1)
    .addOption(
      new Option('--target <role>', 'broker to fail').choices(failoverTargets).default('leader'),
    )
    .addOption(
      new Option('--fault <kind>', 'SIGKILL, or SIGSTOP to imitate a dead host')
        .choices(failoverFaults)
        .default('kill'),
    )
  defineDemo(addSecurity(command), failover, [
    'naru demo failover',
    'naru demo failover --fault pause',
    'naru demo failover --secure',
    'naru demo failover --rounds 20 --target both',
    'naru demo failover -b localhost:9092 --format json',
  ])

  const restart = demoLoader(() => import('@naru/demo/rolling-restart'))
  const rolling = demo
    .command('rolling-restart')
    .description('restart the brokers one at a time under load; fails on any client error')
  defineDemo(addSecurity(rolling), restart, ['naru demo rolling-restart'])

  const exactlyOnce = demo
    .command('exactly-once')
    .description('transfer money while killing processors and brokers; fails on a wrong balance')
    .option('--rounds <n>', 'number of rounds of three kills', integer('--rounds', 1, 10_000), 3)
    .option('--no-transactions', 'process at least once instead, to see the audit fail')
  defineDemo(
    exactlyOnce,
    demoLoader(() => import('@naru/demo/exactly-once')),
    ['naru demo exactly-once', 'naru demo exactly-once --rounds 1 --no-transactions'],
  )

  const pipeline = demo
    .command('pipeline')
    .description(
      'run flights through HTTP, SQL and Connect, and kill a broker; fails on a wrong row',
    )
  defineCommand(
    pipeline,
    formats,
    demoLoader(() => import('@naru/demo/pipeline')),
    ['naru demo pipeline'],
  )
  addScaleOut(demo)
}

function addScaleOut(demo: Command): void {
  const command = demo
    .command('scale-out')
    .description('go from 3 to 5 to 3 temporary brokers under load; fails on a lost record')
    .option('--kill', 'also kill a broker (SIGKILL) during each round of moves')
    .option('--secure', secureDescription)
  defineCommand(
    command,
    formats,
    demoLoader(() => import('@naru/demo/scale-out')),
    ['naru demo scale-out', 'naru demo scale-out --kill'],
  )
}

function addSecurity(command: Command): Command {
  const secure = new Option('--secure', secureDescription)
  return addClientConfig(command).addOption(secure.conflicts(['bootstrap', 'compose']))
}

function defineDemo(
  command: Command,
  load: CommandLoader,
  exampleLines: readonly string[],
): Command {
  const address = 'a running `naru dev` (default: 3 temporary brokers)'
  return defineCommand(command, formats, load, exampleLines)
    .option('-b, --bootstrap <address>', address)
    .option('--compose', 'use the containers of docker-compose.yml (at localhost:9092)')
}

/** Gives the demo the script that runs its temporary brokers. */
function demoLoader<Options>(
  load: () => Promise<{ view: View<never>; run(options: Options): Promise<void> }>,
): CommandLoader {
  return async () => {
    const { view, run } = await load()
    return { view, run: (options: Options) => run({ ...options, executable }) }
  }
}
