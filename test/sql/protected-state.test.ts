/** Which internal topics of a persistent query have `naru.protected`. */
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { startService } from '@naru/service-kit'
import { sqlServer } from '@naru/sql'
import { type Cluster, startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { naru } from '../support/naru.ts'
import { executeSql } from '../support/sql-client.ts'

const poll = { timeout: 50_000, interval: 150 }
const resources = new AsyncDisposableStack()
let cluster: Cluster
let client: Client
let serverCount = 0

beforeAll(async () => {
  cluster = resources.use(await startCluster({ config: smallInternalTopics }))
  client = resources.use(await connect(cluster.bootstrap))
})
afterAll(() => resources.disposeAsync())

function startServer(serviceId: string) {
  return startService(sqlServer, {
    config: {
      'bootstrap.servers': cluster.bootstrap,
      'ksql.service.id': serviceId,
      'ksql.streams.state.dir': join(cluster.directory, `sql-${++serverCount}`),
      'ksql.query.threads': 1,
    },
  })
}

const stream = (name: string) =>
  `CREATE STREAM ${name} (k STRING KEY, v INT) WITH (KAFKA_TOPIC='${name}', PARTITIONS=2, VALUE_FORMAT='JSON');`
const topicsLike = async (pattern: RegExp) =>
  (await client.admin.listTopics()).map(({ name }) => name).filter((name) => pattern.test(name))

async function protectionsOf(pattern: RegExp) {
  const topics = await topicsLike(pattern)
  const configs = await Promise.all(topics.map((topic) => client.admin.describeTopicConfigs(topic)))
  return configs.map((all) => all.find(({ name }) => name === 'naru.protected')?.value)
}

it('a query protects its state, which a reset and a DROP still delete', async () => {
  const expectProtected = () =>
    expect
      .poll(() => protectionsOf(/TALLY.*-(changelog|manifest)$/), poll)
      .toEqual(['true', 'true'])
  {
    await using first = await startServer('guarding')
    const tally = 'CREATE TABLE tally AS SELECT k, COUNT(*) AS n FROM marks GROUP BY k;'
    await executeSql(first, stream('marks') + tally)
    await expectProtected()
  }
  const [manifest] = await topicsLike(/TALLY.*-manifest$/)
  const applicationId = manifest!.replace('-streams-manifest', '')
  const reset = await naru(['streams', 'reset', applicationId, '--yes', '-b', cluster.bootstrap])
  expect(reset).toMatchObject({ code: 0, stderr: '' })
  await expect.poll(() => topicsLike(/query.*TALLY/), poll).toEqual([])

  await using second = await startServer('guarding')
  await expectProtected()
  await executeSql(second, 'DROP TABLE tally DELETE TOPIC;')
  await expect.poll(() => topicsLike(/TALLY/), poll).toEqual([])
})

it('a query does not protect the changelogs from which it deletes expired windows', async () => {
  await using server = await startServer('purging')
  const hourly = `CREATE TABLE hourly_marks AS
    SELECT k, COUNT(*) AS n FROM timed_marks WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY k;`
  await executeSql(server, stream('timed_marks') + hourly)
  // Topics are protected in the order of their names, so the manifest is last.
  await expect.poll(() => protectionsOf(/HOURLY_MARKS.*-manifest$/), poll).toEqual(['true'])
  expect(await protectionsOf(/HOURLY_MARKS.*-changelog$/)).toEqual(['false'])
})
