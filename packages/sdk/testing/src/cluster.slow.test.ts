import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect } from '@naru/client'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { startCluster } from './index.ts'

const timeout = 60_000
vi.setConfig({ testTimeout: timeout })

let temporary: string

beforeEach(() => {
  temporary = mkdtempSync(join(tmpdir(), 'naru-testing-'))
  vi.stubEnv('TMPDIR', temporary)
})

afterEach(() => {
  const leftovers = readdirSync(temporary)
  vi.unstubAllEnvs()
  rmSync(temporary, { recursive: true })
  expect(leftovers).toEqual([])
})

it('applies config overrides, ignores the environment and keeps data across a restart', async () => {
  vi.stubEnv('KAFKA_LOG_DIRS', join(temporary, 'other-cluster'))
  await using cluster = await startCluster({ config: (id) => ({ 'num.partitions': id + 4 }) })
  await using client = await connect(cluster.bootstrap)
  await client.admin.createTopic('orders', {})
  await cluster.restart(1)
  expect(readFileSync(cluster.broker(1).logFile, 'utf8')).toContain('broker-stopped')
  expect((await client.admin.describeTopic('orders')).partitions).toHaveLength(5)

  await expect(cluster.kill(2)).rejects.toThrow('nodeId must be an integer from 1 to 1, got 2')
  await cluster.close()
  await expect(cluster.restart(1)).rejects.toThrow('cluster is closed')
})

it.each([
  [{ brokers: 0 }, /brokers must be an integer from 1 to 100, got 0/],
  [{ config: { 'log.dirs': '/data' } }, /Cannot set log.dirs=\/data/],
  [{ config: { 'num.partitions': 'many' } }, /Broker 1 exited with code 2\n.*num.partitions/s],
  [{ startupTimeoutMs: 1 }, /Broker 1 timed out: it was not ready after \d+ ms/],
])('rejects %j', async (options, message) => {
  await expect(startCluster(options)).rejects.toThrow(message)
})

it.each([
  ['process', 1],
  ['process group', -1],
])('leaves no broker or directory behind when the test %s is killed', async (_, sign) => {
  const script = `
    import { startCluster } from '${new URL('./index.ts', import.meta.url)}'
    console.log(JSON.stringify(await startCluster()))
    setInterval(() => {}, 1000)`
  using child = spawn(process.execPath, ['--input-type=module', '--eval', script], {
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const { directory, brokers } = JSON.parse(String(await once(child.stdout, 'data')))
  const probe = () => fetch(`http://${brokers[0].http}/healthz/ready`)
  expect((await probe()).status).toBe(200)
  process.kill(sign * child.pid!, 'SIGKILL')
  await expect.poll(() => existsSync(directory), { timeout }).toBe(false)
  await expect(probe()).rejects.toThrow()
})

it('lets a process exit without closing its cluster, but not during an operation', async () => {
  const script = `
    import { startCluster } from '${new URL('./index.ts', import.meta.url)}'
    const [open, closed] = await Promise.all([startCluster({ brokers: 3 }), startCluster()])
    await closed.close()
    await open.kill(1)
    await open.restart(1)
    await open.stop(2)
    await open.restart(2)
    const { url } = await open.startService('registry')
    console.log(JSON.stringify({ ...open, url }))`
  using child = spawn(process.execPath, ['--input-type=module', '--eval', script], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'close')])
  // Node exits with 13 if nothing keeps it alive during a top-level `await`.
  expect(code).toBe(0)
  const { directory, brokers, url } = JSON.parse(output)
  // The directory is deleted only after the last broker and service has exited.
  await expect.poll(() => existsSync(directory), { timeout }).toBe(false)
  await expect(fetch(url)).rejects.toThrow()
  for (const { http } of brokers) await expect(fetch(`http://${http}`)).rejects.toThrow()
}, 240_000)
