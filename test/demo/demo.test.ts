// End-to-end tests of `naru demo`, which kills and restarts brokers and audits the records.
import { spawn } from 'node:child_process'
import {
  mkdtempDisposableSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { leasePorts } from '@naru/launcher'
import { Kafka, logLevel } from 'kafkajs'
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  onTestFinished,
} from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { useCommandHost } from '../support/command-host/index.ts'
import { eventually } from '../support/eventually.ts'
import { naru, startNaru } from '../support/naru.ts'

const hostedNaru = useCommandHost()

let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'naru-demo-test-'))
})

afterEach(() => {
  rmSync(directory, { recursive: true, force: true })
})

/** A demo takes seconds, but can take minutes when other tests load the machine. */
const maxRunMs = 200_000
const clean = { lost: [], duplicated: [], outOfOrder: [], failed: 0 }

it('kills the combined leader and controller without data loss, and cleans up', async () => {
  const args = [
    'demo',
    'failover',
    '--temporary',
    '--target',
    'both',
    '--rounds',
    '2',
    '--format',
    'json',
  ]
  const { code, stdout, stderr } = await naru(args, {
    env: { TMPDIR: directory },
    timeoutMs: maxRunMs,
  })
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  const { items, errors } = JSON.parse(stdout)
  expect(errors).toEqual([])
  const [{ rounds, acknowledged, ...audit }] = items
  expect(audit).toMatchObject(clean)
  expect(acknowledged).toBeGreaterThan(50)
  expect(rounds).toHaveLength(2)
  for (const { killed, controllerMovedTo } of rounds)
    expect([null, ...killed]).toContain(controllerMovedTo)
  for (const { killed, leader, fencedMs, electedMs, writtenMs, stallMs, recoveredMs } of rounds) {
    expect(killed).toHaveLength(1)
    expect(killed).not.toContain(leader)
    const times = [0, fencedMs, electedMs, writtenMs, recoveredMs]
    expect(times).toEqual(times.toSorted((a, b) => a - b))
    expect(stallMs).toBeGreaterThan(0)
  }
  expect(readdirSync(directory)).toEqual([])
}, 240_000)

it('pauses the combined leader and controller without data loss', async () => {
  const args = [
    'demo',
    'failover',
    '--temporary',
    '--fault',
    'pause',
    '--target',
    'both',
    '--format',
    'json',
  ]
  const env = { TMPDIR: directory }
  const { code, stdout, stderr } = await naru(args, { env, timeoutMs: maxRunMs })
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  const rounds = [{ fault: 'pause', fenceReason: 'session timeout' }]
  expect(JSON.parse(stdout).items).toMatchObject([{ ...clean, rounds }])
  expect(readdirSync(directory)).toEqual([])
}, 240_000)

it('resumes a paused process even if the demo is killed', async () => {
  const victim = spawn('sleep', ['600'])
  const module = new URL('../../packages/kits/launcher/src/processes/pause.ts', import.meta.url)
  const script = `await (await import('${module}')).pauseProcess(${victim.pid}); process.stdin.resume()`
  const demo = spawn(process.execPath, ['--input-type=module', '--eval', script])
  onTestFinished(() => {
    for (const child of [victim, demo]) child.kill('SIGKILL')
  })
  const isStopped = () => /^State:\s+T/m.test(readFileSync(`/proc/${victim.pid}/status`, 'utf8'))
  await expect.poll(isStopped, { timeout: maxRunMs }).toBe(true)
  demo.kill('SIGKILL')
  await expect.poll(isStopped, { timeout: maxRunMs }).toBe(false)
}, 240_000)

it('exits and cleans up when interrupted during a broker restart', async () => {
  const args = ['demo', 'failover', '--temporary', '--rounds', '9']
  const { child, exited, until } = startNaru(args, {
    env: { TMPDIR: directory },
    timeoutMs: maxRunMs,
  })
  await until('    1  leader')
  // Wait until the second round has killed its broker.
  await new Promise((resolve) => setTimeout(resolve, 600))
  child.kill('SIGTERM')
  const { code, stderr } = await exited
  expect(code).toBe(130)
  expect(stderr).toContain('✗ The demo was interrupted')
  expect(readdirSync(directory)).toEqual([])
}, 240_000)

