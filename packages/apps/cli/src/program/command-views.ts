/** Helpers for declaring commands: connection options, output formats and examples. */

import { type Format, usageError, type View } from '@naru/cli-kit'
import { type Command, Option } from 'commander'
import { duration, outputFormat } from './options.ts'

/** A command's implementation and output schema. */
interface CommandModule {
  readonly view: View<never>
  /** Receives the positional arguments, followed by the options. */
  run(...args: never[]): Promise<void>
}

export type CommandLoader = () => Promise<CommandModule>

/** The allowed formats and the lazy module loader of each command that prints a result. */
export const views = new Map<Command, { allowed: readonly Format[]; load: CommandLoader }>()

/** Declares a command that connects to a cluster. */
export function defineClientCommand(...args: Parameters<typeof defineCommand>): Command {
  const address =
    'comma-separated host:port list (default: NARU_BOOTSTRAP, KAFKA_BOOTSTRAP_SERVERS, localhost:9092)'
  return addClientConfig(defineCommand(...args))
    .option('-b, --bootstrap <address>', address)
    .addOption(new Option('--bootstrap-server <address>', 'alias for --bootstrap'))
    .addOption(timeoutOption())
}

export function addClientConfig(command: Command): Command {
  return command
    .option('--command-config <file>', 'client properties (default: NARU_COMMAND_CONFIG)')
    .option('--profile <name>', 'use ~/.config/naru/NAME.properties (default: NARU_PROFILE)')
}

export function timeoutOption(): Option {
  return new Option('--timeout <time>', 'request timeout')
    .argParser(duration('--timeout'))
    .default(10_000, '10s')
}

export function registryOption(): Option {
  const description = 'comma-separated schema registry URLs (default: http://localhost:8081)'
  return new Option('--registry <url>', description).env('SCHEMA_REGISTRY_URL')
}

/** Declares a command that prints a result. */
export function defineCommand(
  command: Command,
  allowed: readonly Format[],
  load: CommandLoader,
  exampleLines: readonly string[],
): Command {
  views.set(command, { allowed, load })
  const text = `${allowed.join(', ')}; "help" describes the fields`
  return command
    .option('--format <format>', text, outputFormat(allowed), 'table')
    .option('--json', 'alias for --format json')
    .addHelpText('after', examples(...exampleLines))
    .hook('preAction', applyJsonFlag)
    .action(async (...args) => (await load()).run(...(args.slice(0, -1) as never[])))
}

/** Treats `--json` as `--format json`. */
function applyJsonFlag(command: Command): void {
  const { json, format } = command.opts()
  if (json !== true) return
  if (format !== 'json' && command.getOptionValueSource('format') === 'cli') {
    throw usageError(`--json and --format ${format} are mutually exclusive`, 'Use one of them')
  }
  command.setOptionValue('format', 'json')
}

export function examples(...exampleLines: readonly string[]): string {
  return `\nExamples:\n${exampleLines.map((line) => `  $ ${line}`).join('\n')}`
}
