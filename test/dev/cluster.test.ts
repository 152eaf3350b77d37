// Multi-broker `naru dev`: restarts, broker failures and cluster expansion.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { isListening, leasePorts, securityFiles } from '@naru/launcher'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { naru, startNaru } from '../support/naru.ts'

let directory: string
let port: number
let launchers: ReturnType<typeof startNaru>[]

beforeEach(async () => {
  launchers = []
  directory = mkdtempSync(join(tmpdir(), 'naru-dev-cluster-'))
  port = (await leasePorts(3)).basePort
})

afterEach(async () => {
  for (const { child } of launchers) child.kill('SIGKILL')
  await Promise.all(launchers.map(({ exited }) => exited))
  rmSync(directory, { recursive: true, force: true, maxRetries: 10 })
})

interface Event {
  readonly event: string
  readonly nodeId: number
  readonly pid: number
  readonly clusterId: string
  readonly brokers: readonly number[]
  readonly controllers?: readonly number[]
  readonly quorum?: { readonly leaderId: number; readonly voters: readonly number[] }
}

function start(...flags: string[]) {
  const args = ['dev', '--no-console', '--directory', directory, ...flags]
  const launcher = startNaru(args, { timeoutMs: 120_000 })
  launchers.push(launcher)
  return launcher
}

/** Starts a launcher and waits until all brokers are ready. */
async function startCluster(...flags: string[]) {
  const { child, exited, until, output } = start(...flags)
  await until('cluster-ready')
  const events = () =>
    output.stdout
      .split('\n')
      .filter((line) => line.endsWith('}'))
      .map((line): Event => JSON.parse(line))
  const readyEvents = events().filter(({ event }) => event === 'ready')
  const stop = async () => {
    child.kill('SIGINT')
    const { code, stderr } = await exited
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    expect(events().at(-1)).toEqual({ event: 'stopped' })
  }
  const cluster = events().find(({ event }) => event === 'cluster-ready')
  const clusterIds = new Set(readyEvents.map(({ clusterId }) => clusterId))
  return { cluster, clusterIds, readyEvents, events, until, stop }
}

it('starts a three-broker cluster and preserves it across restarts', async () => {
  const first = await startCluster('--port', String(port))
  expect(first.cluster).toMatchObject({ brokers: [1, 2, 3], quorum: { voters: [1, 2, 3] } })
  expect(first.clusterIds.size).toBe(1)
  await naru(['topic', 'create', 'kept', '-b', `localhost:${port + 2}`])
  await first.stop()
  const restarted = await startCluster()
  expect(restarted.cluster).toMatchObject({ brokers: [1, 2, 3], quorum: { voters: [1, 2, 3] } })
  expect(restarted.clusterIds).toEqual(first.clusterIds)
  const list = ['topic', 'list', '-b', `localhost:${port}`, '--format', 'name']
  expect((await naru(list)).stdout).toBe('kept\n')
  await restarted.stop()
})

it('prints the brokers and the quorum in text mode', async () => {
  const { child, exited, until } = start('-n', '3', '--port', String(port), '--no-json')
  await until('Press Ctrl-C to stop')
  child.kill('SIGINT')
  const { code, stdout } = await exited
  expect(code).toBe(0)
  for (const nodeId of [1, 2, 3]) {
    expect(stdout).toContain(`✓ broker ${nodeId}   kafka localhost:${port + nodeId - 1}`)
  }
  expect(stdout).toMatch(
    /✓ quorum {5}leader [123] · epoch \d+ · 3\/3 voters {8}ready in \d+\.\d s\n/,
  )
  expect(stdout).toContain('stopped; data is preserved')
})

it('reports a killed broker and keeps running', async () => {
  const { cluster, readyEvents, until, events, stop } = await startCluster(
    ...['-n', '3', '--port', String(port)],
  )
  const victim = readyEvents.find(({ nodeId }) => nodeId === cluster?.quorum?.leaderId) as Event
  process.kill(victim.pid, 'SIGKILL')
  await until('"event":"exited"')
  expect(events().at(-1)).toMatchObject({
    event: 'exited',
    nodeId: victim.nodeId,
    signal: 'SIGKILL',
  })
  const others = [1, 2, 3].filter((nodeId) => nodeId !== victim.nodeId)
  const bootstrap = others.map((nodeId) => `localhost:${port + nodeId - 1}`).join(',')
  const created = await naru(['topic', 'create', 'after', '-b', bootstrap])
  expect(created.code).toBe(0)
  await stop()
})

