import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { commandsOf, runCommands } from '../support/guide-examples.ts'
import { startNaru } from '../support/naru.ts'
import { reservePort } from '../support/reserved-ports.ts'

/** Starts one broker, and returns the function that stops it. */
async function startDev(directory: string, ...flags: string[]) {
  const common = ['-n', '1', '--no-console', '--no-json', '--directory', directory]
  const { child, exited, until } = startNaru(['dev', ...common, ...flags], { timeoutMs: 240_000 })
  onTestFinished(() => void child.kill('SIGINT'))
  await until('Press Ctrl-C to stop')
  return () => child.kill('SIGINT') && exited
}

it('naru dev --tiered moves records to its bucket, and keeps that without the flag', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru dev%-'))
  const port = await reservePort()
  const env = { NARU_BOOTSTRAP: `localhost:${port}` }
  const commands = commandsOf('docs/guides/TIERED-STORAGE.md', 'Try it').filter((line) =>
    line.includes('naru '),
  )
  const find = (pattern: string) => globSync(pattern, { cwd: directory.path })
  const log = () => readFileSync(join(directory.path, 'broker-1/broker.log'), 'utf8')

  const stop = await startDev(directory.path, '--tiered', '--port', String(port))
  await runCommands(commands.slice(0, -1), { env })
  await eventually('an upload', () => find('bucket/logs/*/0/*.segment')[0])
  await eventually('no local records', () => /"start":1000,.*segments-deleted/.exec(log())?.[0])
  await stop()

  const stopAgain = await startDev(directory.path)
  const output = await runCommands([`${commands.at(-1)} -f '%v\\n'`], { env })
  expect(output).toBe(Array.from({ length: 1_000 }, (_, index) => `${index + 1}\n`).join(''))
  expect(await stopAgain()).toMatchObject({ code: 0 })
})

it('a deleted topic is restored as the guide describes', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-dev-'))
  const port = await reservePort()
  const stop = await startDev(directory.path, '--tiered', '--port', String(port))
  const shell = { env: { NARU_BOOTSTRAP: `localhost:${port}` } }
  const commands = commandsOf('docs/guides/BACKUPS.md', 'Restore a deleted topic')
  const sleepIndex = commands.findIndex((command) => command.startsWith('sleep'))

  await runCommands(commands.slice(0, sleepIndex), shell)
  await eventually('the records are uploaded', async () => {
    const status = await runCommands(['naru storage status orders --json || true'], shell)
    return /"uploadedEnd": ?"?3/.exec(status)?.[0]
  })
  await runCommands(commands.slice(sleepIndex + 1), shell)

  const consume = "naru consume orders --group billing -n 3 -f '%o=%v '"
  expect(await runCommands([consume], shell)).toBe('0=1 1=2 2=3 ')
  await stop()
})
