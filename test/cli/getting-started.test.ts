// Runs the examples of the getting-started guide verbatim.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { leasePorts } from '@naru/launcher'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { isInstalled } from '../support/installed.ts'
import { startNaru } from '../support/naru.ts'
import { root } from '../support/sources.ts'

const guide = readFileSync(join(root, 'docs/guides/GETTING-STARTED.md'), 'utf8')
let directory: string
let port: number
let launcher: ReturnType<typeof startNaru>

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'naru-readme-'))
  port = (await leasePorts(3)).basePort
  launcher = startNaru(
    ['dev', '--no-console', '--port', String(port), '--directory', directory, '--json'],
    {
      timeoutMs: 300_000,
    },
  )
  await launcher.until('cluster-ready')
})

afterAll(async () => {
  launcher.child.kill('SIGINT')
  await launcher.exited
  rmSync(directory, { recursive: true, force: true })
})

/** Returns the first code block after the given text, with the test cluster's ports substituted. */
function snippet(after: string): string {
  const from = guide.indexOf(after)
  const block = /```\w*\n([\s\S]*?)```/.exec(guide.slice(from))?.[1]
  if (from < 0 || block === undefined) throw new Error(`The guide has no code after ${after}`)
  return block.replace(/localhost:909(\d)/g, (_, last) => `localhost:${port + Number(last) - 2}`)
}

async function readValues(): Promise<string[]> {
  await using client = await connect(bootstrap())
  const values: string[] = []
  for await (const record of client.consume('greetings', { from: 'earliest', untilEnd: true })) {
    values.push(String(record.value))
  }
  return values
}

/** Runs a program from a file inside the repository, where its imports resolve. */
function run(code: string, suffix: string): string {
  const snippetDirectory = mkdtempSync(join(root, 'test', '.readme-'))
  const file = join(snippetDirectory, `snippet${suffix}`)
  try {
    writeFileSync(file, code)
    return execFileSync(process.execPath, [file], { encoding: 'utf8', timeout: 30_000 })
  } finally {
    rmSync(snippetDirectory, { recursive: true, force: true })
  }
}

it('the quick start commands print the documented output', () =>
  runTranscript('## Produce and consume'))

/** Runs the commands of a transcript in order. */
async function runTranscript(after: string): Promise<void> {
  for (const step of snippet(after).trim().split(/^\$ /m)) {
    const [command = '', ...expected] = step.trim().split('\n')
    if (command.startsWith('pkill')) process.kill(pidOf(launcher.output.stdout, 1), 'SIGKILL')
    else if (command !== '') await expectOutput(command, expected.join('\n'))
  }
}

/** Retries `describe` commands, because a leader election may still be in progress. */
async function expectOutput(command: string, expected: string): Promise<void> {
  const line = command.replace('npx naru', `"${process.execPath}" packages/apps/cli/bin/naru.js`)
  const env = { ...process.env, NARU_BOOTSTRAP: bootstrap() }
  const printed = () => execFileSync('bash', ['-c', line], { cwd: root, env, encoding: 'utf8' })
  if (!command.includes('describe')) expect(normalize(printed())).toBe(normalize(expected))
  else {
    await eventually(`${command} prints the documented output`, () =>
      normalize(printed()) === normalize(expected) ? true : undefined,
    )
  }
}

/** Returns a broker's PID from the launcher's output. */
function pidOf(events: string, nodeId: number): number {
  const line = events
    .split('\n')
    .find((entry) => entry.startsWith(`{"event":"ready","nodeId":${nodeId},`))
  return JSON.parse(line ?? '{}').pid
}

/** Masks ids and durations, which differ between runs. */
function normalize(text: string): string {
  return text
    .trim()
    .replace(/\b[\w-]{22}\b/g, 'ID')
    .replace(/\d+ ms/g, 'N ms')
}

function bootstrap(): string {
  return `localhost:${port},localhost:${port + 1}`
}

it.skipIf(!isInstalled('kcat'))('the kcat example works', async () => {
  const output = execFileSync('bash', ['-c', snippet('### kcat')], { encoding: 'utf8' })
  expect(output).toContain('from kcat')
  expect(await readValues()).toContain('from kcat')
})

it('the kafkajs example works', async () => {
  run(snippet('### kafkajs'), '.mjs')
  expect(await readValues()).toContain('from kafkajs')
})

it('the Naru client example works', () => {
  const output = run(snippet("### Naru's TypeScript client"), '.mts')
  expect(output).toContain('from naru')
})

it('the consumer group example works', () => {
  const prelude = `import { connect } from '@naru/client'
const client = await connect('${bootstrap()}')
const greet = (value: Buffer | null) => {
  console.log(String(value))
  process.exit()
}
`
  const output = run(`${prelude}${snippet('Members of a consumer group')}`, '.mts')
  expect(output).toContain('from')
})

it('the failover example loses no records', () => runTranscript('## Survive a broker failure'))
