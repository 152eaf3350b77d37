import { join } from 'node:path'
import { connect } from '@naru/client'
import { startService } from '@naru/service-kit'
import { sqlServer } from '@naru/sql'
import { startCluster } from '@naru/testing'
import { expect, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { executeSql, fromEarliest, queryRows } from '../support/sql-client.ts'

const script = `
  CREATE STREAM carts (id STRING KEY, items ARRAY<STRUCT<sku STRING, n INT>>, unused INT)
    WITH (KAFKA_TOPIC = 'carts', PARTITIONS = 2, VALUE_FORMAT = 'JSON');
  CREATE VIEW lines AS SELECT * FROM carts CROSS JOIN UNNEST(items);
  CREATE VIEW total AS SELECT SUM(n) AS n FROM lines;
  CREATE TABLE sold AS SELECT * FROM total;
  CREATE VIEW doubled AS SELECT 2 * n AS n FROM sold;`

it('persistent, push and pull queries read views after a restart, and skip unused columns', async () => {
  await using cluster = await startCluster({ config: smallInternalTopics })
  const config = {
    'bootstrap.servers': cluster.bootstrap,
    'ksql.streams.state.dir': join(cluster.directory, 'sql'),
    'ksql.query.threads': 1,
  }
  {
    await using first = await startService(sqlServer, { config })
    await executeSql(first, script, fromEarliest)
  }
  await using server = await startService(sqlServer, { config })
  await using client = await connect(cluster.bootstrap)
  await using producer = client.producer()
  const items = [2, 3].map((n) => ({ sku: `sku-${n}`, n }))
  await producer.send({ topic: 'carts', key: 'a', value: JSON.stringify({ items, unused: 'bad' }) })

  const select = (text: string) => queryRows(server, `SELECT ${text}`, fromEarliest)
  await expect.poll(() => select('* FROM doubled'), { timeout: 60_000 }).toEqual([[10]])
  expect(await select('sku FROM lines WHERE n = 3')).toEqual([['sku-3']])
  expect(await select('n FROM lines EMIT CHANGES LIMIT 2')).toEqual([[2], [3]])
  expect(await select('n FROM total WHERE n > 4 EMIT CHANGES LIMIT 1')).toEqual([[5]])
  await expect(select('* FROM total')).rejects.toThrow('A pull query cannot have')

  const [{ views }, { sourceDescription }] = await executeSql(server, 'SHOW VIEWS; DESCRIBE total;')
  expect(views).toEqual([
    { name: 'DOUBLED', sources: ['SOLD'] },
    { name: 'LINES', sources: ['CARTS'] },
    { name: 'TOTAL', sources: ['CARTS'] },
  ])
  expect(sourceDescription).toMatchObject({
    type: 'VIEW',
    fields: [{ name: 'N' }],
    readQueries: [{ id: 'CTAS_SOLD_0' }],
  })
})
