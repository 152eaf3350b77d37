// The unit tests of the Python and Go libraries, and their API reports.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { clientReports } from '../../dev/api/clients.ts'
import { exampleEnvironment, isPrepared } from '../support/example-programs.ts'
import { run } from '../support/run.ts'
import { isExtended } from '../support/run-length.ts'
import { root } from '../support/sources.ts'

/** CI must not pass for want of a toolchain. */
const has = (language: 'go' | 'python') => process.env['CI'] === 'true' || isPrepared(language)

it.runIf(has('python'))('the Python library passes its tests', async () => {
  // If they hang, SIGABRT makes the fault handler print the stacks of their threads.
  const python = ['--signal=ABRT', '240', 'python', '-X', 'faulthandler']
  const args = ['-m', 'unittest', 'discover', '--verbose', join(root, 'clients/python/tests')]
  await run('timeout', [...python, ...args], { env: exampleEnvironment(''), timeoutMs: 280_000 })
})

it.runIf(has('go'))('the Go library passes its tests', async () => {
  // The race detector needs a C compiler, and triples the time.
  const race = isExtended ? ['-race'] : []
  const args = ['-C', join(root, 'clients/go'), 'test', '-timeout=10m', ...race, '.']
  expect(await run('go', args, { timeoutMs: 900_000 })).toMatch(/^ok/)
})

it.runIf(has('python') && has('go'))('both match their reports in api/', async () => {
  for (const [path, report] of await clientReports()) {
    const stored = readFileSync(join(root, path), 'utf8')
    expect(report, 'if the change is intended, run npm run api').toBe(stored)
  }
})
