// The steps of docs/guides/UPGRADES.md for data of a version before the oldest supported one.
import { connect } from '@naru/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { snapshotTree } from '../support/file-tree.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import {
  hasHistory,
  type InstalledCommit,
  installCommit,
  oldestCommit,
} from './installed-commit.ts'

/** Appends a record, and returns all values. */
async function appendAndRead(broker: ClusterBroker, value: string): Promise<string[]> {
  await using client = await connect(broker.bootstrap)
  await client.producer().send({ topic: 'orders', partition: 0, value })
  const records = client.consume('orders', { from: 'earliest', untilEnd: true })
  return await Array.fromAsync(records, (record) => String(record.value))
}

describe.runIf(hasHistory)('data of an earlier version', () => {
  let oldest: InstalledCommit | undefined

  beforeAll(async () => {
    oldest = await installCommit(oldestCommit)
  })

  afterAll(() => oldest?.[Symbol.dispose]())

  it('is left untouched, and works once the oldest supported version has run', async () => {
    using earlier = await installCommit('7ff3c6d')
    await using cluster = await prepareCluster({ size: 1 })
    const broker = cluster.broker(1)
    const written: string[] = []
    const run = async (version: InstalledCommit | undefined, end: 'stop' | 'kill') => {
      broker.entryPoint = version?.entryPoint
      await broker.start()
      written.push(String(written.length))
      expect(await appendAndRead(broker, written.at(-1) as string)).toEqual(written)
      await broker[end]()
    }
    await run(earlier, 'kill')

    const before = snapshotTree(broker.dataDirectory)
    broker.entryPoint = undefined
    broker.launch()
    expect(await broker.waitForExit()).not.toBe(0)
    expect(broker.process.tail).toMatch(/before commit 08019ac6.*Start commit 08019ac6.*DIR-006/s)
    expect(snapshotTree(broker.dataDirectory)).toEqual(before)

    await run(oldest, 'stop')
    await run(undefined, 'kill')
    await run(oldest, 'stop')
  })
})
