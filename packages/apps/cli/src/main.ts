import { type Command, CommanderError } from 'commander'
import { exitCodes } from './exit-codes.ts'
import { Failure, failureText } from './failure.ts'
import { failureDocument, print } from './output/output.ts'
import { views } from './program/command-views.ts'
import { formatHelp } from './program/format-help.ts'
import { program } from './program/program.ts'
import { requireCommand, resolveCommand, usageFailure } from './program/usage-failure.ts'
import { terminateWithWrapper } from './wrapper-watch.ts'

/** Runs the CLI and handles all command errors. */
async function main(args: readonly string[]): Promise<void> {
  const naru = program()
  try {
    const isFormatHelp = /(^| )--format[= ]help( |$)/.test(args.join(' '))
    const helpTarget = isFormatHelp ? views.get(resolveCommand(naru, args).command) : undefined
    if (helpTarget !== undefined)
      await print(formatHelp((await helpTarget.load()).view, helpTarget.allowed))
    else if (args.length === 0) naru.outputHelp()
    else if (args[0] === 'help') requireCommand(naru, args.slice(1)).outputHelp()
    else await naru.parseAsync(args, { from: 'user' })
  } catch (error) {
    await reportFailure(naru, args, error)
  }
}

async function reportFailure(
  naru: Command,
  args: readonly string[],
  error: unknown,
): Promise<void> {
  if (error instanceof CommanderError && error.exitCode === 0) return
  // A missing subcommand, as in `naru topic`: commander has already printed the help.
  if (error instanceof CommanderError && error.code === 'commander.help') {
    process.exitCode = exitCodes.usage
    return
  }
  const failure = error instanceof CommanderError ? usageFailure(error, naru, args) : error
  if (!(failure instanceof Failure)) throw failure
  process.exitCode = failure.exitCode
  if (isJsonOutput(naru, args) && !failure.isInDocument) await print(failureDocument(failure))
  process.stderr.write(failureText(failure))
}

function isJsonOutput(naru: Command, args: readonly string[]): boolean {
  if (/(^| )--format[= ](nd)?json( |$)/.test(args.join(' '))) return true
  return args.includes('--json') && views.has(resolveCommand(naru, args).command)
}

// A closed pipe (`naru consume t | head`) is not an error.
for (const stream of [process.stdout, process.stderr]) {
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error
    process.exit(process.exitCode ?? exitCodes.ok)
  })
}

terminateWithWrapper()
await main(process.argv.slice(2))
