import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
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
