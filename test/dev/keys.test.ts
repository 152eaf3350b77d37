// Tests the key bindings of `naru dev` on a pseudo-terminal.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { leasePorts } from '@naru/launcher'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { startNaruOnTerminal } from '../support/naru.ts'

let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'naru-dev-keys-'))
})

afterEach(() => {
  rmSync(directory, { recursive: true, force: true })
})

it('kills a broker, shows the resulting events, restarts it and quits', async () => {
  const args = [
    'dev',
    '--no-console',
    '--directory',
    directory,
    '--port',
    String((await leasePorts(3)).basePort),
  ]
  const { child, exited, until, output } = startNaruOnTerminal(args, { timeoutMs: 100_000 })
  const press = (keys: string) => child.stdin.write(keys)
  await until('k kill a broker')
  press('k')
  await until('broker 1 was killed; other brokers are still running')
  await until('broker 1      fenced')
  press('e')
  await until('events hidden')
  press('r')
  await until('broker 1 is ready again')
  // The dashboard shows the same events on the alternate screen.
  press('t')
  await until('Healthy: leader')
  press('k')
  await until('broker 2      fenced')
  press('t')
  press('k')
  await until('broker 3 was killed')
  press('k')
  await until('broker 1 is the last one')
  press('q')
  expect(await exited).toMatchObject({ code: 0 })
  expect(output.stdout).toContain('stopped; data is preserved')
  expect(output.stdout).not.toContain('broker 2 was killed')
}, 120_000)