it('refuses to kill a broker that was started by hand, and ignores a remote Docker engine', async () => {
  await using broker = await BrokerProcess.start()
  const script = '#!/bin/sh\necho "$1" >> "$0.calls"; echo unix:///var/run/docker.sock\n'
  writeFileSync(join(directory, 'docker'), script, { mode: 0o755 })
  const { code, stderr } = await naru(['demo', 'failover', '-b', broker.bootstrap], {
    env: { PATH: `${directory}:${process.env['PATH']}`, DOCKER_HOST: 'ssh://production' },
    timeoutMs: maxRunMs,
  })
  expect(code).toBe(1)
  expect(stderr).toContain(`✗ Cannot run the demo at ${broker.bootstrap}`)
  expect(readFileSync(join(directory, 'docker.calls'), 'utf8')).toBe('context\n')
}, 240_000)

describe('against `naru dev`', () => {
  const resources = new AsyncDisposableStack()
  let launcher: ReturnType<typeof startNaru>
  let bootstrap: string

  beforeAll(async () => {
    const { path } = resources.use(mkdtempDisposableSync(join(tmpdir(), 'naru-demo-dev-')))
    const { basePort } = resources.use(await leasePorts(3))
    const flags = ['--no-console', '--directory', path, '--port', `${basePort}`, '--json']
    launcher = startNaru(['dev', ...flags], { timeoutMs: 3 * maxRunMs })
    resources.defer(async () => {
      launcher.child.kill('SIGINT')
      expect(await launcher.exited).toMatchObject({ code: 0 })
    })
    await launcher.until('cluster-ready')
    bootstrap = `localhost:${basePort}`
  })

  afterAll(() => resources.disposeAsync())

  it('fails when acknowledged records are deleted, and restarts the killed broker through its launcher', async () => {
    const demo = naru(['demo', 'failover', '-b', bootstrap, '--format', 'json'], {
      timeoutMs: maxRunMs,
    })
    await deleteRecords(bootstrap, 7)
    const { code, stdout, stderr } = await demo
    expect(code).toBe(1)
    expect(stderr).toContain('✗ Record audit failed: 7 are missing (0, 1, 2, 3, 4, …)')
    const { items, errors } = JSON.parse(stdout)
    expect(errors).toMatchObject([{ reason: 'GUARANTEE_VIOLATED' }])
    expect(items).toMatchObject([{ ...clean, lost: [0, 1, 2, 3, 4, 5, 6] }])
    const [{ killed }] = items[0].rounds
    expect(launcher.output.stdout).toMatch(
      new RegExp(`"exited","nodeId":${killed[0]}.*"ready","nodeId":${killed[0]}`, 's'),
    )
  }, 240_000)

  it('performs a rolling restart without errors while `naru top` shows the load', async () => {
    const format = ['-b', bootstrap, '--format', 'json']
    const demo = naru(['demo', 'rolling-restart', ...format], { timeoutMs: maxRunMs })
    const findActiveTopic = async () => {
      const { stdout } = await hostedNaru(['top', ...format])
      const [{ topics = [] } = {}] = JSON.parse(stdout).items ?? []
      return topics.find(({ recordsPerS }: { recordsPerS: number }) => recordsPerS > 0)
    }
    const load = await eventually('the load', findActiveTopic, maxRunMs)
    expect(load).toMatchObject({ topic: expect.stringMatching(/^naru-demo-/), partitions: 1 })
    const { code, stdout, stderr } = await demo
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    const [{ restarts, ...audit }] = JSON.parse(stdout).items
    expect(audit).toMatchObject(clean)
    expect(restarts.map(({ broker }: { broker: number }) => broker).toSorted()).toEqual([1, 2, 3])
  }, 240_000)

  // Runs last, because the limit stays.
  it('exits with the broker error when every record is rejected', async () => {
    await using client = await connect(bootstrap)
    await client.admin.configs.alter({ kind: 'broker', name: '' }, { 'message.max.bytes': '1' })
    const { code, stderr } = await naru(['demo', 'failover', '-b', bootstrap], {
      timeoutMs: maxRunMs,
    })
    expect(code).toBe(1)
    expect(stderr).toContain('MESSAGE_TOO_LARGE')
  }, 240_000)
})

/** Deletes the first `count` records of the demo topic once they exist. */
async function deleteRecords(bootstrap: string, count: number): Promise<void> {
  const admin = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  const topic = await eventually('the demo topic', async () =>
    (await admin.listTopics()).find((name) => name.startsWith('naru-demo-')),
  )
  const partitions = [{ partition: 0, offset: String(count) }]
  const tryDelete = () => admin.deleteTopicRecords({ topic, partitions }).then(() => true)
  // Retry: the records may not exist yet, or the leader may be down.
  await eventually('record deletion', () => tryDelete().catch(() => undefined))
  await admin.disconnect()
}
