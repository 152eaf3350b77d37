/** Measures how long a row takes through a persistent query on a quiet topic. */
import { setTimeout as sleep } from 'node:timers/promises'
import { printRows, type View } from '@naru/cli-kit'
import { examples, integer, resultCommand } from '@naru/cli-kit/program'
import { connect } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import { benchFormats } from '../bench-commands.ts'
import { median } from '../bench-stats.ts'
import { executable } from '../executable.ts'
import { executeSql, startSqlServer } from '../sql-server.ts'

interface Row {
  readonly query: string
  readonly samples: readonly number[]
}

const view: View<Row> = {
  kind: 'SqlLatencyReport',
  name: ({ query }) => query,
  fields: [
    { name: 'query', type: 'string', value: (row) => row.query },
    { name: 'medianMs', type: 'int32', value: (row) => Math.round(median(row.samples)) },
    { name: 'maxMs', type: 'int32', value: (row) => Math.round(Math.max(...row.samples)) },
  ],
}

const join = 'SELECT o.customer, o.item, c.name FROM orders o JOIN customers c ON o.customer = c.id'
const queries = {
  copy: 'SELECT * FROM orders',
  join,
  repartition: 'SELECT * FROM orders PARTITION BY item',
  both: `${join} PARTITION BY o.item`,
  chain: join.replace('orders', 'moved'),
}
/** The first query of the chain. */
const mover = `CREATE STREAM moved AS ${queries.repartition};`
const keyCount = 8
/** Longer than the idle timeout, so that each row follows a lull. */
const pauseMs = 1500

export const command = resultCommand('sql-latency', view, benchFormats)
  .description('measure the delay of SQL queries on a quiet topic')
  .option('--rows <n>', 'rows to send through each query', integer('--rows', 1, 1000), 9)
  .addHelpText('after', examples('npm run bench -- sql-latency'))

command.action(async (options) => {
  await using cluster = await launchTemporaryCluster({ executable, brokers: 1 })
  await using client = await connect(cluster.bootstrap)
  await using server = await startSqlServer(cluster)
  const producer = client.producer()
  const declare = (name: string) =>
    `WITH (KAFKA_TOPIC='${name}', VALUE_FORMAT='JSON', PARTITIONS=4)`
  const rows: Row[] = []
  for (const [query, select] of Object.entries(queries)) {
    const [orders, customers] = [`${query}-orders`, `${query}-customers`]
    await executeSql(
      server,
      `CREATE STREAM orders (customer STRING KEY, item STRING) ${declare(orders)};
      CREATE TABLE customers (id STRING PRIMARY KEY, name STRING) ${declare(customers)};
      ${query === 'chain' ? mover : ''}
      CREATE STREAM results ${declare(query)} AS ${select};`,
    )
    for (let id = 0; id < keyCount; id++)
      await producer.send({ topic: customers, key: `${id}`, value: '{"name":"Ada"}' })
    const results = client.consume(query, { from: 'earliest' })
    const samples: number[] = []
    for (let index = 0; index <= options.rows; index++) {
      await sleep(pauseMs)
      const sentAt = performance.now()
      const value = JSON.stringify({ item: `item-${index}` })
      await producer.send({ topic: orders, key: `${index % keyCount}`, value })
      await results.next()
      samples.push(performance.now() - sentAt)
    }
    await results.return(undefined)
    // The first row also waits for the query to start.
    rows.push({ query, samples: samples.slice(1) })
    await executeSql(
      server,
      'DROP STREAM results; DROP STREAM IF EXISTS moved; DROP STREAM orders; DROP TABLE customers;',
    )
  }
  await printRows(view, rows, options)
})
