import { join } from 'node:path'
import { connect } from '@naru/client'
import { startService } from '@naru/service-kit'
import { sqlServer } from '@naru/sql'
import { startCluster } from '@naru/testing'
import { expect, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { executeSql } from '../support/sql-client.ts'

it('servers that start together all come up, and none fences another', async () => {
  await using cluster = await startCluster({ config: smallInternalTopics })
  await using client = await connect(cluster.bootstrap)
  await using resources = new AsyncDisposableStack()
  const starts = Array.from({ length: 5 }, async (_, index) => {
    const config = {
      'bootstrap.servers': cluster.bootstrap,
      'ksql.streams.state.dir': join(cluster.directory, `sql-${index}`),
    }
    return resources.use(await startService(sqlServer, { config }))
  })
  const servers = await Promise.all(starts)
  for (const server of servers) {
    const [{ streams }] = await executeSql(server, 'SHOW STREAMS;')
    expect(streams).toMatchObject([{ name: 'KSQL_PROCESSING_LOG' }])
  }

  const topic = (await client.admin.listTopics()).find(({ name }) => name.endsWith('commands'))!
  const records = client.consume(topic.name, { from: 'earliest', untilEnd: true })
  const keys = await Array.fromAsync(records, ({ key }) => String(key))
  expect(keys.filter((key) => key !== 'barrier')).toEqual(['0'])
  // Each server that writes begins a new epoch of the transactional id that they share.
  const writer = await client.admin.transactions.describe(`naru-store-${topic.name}`)
  // Under transaction version 2, so do the commits of its barrier and of its command.
  expect(writer.producerEpoch).toBeLessThanOrEqual(2)
})
