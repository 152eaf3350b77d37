// A server finds a query of another state version in its command topic.
import { join } from 'node:path'
import { connect } from '@naru/client'
import { startService } from '@naru/service-kit'
import { sqlServer } from '@naru/sql'
import { startCluster } from '@naru/testing'
import { expect, it } from 'vitest'
import { TestEngine } from '../../../packages/apps/sql/src/testing/test-engine.ts'
import { smallInternalTopics } from '../../support/internal-topics.ts'
import { executeSql, fromEarliest, queryRows } from '../../support/sql-client.ts'

const commandTopic = '_naru-sql.default_.commands'
const declaration = `CREATE STREAM a (k STRING KEY, v INT)
  WITH (KAFKA_TOPIC = 'a', PARTITIONS = 1, FORMAT = 'JSON');`
const counts = (name: string) =>
  `CREATE OR REPLACE TABLE ${name} AS SELECT k, COUNT(*) AS n FROM a GROUP BY k;`
const poll = { timeout: 100_000, interval: 150 }

it('a query of another state version fails alone, keeps its state, and can be created again', async () => {
  await using cluster = await startCluster({ config: smallInternalTopics })
  await using client = await connect(cluster.bootstrap)
  await using server = await startService(sqlServer, {
    config: {
      'bootstrap.servers': cluster.bootstrap,
      'ksql.streams.state.dir': join(cluster.directory, 'sql'),
      'ksql.query.threads': 1,
    },
  })
  const execute = (script: string) => executeSql(server, script, fromEarliest)
  const rowsOf = (table: string) => queryRows(server, `SELECT * FROM ${table}`)
  const insert = "INSERT INTO a VALUES ('x', 1);"
  const [, , { commandSequenceNumber }] = await execute(
    declaration + counts('stale') + counts('other') + insert,
  )
  await expect.poll(() => rowsOf('stale'), poll).toEqual([['x', 1]])

  const { catalog } = await TestEngine.of(declaration + counts('stale'))
  const id = 'CTAS_STALE_0'
  const command = { queries: [[id, { ...catalog.queries.get(id), stateVersion: 2 }]] }
  await using producer = client.producer()
  await producer.send({
    topic: commandTopic,
    key: String(commandSequenceNumber + 1),
    value: JSON.stringify({ formatVersion: 3, id, message: '', command, applications: [] }),
  })
  const error = `${id} has state version 2, but this server supports only version 3. Drop STALE`
  const describe = async () => (await execute('SHOW QUERIES EXTENDED;'))[0].queryDescriptions
  await expect.poll(describe, poll).toMatchObject([{ state: 'ERROR' }, { state: 'RUNNING' }])
  const [{ queryErrors, consumerGroupId }] = await describe()
  expect(queryErrors[0].errorMessage).toContain(error)
  await expect(rowsOf('stale')).rejects.toThrow(error)
  await expect(execute(counts('stale'))).rejects.toThrow(error)

  await execute(insert)
  await expect.poll(() => rowsOf('other'), poll).toEqual([['x', 2]])
  expect(await client.admin.groups.offsets(consumerGroupId)).toMatchObject([{ offset: 1n }])
  const topics = (await client.admin.listTopics()).map(({ name }) => name)
  expect(topics).toContain(`${consumerGroupId}-aggregate-changelog`)

  await execute(`DROP TABLE stale DELETE TOPIC; ${counts('stale')}`)
  await expect.poll(() => rowsOf('stale'), poll).toEqual([['x', 2]])
})
