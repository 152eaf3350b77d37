import { readdirSync } from 'node:fs'
import { connect } from '@naru/client'
import { startCluster } from '@naru/testing'
import { expect, it } from 'vitest'
import { createMirror, fastCoordinators, recordsIn, startWorker } from '../support/mirrors.ts'

const copies = 20

it('a worker keeps no connection for each time that it has copied schemas', async () => {
  await using sourceCluster = await startCluster({ config: fastCoordinators })
  await using targetCluster = await startCluster({ config: fastCoordinators })
  await using source = await connect(sourceCluster.bootstrap)
  await using target = await connect(targetCluster.bootstrap)
  const configs = { 'cleanup.policy': 'compact' }
  await source.admin.createTopic('_schemas', { partitions: 1, configs })
  await source.admin.createTopic('orders', { partitions: 1 })
  await using worker = await startWorker(targetCluster.bootstrap)
  await createMirror(worker, { name: 'dr', source: sourceCluster.bootstrap, topics: ['orders'] })
  const producer = source.producer()
  const copySchema = async (id: number) => {
    const version = { subject: `subject-${id}`, version: 1 }
    const key = JSON.stringify({ keytype: 'SCHEMA', ...version, magic: 1 })
    const value = JSON.stringify({ ...version, id, schema: '"int"' })
    await producer.send({ topic: '_schemas', key, value })
    await expect
      .poll(() => recordsIn(target, '_schemas'), { timeout: 60_000, interval: 200 })
      .toContainEqual(expect.objectContaining({ key }))
  }
  const descriptors = () => readdirSync(`/proc/${worker.pid}/fd`).length

  await copySchema(1)
  const before = descriptors()
  for (let id = 2; id < 2 + copies; id++) await copySchema(id)
  // Other connections come and go with each pass, so the count is not exact.
  await expect.poll(descriptors, { timeout: 10_000 }).toBeLessThan(before + copies / 2)
})
