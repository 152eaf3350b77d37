import type { CommanderError } from 'commander'
import { expect, it } from 'vitest'
import { program } from './program.ts'
import { usageFailure } from './usage-failure.ts'

async function hintFor(line: string): Promise<string | undefined> {
  const naru = program()
  const args = line.split(' ')
  const parsing = naru.parseAsync(args, { from: 'user' })
  const error = await parsing.then(
    () => undefined,
    (failed: CommanderError) => failed,
  )
  return error && usageFailure(error, naru, args).hint
}

it.each([
  ['consume orders --from-beginning', 'Use -o start to consume from the beginning'],
  ['topic create --topic orders', 'Pass the topic name as a positional argument'],
  ['topic create orders --partition 3', 'Did you mean --partitions?'],
  ['topic list --every', '`naru topic list --help` shows the usage'],
])('suggests a fix for naru %s', async (line, hint) => {
  expect(await hintFor(line)).toContain(hint)
})
