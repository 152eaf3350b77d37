import type { CommanderError, CommandUnknownOpts } from '@commander-js/extra-typings'
import { type Failure, usageError } from '../failure.ts'
import { suggestion } from '../suggestion.ts'

/** Hints for options that users know from Apache Kafka's tools and other CLIs. */
const foreignOptionHints: Readonly<Record<string, string>> = {
  '--from-beginning': 'Use -o start to consume from the beginning',
  '--max-messages': 'Use -n to limit the number of records',
  '--replication-factor': 'Use --replicas to set the replication factor',
  '--topic': 'Pass the topic name as a positional argument',
  '-o': 'Use --format to select the output format, as in --format json',
}

/** Converts a commander error to a `Failure`. */
export function usageFailure(
  error: CommanderError,
  program: CommandUnknownOpts,
  args: readonly string[],
): Failure {
  const [first = '', suggestion = ''] = error.message.replace(/^error: /, '').split('\n')
  const message = first.charAt(0).toUpperCase() + first.slice(1)
  const nearest = /^\((.*)\)$/.exec(suggestion)?.[1]
  const optionHint = foreignOptionHints[/^unknown option '([^']*)'/.exec(first)?.[1] ?? '']
  const { path } = resolveCommand(program, args)
  return usageError(message, optionHint ?? nearest ?? `\`${path} --help\` shows the usage`)
}

/** Resolves the subcommand that the arguments select. */
export function resolveCommand(
  program: CommandUnknownOpts,
  args: readonly string[],
): { command: CommandUnknownOpts; path: string } {
  let command = program
  let path = program.name()
  for (const arg of args) {
    const next = command.commands.find((child) => child.name() === arg)
    if (next === undefined) continue
    command = next
    path = `${path} ${arg}`
  }
  return { command, path }
}

/** Resolves the target of `naru help topic create`. Throws on an unknown command. */
export function requireCommand(
  program: CommandUnknownOpts,
  args: readonly string[],
): CommandUnknownOpts {
  return args.reduce((parent, arg) => {
    const names = parent.commands.map((child) => child.name())
    const command = parent.commands.find((child) => child.name() === arg)
    if (command !== undefined) return command
    const hint = suggestion(arg, names, `Available commands: ${names.join(', ')}`)
    throw usageError(`Unknown command '${arg}'`, names.length === 0 ? undefined : hint)
  }, program)
}
