import { formats } from '@naru/cli-kit'
import { installOptionalPackages } from '@naru/launcher/optional-packages'
import { type Command, Option } from 'commander'
import {
  addClientConfig,
  type CommandLoader,
  defineCommand,
  examples,
  timeoutOption,
} from './command-views.ts'
import { collect, integer } from './options.ts'

/** Adds to the `connect` command of the service table. */
export function addConnectCommands(naru: Command): void {
  const connect = naru.commands.find((command) => command.name() === 'connect') as Command
  connect.description(
    'connectors: start, run, create, validate, list, status, pause, stop, resume, restart, delete',
  )
  connect
    .command('run <file>')
    .description('run one connector in this process, from a JSON or properties file')
    .option('-b, --bootstrap <host:port>', 'brokers to connect to (default: localhost:9092)')
    .option('--port <port>', 'port for /metrics and /healthz', integer('--port', 0, 65_535))
    .option('-c, --config <file>', 'worker config file in properties format')
    .option('--set <key=value>', 'worker config override; may be repeated', collect, [])
    .addHelpText('after', examples('naru connect run orders.json'))
    .action(async (file, options) => {
      installOptionalPackages()
      await (await import('../commands/connect-run.ts')).run(file, options)
    })
  addClusterCommands(connect)
}

function addClusterCommands(connect: Command): void {
  const define = (usage: string, description: string, load: CommandLoader, ...lines: string[]) => {
    const url = new Option('--url <url>', 'URL of a worker')
      .env('CONNECT_URL')
      .default('http://localhost:8083')
    const command = connect
      .command(usage)
      .description(description)
      .addOption(url)
      .addOption(timeoutOption())
    return defineCommand(
      addClientConfig(command),
      formats,
      load,
      lines.map((line) => `naru connect ${line}`),
    )
  }
  const change = (action: 'pause' | 'resume' | 'stop' | 'restart') => async () =>
    (await import('../commands/connect-change.ts')).changeCommand(action)

  define(
    'create <file>',
    'create a connector from a JSON or properties file',
    () => import('../commands/connect-create.ts'),
    'create orders.json',
  ).option('--update', 'replace the config if the connector exists')
  define(
    'validate <file>',
    'check a connector config without creating it',
    () => import('../commands/connect-validate.ts'),
    'validate orders.json',
  )
  define('list', 'list connectors', () => import('../commands/connect-list.ts'), 'list')
  define(
    'status <name>',
    'show the tasks of a connector; exits with 10 if one has failed',
    () => import('../commands/connect-status.ts'),
    'status orders',
  )
  define('pause <name>', 'pause a connector', change('pause'), 'pause orders')
  define(
    'stop <name>',
    'stop a connector, so that its offsets can be changed',
    change('stop'),
    'stop orders',
  )
  define('resume <name>', 'resume a paused or stopped connector', change('resume'), 'resume orders')
  define(
    'restart <name>',
    'restart the tasks of a connector',
    change('restart'),
    'restart orders --only-failed',
  ).option('--only-failed', 'restart only the failed tasks')
  define(
    'delete <name>',
    'delete a connector; its offsets remain',
    () => import('../commands/connect-delete.ts'),
    'delete orders --yes',
  )
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
}
