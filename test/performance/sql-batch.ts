/**
 * Reports the time and the peak resident memory of a batch GROUP BY over JSON records.
 * Usage: node test/performance/sql-batch.ts [records]
 */
import { connect } from '@naru/client'
import { startCluster } from '@naru/testing'
import { naru } from '../support/naru.ts'

const records = Number(process.argv[2] ?? 3_000_000)
const batchSize = 5_000
const topic = 'clicks'
const reportPeak = `data:text/javascript,process.on('exit', () =>
  console.error('peak RSS', process.resourceUsage().maxRSS >> 10, 'MB'))`

await using cluster = await startCluster()
await using client = await connect(cluster.bootstrap)
await using producer = client.producer()
await client.admin.createTopic(topic, { partitions: 6 })
for (let first = 0; first < records; first += batchSize) {
  const batch = Array.from({ length: Math.min(batchSize, records - first) }, (_, index) => {
    const id = first + index
    const click = { id, visitor: `v${id % 1_000_003}`, page: `/products/${id % 977}`, ms: id % 500 }
    return { topic, key: click.visitor, value: JSON.stringify(click) }
  })
  await producer.sendAll(batch)
}

const query = `SELECT visitor, count(*) AS clicks, sum(ms) AS ms, sum(count(*)) OVER () AS total
  FROM ${topic} GROUP BY visitor ORDER BY ms DESC, visitor LIMIT 3`
const startMs = performance.now()
const { stdout, stderr } = await naru(['sql', '--batch', '-b', cluster.bootstrap, '-e', query], {
  node: ['--import', reportPeak],
  timeoutMs: 600_000,
})
process.stdout.write(`${stdout}${stderr}${Math.round(performance.now() - startMs)} ms\n`)