it('expands a single-broker cluster', async () => {
  const single = await startCluster('-n', '1', '--port', String(port))
  await naru(['topic', 'create', 'kept', '-b', `localhost:${port}`])
  await single.stop()
  const expanded = await startCluster('-n', '3')
  // All three are voters, so the quorum tolerates one failure.
  expect(expanded.cluster).toMatchObject({ brokers: [1, 2, 3], quorum: { voters: [1, 2, 3] } })
  expect(expanded.clusterIds).toEqual(single.clusterIds)
  const list = ['topic', 'list', '-b', `localhost:${port + 2}`, '--format', 'name']
  expect((await naru(list)).stdout).toBe('kept\n')
  await expanded.stop()
  const scaleDown = await start('-n', '1').exited
  expect(scaleDown.code).toBe(2)
  expect(scaleDown.stderr).toContain('has 3')
})

it('stops all brokers and reports the cause when one fails to start', async () => {
  const other = net.createServer().listen(port + 1, '127.0.0.1')
  await once(other, 'listening')
  const { code, stdout, stderr } = await start('-n', '3', '--port', String(port)).exited
  other.close()
  expect(code).toBe(1)
  expect(stdout).not.toContain('cluster-ready')
  expect(stderr).toContain('✗ Broker 2 exited with code 1')
  expect(stderr).toContain(`Socket error on 127.0.0.1:${port + 1}: EADDRINUSE`)
})

it('stops all brokers when interrupted during startup', async () => {
  const { child, exited, until } = start('-n', '3', '--port', String(port), '--no-json')
  await until('data in')
  child.kill('SIGINT')
  expect(await exited).toMatchObject({ code: 0, stderr: '' })
})

it('lists dead brokers as unreachable when no controller is left to fence them', async () => {
  const { readyEvents } = await startCluster('--port', String(port))
  const victims = readyEvents.filter(({ nodeId }) => nodeId !== 1)
  // Frozen first, so that neither outlives the other long enough to fence it.
  for (const signal of ['SIGSTOP', 'SIGKILL'])
    for (const { pid } of victims) process.kill(pid, signal)
  const { stdout } = await naru(['broker', 'list', '-b', `localhost:${port}`])
  expect(stdout.match(/alive|fenced|unreachable/g)).toEqual(['alive', 'unreachable', 'unreachable'])
})

const startScript: string = JSON.parse(readFileSync('package.json', 'utf8')).scripts.start

it.each([
  ['the launcher', process.execPath, ['packages/apps/cli/bin/naru.js', 'dev']],
  ['the parent of the start script', 'sh', ['-c', 'sh -c "$0 $*"; exit', startScript]],
])('SIGKILL of %s stops the broker and keeps its log', async (_, program, args) => {
  const flags = ['-n', '1', '--no-console', '--directory', directory, '--port', String(port)]
  const child = spawn(program, [...args, ...flags], { stdio: ['ignore', 'pipe', 'inherit'] })
  onTestFinished(() => void child.kill())
  const lines = createInterface(child.stdout)
  const logFile = await new Promise<string>((resolve) => {
    lines.on('line', (line) => line.includes('logFile') && resolve(JSON.parse(line).logFile))
  })
  await eventually(
    'the log is written',
    () => readFileSync(logFile).includes('broker-ready') || undefined,
  )
  child.kill('SIGKILL')
  await once(lines, 'close')
  await eventually('the broker has stopped', async () => !(await isListening(port)) || undefined)
})

it('runs a secured broker on dedicated controllers, and keeps their number', async () => {
  using lease = await leasePorts(4)
  const basePort = lease.basePort + 3
  const flags = ['-n', '1', '--controllers', '3', '--secure', '--port', String(basePort)]
  const { cluster, stop } = await startCluster(...flags)
  const controllers = [101, 102, 103]
  expect(cluster).toMatchObject({ brokers: [1], controllers, quorum: { voters: controllers } })
  const login = ['--command-config', securityFiles(join(directory, 'security')).client]
  const create = ['topic', 'create', 'orders', '-b', `localhost:${basePort}`, ...login]
  expect(await naru(create)).toMatchObject({ code: 0 })
  await stop()
  const { code, stderr } = await start('--controllers', '1').exited
  expect({ code, stderr }).toEqual({ code: 2, stderr: expect.stringContaining('created with 3') })
}, 120_000)
