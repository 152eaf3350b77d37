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
const sourceTable = `CREATE SOURCE TABLE latest (k STRING PRIMARY KEY, v INT)
  WITH (KAFKA_TOPIC = 'a', FORMAT = 'JSON');`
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
  const insert = (v: number) => `INSERT INTO a VALUES ('x', ${v});`
  const script = `${declaration} ${counts('stale')}
    CREATE STREAM copy AS SELECT * FROM a; ${sourceTable}`
  const { commandSequenceNumber } = (await execute(script + counts('other'))).at(-1)
  await execute(insert(1))
  for (const name of ['stale', 'copy'])
    await expect.poll(() => rowsOf(name), poll).toEqual([['x', 1]])

  const { catalog } = await TestEngine.of(script)
  const queries = [...catalog.queries].map(([id, query]) => [id, { ...query, stateVersion: 3 }])
  await using producer = client.producer()
  await producer.send({
    topic: commandTopic,
    key: String(commandSequenceNumber + 1),
    value: JSON.stringify({
      formatVersion: 4,
      id: '',
      message: '',
      command: { queries },
      applications: [],
    }),
  })

  const error =
    'CTAS_STALE_0 has state version 3 of an earlier release, which this server would misread'
  const describe = async () => (await execute('SHOW QUERIES EXTENDED;'))[0].queryDescriptions
  await expect
    .poll(describe, poll)
    .toMatchObject(['ERROR', 'ERROR', 'RUNNING', 'RUNNING'].map((state) => ({ state })))
  const [stale, copy] = await describe()
  await expect(rowsOf('stale')).rejects.toThrow(error)
  await expect(execute(counts('stale'))).rejects.toThrow(error)

  await execute(insert(2))
  for (const name of ['other', 'latest'])
    await expect.poll(() => rowsOf(name), poll).toEqual([['x', 2]])
  const offsets = await client.admin.groups.offsets(stale.consumerGroupId)
  expect(offsets.filter(({ topic }) => topic === 'a')).toMatchObject([{ offset: 1n }])
  const topics = (await client.admin.listTopics()).map(({ name }) => name)
  expect(topics).toContain(`${stale.consumerGroupId}-aggregate-changelog`)

  for (const { queryErrors } of [stale, copy])
    await executeSql(server, queryErrors[0].errorMessage.replace(/.*\n/, ''))
  await execute(insert(3))
  await expect.poll(() => rowsOf('stale_v6'), poll).toEqual([['x', 3]])
  await expect.poll(() => rowsOf('copy'), poll).toEqual([1, 2, 3].map((v) => ['x', v]))
})
