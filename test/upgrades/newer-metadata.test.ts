// Starts the current build on data of a future `naru.version` level with a new record format.

import { connect } from '@naru/client'
import { baselineLevel } from '@naru/metadata'
import { expect, it } from 'vitest'
import { versionSupporting } from '../support/other-version.ts'
import { prepareCluster } from '../support/reported-cluster.ts'

const futureLevel = 99
/** Gives the `change` record, which starts every batch, a second version. */
const hook = `import { registerHooks } from 'node:module'
registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    if (!url.endsWith('/records/records.ts')) return loaded
    return { ...loaded, source: String(loaded.source).replace('change: [baselineLevel]', 'change: [baselineLevel, ${futureLevel}]') }
  },
})`
const future = [
  `--import=data:text/javascript,${encodeURIComponent(hook)}`,
  ...versionSupporting({
    'metadata.version': [7, 31],
    'naru.version': [baselineLevel, futureLevel],
  }),
]

it('stops with a clear error on newer metadata, and leaves the data intact', async () => {
  await using cluster = await prepareCluster({ size: 1 })
  const broker = cluster.broker(1)
  broker.entryPoint = future
  await broker.start()
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
  await client.admin.cluster.updateFeatures([{ feature: 'naru.version', level: futureLevel }])
  await client.admin.createTopic('orders', { partitions: 1 })
  await client.producer().send({ topic: 'orders', value: 'paid' })
  await broker.stop()

  broker.entryPoint = undefined
  broker.launch()
  expect(await broker.waitForExit(60_000)).toBe(1)
  expect(broker.process.tail).toContain('The metadata was written by a newer version of Naru')

  broker.entryPoint = future
  await broker.start()
  const records = await Array.fromAsync(
    client.consume('orders', { from: 'earliest', untilEnd: true }),
  )
  expect(records.map(({ value }) => String(value))).toEqual(['paid'])
})
