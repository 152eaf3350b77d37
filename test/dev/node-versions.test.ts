// Servers on the supported version of Node, and on a later one.
import {
  copyFileSync,
  mkdtempDisposableSync,
  readFileSync,
  readlinkSync,
  realpathSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { throughputFlags } from '@naru/runtime/v8-flags'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type NaruOptions, startNaru } from '../support/naru.ts'
import { reservePort } from '../support/reserved-ports.ts'

const timeoutMs = 280_000

function start(args: readonly string[], options: NaruOptions) {
  const started = startNaru(args, { ...options, timeoutMs })
  onTestFinished(() => void started.child.kill('SIGKILL'))
  return started
}

/** Starts and stops a broker. Returns its log, and the program and arguments that it ran with. */
async function runBroker(options: NaruOptions) {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-node-'))
  const settings = ['listeners=PLAINTEXT://127.0.0.1:0', `log.dirs=${directory.path}`]
  const args = ['start', ...settings.flatMap((setting) => ['--set', setting])]
  const { child, exited, until } = start(args, options)
  await until('broker-ready')
  const command = commandOf(child.pid)
  const program = readlinkSync(`/proc/${child.pid}/exe`)
  child.kill('SIGTERM')
  return { log: (await exited).stdout, command, program }
}

const commandOf = (pid?: number) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')

describe('on the Node that is tested', { tags: 'procfs' }, () => {
  it('a broker gets its V8 flags, and no warning', async () => {
    const { log, command } = await runBroker({})
    expect(command).toEqual(expect.arrayContaining(['--expose-gc', ...throughputFlags]))
    expect(log).not.toContain('node-not-tested')
  })
})

describe('on a Node that is not tested', { tags: 'procfs' }, () => {
  // This process's Node pretends to be a later version, and a copy of it serves as the tested one.
  const bin = mkdtempDisposableSync(join(realpathSync(tmpdir()), 'naru-node-'))
  const tested = join(bin.path, 'node')
  beforeAll(() => copyFileSync(process.execPath, tested))
  afterAll(() => bin.remove())
  const preload = `if (process.execPath === ${JSON.stringify(process.execPath)})
    Object.defineProperty(process.versions, 'node', { value: '27.0.0' })`
  const node = [`--import=data:text/javascript,${encodeURIComponent(preload)}`]
  const env = { PATH: `${bin.path}${delimiter}${process.env['PATH']}` }

  it('`naru start` continues on one that is, with its pid and its V8 flags', async () => {
    const { log, command, program } = await runBroker({ node, env })
    expect(program).toBe(tested)
    expect(command).toEqual(expect.arrayContaining([...throughputFlags]))
    expect(log).not.toContain('node-not-tested')
  })

  it('`naru dev` runs its brokers and services on one that is', async () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-node-'))
    const flags = ['--json', '--directory', directory.path, '--port', String(await reservePort())]
    const { child, exited, until, output } = start(['dev', '-n', '1', ...flags], { node, env })
    await until('cluster-ready')
    const pids = new Set(output.stdout.matchAll(/"pid":(\d+)/g).map(([, pid]) => Number(pid)))
    expect(pids.size).toBe(2)
    for (const pid of pids) {
      expect(readlinkSync(`/proc/${pid}/exe`)).toBe(tested)
      expect(commandOf(pid)).toContain('--heap-growing-percent=50')
    }
    child.kill('SIGINT')
    expect((await exited).code).toBe(0)
  })
})
