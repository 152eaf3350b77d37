import {
  exitCodes,
  exitCodesText,
  Failure,
  failureDocument,
  failureText,
  print,
  setColor,
  styled,
  terminateWithWrapper,
} from '@naru/cli-kit'
import { Command, CommanderError, Help, Option } from 'commander'
import { views } from './command-views.ts'
import { formatHelp } from './format-help.ts'
import { requireCommand, resolveCommand, usageFailure } from './usage-failure.ts'

/** Creates a root command with the shared help style and global options. */
export function createProgram(name: string): Command {
  return new Command(name)
    .configureHelp({
      showGlobalOptions: true,
      styleTitle: (text) => styled('bold', text),
      // Omit `[options]`, which every command has.
      subcommandTerm: (command) => new Help().subcommandTerm(command).replace(' [options]', ''),
      minWidthToWrap: 20,
    })
    .configureOutput({ outputError: () => {} })
    .exitOverride()
    .on('option:color', setColor)
    .addOption(
      new Option('--color <when>', 'colorize output')
        .choices(['auto', 'always', 'never'])
        .default('auto'),
    )
    .addHelpText('after', `\n${exitCodesText}`)
}

/** Runs the command that `args` select, reports its failure and sets the exit code. */
export async function runProgram(program: Command, args: readonly string[]): Promise<void> {
  exitOnClosedPipe()
  terminateWithWrapper()
  try {
    const isFormatHelp = /(^| )--format[= ]help( |$)/.test(args.join(' '))
    const helpTarget = isFormatHelp ? views.get(resolveCommand(program, args).command) : undefined
    if (helpTarget !== undefined)
      await print(formatHelp((await helpTarget.load()).view, helpTarget.allowed))
    else if (args.length === 0) program.outputHelp()
    else if (args[0] === 'help') requireCommand(program, args.slice(1)).outputHelp()
    else await program.parseAsync(args, { from: 'user' })
  } catch (error) {
    await reportFailure(program, args, error)
  }
}

async function reportFailure(
  program: Command,
  args: readonly string[],
  error: unknown,
): Promise<void> {
  if (error instanceof CommanderError && error.exitCode === 0) return
  // A missing subcommand, as in `naru topic`: commander has already printed the help.
  if (error instanceof CommanderError && error.code === 'commander.help') {
    process.exitCode = exitCodes.usage
    return
  }
  const failure = error instanceof CommanderError ? usageFailure(error, program, args) : error
  if (!(failure instanceof Failure)) throw failure
  process.exitCode = failure.exitCode
  if (isJsonOutput(program, args) && !failure.isInDocument) await print(failureDocument(failure))
  process.stderr.write(failureText(failure))
}

function isJsonOutput(program: Command, args: readonly string[]): boolean {
  if (/(^| )--format[= ](nd)?json( |$)/.test(args.join(' '))) return true
  return args.includes('--json') && views.has(resolveCommand(program, args).command)
}

/** A closed pipe (`naru consume t | head`) is not an error. */
function exitOnClosedPipe(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE') throw error
      process.exit(process.exitCode ?? exitCodes.ok)
    })
  }
}
