import { expect } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { ConnectCluster, longTimeouts } from '../connect-cluster.ts'
import { insertIds, type TestDatabase } from './test-database.ts'

/** Nothing but the truncate event can tell the copy, because no record follows it. */
export async function checkCompactedTruncation(
  source: TestDatabase,
  target: TestDatabase,
  sourceClass: string,
): Promise<void> {
  await using cluster = await ConnectCluster.start({ settings: longTimeouts })
  await source.sql(`CREATE TABLE t (id int PRIMARY KEY); ${insertIds('t', [0, 1, 2])}`)
  await target.sql('CREATE TABLE copy (id int PRIMARY KEY)')
  await cluster.put('source', {
    ...source.dialect.sourceConfig,
    'connector.class': sourceClass,
    'topic.creation.default.partitions': '3',
    'topic.creation.default.cleanup.policy': 'compact',
  })
  await cluster.waitForValues(source.topic('t'), 3)
  await cluster.put('copy', {
    ...target.dialect.sinkConfig,
    'connector.class': 'io.confluent.connect.jdbc.JdbcSinkConnector',
    topics: source.topic('t'),
    'table.name.format': 'copy',
    'insert.mode': 'upsert',
    'delete.enabled': 'true',
  })
  const waitForRows = (count: number) =>
    eventually(`${count} rows in the copy`, async () => {
      return (await target.sql('SELECT id FROM copy')).length === count || undefined
    })
  await waitForRows(3)
  await source.sql('TRUNCATE t')
  await waitForRows(0)
  const records = await cluster.records(source.topic('t'))
  expect(new Set(records.map(({ key }) => String(key))).size).toBe(4)
}
