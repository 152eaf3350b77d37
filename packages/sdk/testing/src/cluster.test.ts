import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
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

it('loses no acknowledged record when the leader is killed and restarted', async () => {
  await using cluster = await startCluster({ brokers: 3 })
  await using client = await connect(cluster.bootstrap)
  await using producer = client.producer()
  await client.admin.createTopic('orders', { partitions: 1, replicas: 3 })
  const partition = async () => (await client.admin.describeTopic('orders')).partitions[0]!
  const values = Array.from({ length: 200 }, (_, index) => `order-${index}`)
  const send = (value: string) => producer.send({ topic: 'orders', value })
  await Promise.all(values.slice(0, 100).map(send))

  const { leader } = await partition()
  await Promise.all([...values.slice(100).map(send), cluster.kill(leader)])
  expect(readFileSync(cluster.broker(leader).logFile, 'utf8')).not.toContain('broker-stopping')
  await expect.poll(async () => (await partition()).isr, { timeout }).not.toContain(leader)
  const records = client.consume('orders', { from: 'earliest', untilEnd: true })
  expect(await Array.fromAsync(records, ({ value }) => String(value))).toEqual(values)

  await cluster.restart(leader)
  await expect.poll(async () => (await partition()).isr, { timeout }).toHaveLength(3)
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

it('starts a service, reports one that fails, and stops them with the cluster', async () => {
  await using cluster = await startCluster()
  const [{ url }] = await Promise.all([
    cluster.startService('registry'),
    expect(cluster.startService('rest', { 'max.streams': 'many' })).rejects.toThrow('max.streams'),
    expect(cluster.startService('ksql')).rejects.toThrow('service must be one of registry'),
  ])
  expect(await (await fetch(`${url}/subjects`)).json()).toEqual([])
  await cluster.close()
  await expect(fetch(url)).rejects.toThrow()
  await expect(cluster.startService('registry')).rejects.toThrow('cluster is closed')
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
    console.log(JSON.stringify(await startCluster()))`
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
