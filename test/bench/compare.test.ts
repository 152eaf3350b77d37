// Runs `npm run bench -- compare` briefly. Performance is never asserted.
import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { naru, startNaru } from '../support/naru.ts'
import { isExtended } from '../support/run-length.ts'
import { root } from '../support/sources.ts'
import { baselineCommit, entryPointOf, hasGitHistory } from '../upgrades/installed-commit.ts'

const script = `${root}/packages/tools/bench/src/main.ts`
const timeoutMs = 300_000
/** A write measurement ends after its megabytes, however slow the machine is. */
const shortRun = '--rounds 1 --warm-up 1ms --pause 1ms --duration 1m --megabytes 5'.split(' ')
const aNumber = expect.any(Number)

let broker: BrokerProcess

beforeAll(async () => {
  broker = await BrokerProcess.start()
})

afterAll(() => broker[Symbol.asyncDispose]())

const temporaryDirectory = () => mkdtempDisposableSync(join(tmpdir(), 'naru-compare-'))
const clustersIn = (path: string) => readdirSync(path).filter((name) => name.includes('cluster'))

async function topicsOfBaseline(): Promise<string[]> {
  await using client = await connect(broker.bootstrap)
  return (await client.admin.listTopics()).map(({ name }) => name)
}

it('compares with a running cluster, and leaves no topics or data', {
  timeout: timeoutMs,
}, async () => {
  using directory = temporaryDirectory()
  const args = ['--against', broker.bootstrap, '--rows', '16k', ...shortRun, '--json']
  const env = { TMPDIR: directory.path }
  const { code, stdout, stderr } = await naru(['compare', ...args], { script, env, timeoutMs })
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  const measured = { baseline: aNumber, currentRounds: [aNumber], verdict: 'too few rounds' }
  const pairings = ['both flush', 'defaults', 'neither flushes']
  expect(JSON.parse(stdout).items).toMatchObject([
    ...pairings.map((pairing) => ({ pairing, unit: 'MB/s', ratio: aNumber, ...measured })),
    ...pairings.map((pairing) => ({ pairing, unit: 's/GB', ...measured })),
    { pairing: 'defaults', unit: 'MiB', baselineName: broker.bootstrap, ...measured },
  ])
  expect(await topicsOfBaseline()).toEqual([])
  expect(clustersIn(directory.path)).toEqual([])
})

it('names the row and the cluster of a rejected write', { timeout: timeoutMs }, async () => {
  const args = ['--against', broker.bootstrap, '--rows', '256k', '-c', 'max.message.bytes=1000']
  const result = await naru(['compare', ...args, ...shortRun], { script, timeoutMs })
  expect(result).toMatchObject({ code: 1, stdout: '' })
  expect(result.stderr).toMatch(/Row 256k on working tree.*MESSAGE_TOO_LARGE/)
})

it('cleans up when it is interrupted', { timeout: timeoutMs }, async () => {
  using directory = temporaryDirectory()
  const args = ['compare', '--against', broker.bootstrap, '--rows', 'latency', '--warm-up', '1h']
  const { child, exited } = startNaru(args, { script, env: { TMPDIR: directory.path }, timeoutMs })
  await eventually('the warm-up has begun', async () => (await topicsOfBaseline())[0], timeoutMs)
  expect(clustersIn(directory.path)).toHaveLength(1)
  child.kill('SIGINT')
  expect(await exited).toMatchObject({ code: 130, stdout: '' })
  expect(await topicsOfBaseline()).toEqual([])
  expect(clustersIn(directory.path)).toEqual([])
})

describe.runIf(hasGitHistory)('with the Git history', () => {
  beforeAll(() => entryPointOf(baselineCommit))

  it('compares with a commit', { timeout: timeoutMs }, async () => {
    const rows = isExtended ? [] : ['--rows', 'latency,failover']
    const length = [...shortRun, '--duration', '500ms', '--failover-topics', '2']
    const args = ['compare', baselineCommit, ...rows, ...length, '--markdown']
    const { code, stdout, stderr } = await naru(args, { script, timeoutMs })
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    expect(stdout).toMatch(RegExp(`\\| ${baselineCommit} \\| working tree \\(\\w{8}(, dirty)?\\) `))
    expect(stdout).not.toContain('both flush')
    expect(stdout).toMatch(/killing the controller, 20 partitions \(ms\) \| defaults \| \d/)
    expect(stdout).toMatch(/^\| Median latency \(ms\) \| defaults \| \d.* \| [\d.]+x \|/m)
  })
})
