// A whole cluster on older copies of its disks, with a store that has continued since.
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { connect } from '@naru/client'
import { expect, it, onTestFailed } from 'vitest'
import { TestCluster } from '../support/test-cluster.ts'

const polling = { timeout: 90_000, interval: 100 }
const topics = { replicated: 3, single: 1 }

it.each(['stop', 'kill'] as const)(
  'tiered partitions continue after their remote logs, from copies taken after a %s',
  { timeout: 240_000 },
  async (end) => {
    const settings = {
      'remote.log.storage.system.enable': 'true',
      'remote.log.manager.task.interval.ms': '50',
      'naru.remote.upload.interval.ms': '100',
    }
    await using cluster = await TestCluster.prepare({ size: 3, settings })
    onTestFailed(() => console.error(cluster.report))
    const { brokers } = cluster
    const url = pathToFileURL(mkdtempSync(join(cluster.directory, 'bucket-'))).href
    for (const broker of brokers) broker.settings.set('naru.remote.storage.url', url)
    await cluster.enableGrpc()
    await cluster.startAll()
    const open = () => connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
    const written: string[] = []
    const upload = async (value: string) => {
      await using client = await open()
      const producer = client.producer()
      for (const topic of Object.keys(topics)) await producer.send({ topic, value })
      written.push(value)
      const uploaded = { state: 'ok', uploadedEnd: BigInt(written.length) }
      const status = () => client.admin.storage.status()
      await expect.poll(status, polling).toMatchObject({ partitions: [uploaded, uploaded] })
    }
    {
      await using client = await open()
      const configs = { 'remote.storage.enable': 'true' }
      for (const [topic, replicas] of Object.entries(topics))
        await client.admin.createTopic(topic, { partitions: 1, replicas, configs })
    }

    await upload('before the copy')
    await Promise.all(brokers.map((broker) => broker[end]()))
    for (const { dataDirectory } of brokers)
      cpSync(dataDirectory, `${dataDirectory}-copy`, { recursive: true })
    await cluster.startAll()
    await upload('after the copy')
    await cluster.killAll()
    for (const { dataDirectory } of brokers) {
      rmSync(dataDirectory, { recursive: true })
      cpSync(`${dataDirectory}-copy`, dataDirectory, { recursive: true })
    }
    await cluster.startAll()
    await upload('after the restore')

    await using client = await open()
    for (const topic of Object.keys(topics)) {
      const records = client.consume(topic, { from: 'earliest', untilEnd: true })
      expect(await Array.fromAsync(records, ({ value }) => String(value))).toEqual(written)
    }
  },
)
