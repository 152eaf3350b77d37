import { type Command, CommanderError } from 'commander'
import { exitCodes } from './exit-codes.ts'
import { Failure, failureText } from './failure.ts'
import { failureDocument, print } from './output/output.ts'
import { views } from './program/command-views.ts'
import { formatHelp } from './program/format-help.ts'
import { program } from './program/program.ts'
import { commandAt, commandNamed, usageFailure } from './program/usage-failure.ts'
import { terminateWithWrapper } from './wrapper-watch.ts'

/** Everything that a command throws ends here. */
async function main(words: readonly string[]): Promise<void> {
  const naru = program()
  try {
    const isFormatHelp = /(^| )--format[= ]help( |$)/.test(words.join(' '))
    const asked = isFormatHelp ? views.get(commandAt(naru, words).command) : undefined
    if (asked !== undefined) await print(formatHelp((await asked.load()).view, asked.allowed))
    else if (words.length === 0) naru.outputHelp()
    else if (words[0] === 'help') commandNamed(naru, words.slice(1)).outputHelp()
    else await naru.parseAsync(words, { from: 'user' })
  } catch (error) {
    await fail(naru, words, error)
  }
}

async function fail(naru: Command, words: readonly string[], error: unknown): Promise<void> {
  if (error instanceof CommanderError && error.exitCode === 0) return
  // `naru topic` without a command: commander has printed the help.
  if (error instanceof CommanderError && error.code === 'commander.help') {
    process.exitCode = exitCodes.usage
    return
  }
  const failure = error instanceof CommanderError ? usageFailure(error, naru, words) : error
  if (!(failure instanceof Failure)) throw failure
  process.exitCode = failure.exitCode
  if (isForMachine(naru, words) && !failure.isInDocument) await print(failureDocument(failure))
  process.stderr.write(failureText(failure))
}

function isForMachine(naru: Command, words: readonly string[]): boolean {
  if (/(^| )--format[= ](nd)?json( |$)/.test(words.join(' '))) return true
  return words.includes('--json') && views.has(commandAt(naru, words).command)
}

// The reader has gone (`naru consume t | head`), which is no error.
for (const stream of [process.stdout, process.stderr]) {
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error
    process.exit(process.exitCode ?? exitCodes.ok)
  })
}

terminateWithWrapper()
await main(process.argv.slice(2))
