// Runs `npm run bench -- applications` briefly. Performance is never asserted.
import { execFile } from 'node:child_process'
import { mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'
import { isPrepared } from '../support/example-programs.ts'
import { naru } from '../support/naru.ts'
import { root } from '../support/sources.ts'

const sources = `${root}/packages/tools/bench/src`
const timeoutMs = 600_000
const bench = (...args: string[]) =>
  naru(['applications', ...args], { script: `${sources}/main.ts`, timeoutMs })

describe.runIf(isPrepared('go'))('with Go', { timeout: timeoutMs }, () => {
  it('passes the unit tests of the Go program', async () => {
    await promisify(execFile)('go', ['-C', `${sources}/libraries/go`, 'test', './applications'])
  })

  it('measures transactions and TLS, and traces every measured record', async () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-traces-'))
    const length = '--rounds 1 --no-warm-up --ramp-up 100ms --duration 500ms'.split(' ')
    const search = '--p99 110ms --step 440ms'.split(' ')
    const output = ['--trace', directory.path, '--json']
    const result = await bench('--rows', 'transactions,tls', ...length, ...search, ...output)
    expect(result.code, result.stderr).toBe(0)
    const metrics = ['median', 'p99', 'max', 'broker CPU', 'sustainable rate']
    expect(JSON.parse(result.stdout).items).toMatchObject(
      ['transactions', 'tls'].flatMap((row) =>
        metrics.map((metric) => ({ row, metric, rounds: [expect.any(Number)] })),
      ),
    )
    const recordsIn = (file: string) =>
      readFileSync(join(directory.path, file), 'utf8').match(/^\d/gm)?.length
    expect(readdirSync(directory.path).map(recordsIn)).toEqual([1000, 1000])
  })
})

it.each([
  ['--rows transactions --p99 100ms', '--p99 must exceed the 105 ms that transactions waits'],
  ['--p99 1s', '--step must be >= 4000 ms'],
  ['--rows quiet --measure rate', 'The row quiet measures only latency'],
  ['--no-working-tree --against localhost:1', 'No cluster can run the row bulk-tls'],
])('rejects %s', { timeout: timeoutMs }, async (args, message) => {
  expect(await bench(...args.split(' '))).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message),
  })
})
