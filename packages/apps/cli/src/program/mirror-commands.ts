import { formats } from '@naru/cli-kit'
import { type Command, Option } from 'commander'
import {
  addClientConfig,
  type CommandLoader,
  defineCommand,
  timeoutOption,
} from './command-views.ts'

interface Subcommand {
  readonly usage: string
  readonly description: string
  readonly load: CommandLoader
  readonly example: string
  /** Default: 1. */
  readonly timeoutMinutes?: number
}

const list = (text: string) => text.split(',').filter((entry) => entry !== '')

const sourceConfigOption = () =>
  new Option('--source-config <file>', 'client properties for the source, read by each worker')

/** Adds to the `mirror` command of the service table. */
export function addMirrorCommands(naru: Command): void {
  const mirror = naru.commands.find((command) => command.name() === 'mirror') as Command
  mirror.description(
    'mirrors: start, create, add, remove, status, verify, promote, reverse, delete',
  )
  addDefinitionCommands(mirror)
  addProgressCommands(mirror)
}

function addDefinitionCommands(mirror: Command): void {
  const change = (action: 'add' | 'remove') => async () =>
    (await import('../commands/mirror-topics.ts')).topicsCommand(action)
  define(mirror, {
    usage: 'create <name>',
    description: "copy topics from another cluster to the workers' cluster",
    load: () => import('../commands/mirror-create.ts'),
    example: "create legacy --source kafka:9092 --topics 'orders,payments-*'",
  })
    .requiredOption('--source <host:port>', 'brokers of the source cluster')
    .requiredOption('--topics <patterns>', 'comma-separated names; * matches any text', list)
    .addOption(
      new Option('--mode <mode>', 'keep names and offsets, or copy TOPIC to NAME.TOPIC')
        .choices(['preserve', 'prefixed'])
        .default('preserve'),
    )
    .option('--groups <patterns>', 'groups whose offsets are copied (default: *)', list)
    .option(
      '--include <list>',
      'any of acls, quotas and schemas (default: all, unless prefixed)',
      list,
    )
    .addOption(sourceConfigOption())
  define(mirror, {
    usage: 'add <name> <topics...>',
    description: 'add topics to a mirror',
    load: change('add'),
    example: 'add legacy invoices',
  })
  define(mirror, {
    usage: 'remove <name> <topics...>',
    description: 'stop copying topics; their copies remain',
    load: change('remove'),
    example: 'remove legacy invoices',
  })
  define(mirror, {
    usage: 'delete <name>',
    description: 'delete a mirror; its copies remain',
    load: () => import('../commands/mirror-delete.ts'),
    example: 'delete legacy --yes',
  })
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
}

function addProgressCommands(mirror: Command): void {
  define(mirror, {
    usage: 'status [name]',
    description: 'show the lag of each topic; exits with 10 if copying has failed',
    load: () => import('../commands/mirror-status.ts'),
    example: 'status legacy --wait',
  }).option('--wait', 'wait until the lag is 0 or copying has failed')
  define(mirror, {
    usage: 'verify <name> [topics...]',
    description: 'compare the records in both clusters; exits with 10 if they differ',
    load: () => import('../commands/mirror-verify.ts'),
    example: 'verify legacy orders',
    timeoutMinutes: 24 * 60,
  })
  define(mirror, {
    usage: 'promote <name> [topics...]',
    description: 'stop copying topics that have caught up, and make them writable',
    load: () => import('../commands/mirror-promote.ts'),
    example: 'promote legacy orders --yes',
  })
    .option('--force', 'promote even if records are missing or the source is unreachable')
    .option(
      '--keep-groups <patterns>',
      'groups that keep the offsets that they have on the target',
      list,
    )
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'only check that the topics have caught up')
  define(mirror, {
    usage: 'reverse <name> [topics...]',
    description: "fail back: copy promoted topics to their former source, the workers' cluster",
    load: () => import('../commands/mirror-reverse.ts'),
    example: 'reverse dr --source standby:9092 --url http://old-primary:8084 --dry-run',
    timeoutMinutes: 5,
  })
    .requiredOption('--source <host:port>', 'brokers of the cluster that has promoted the topics')
    .addOption(sourceConfigOption())
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'count the records that would be saved and truncated')
}

function define(mirror: Command, subcommand: Subcommand): Command {
  const { usage, description, load, example, timeoutMinutes = 1 } = subcommand
  const url = new Option('--url <url>', 'URL of a worker')
    .env('MIRROR_URL')
    .default('http://localhost:8084')
  const command = mirror
    .command(usage)
    .description(description)
    .addOption(url)
    .addOption(timeoutOption().default(timeoutMinutes * 60_000, `${timeoutMinutes}m`))
  return defineCommand(addClientConfig(command), formats, load, [`naru mirror ${example}`])
}
