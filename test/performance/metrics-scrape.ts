// Scrapes three brokers with many topics and a group that lags on all of them, and reports the
// cost of a scrape and how long it delays other requests: node metrics-scrape.ts [TOPICS]
import { setTimeout as delay } from 'node:timers/promises'
import { connect } from '@naru/client'
import { httpAddress, scrape, startScrapedCluster, valuesOf } from '../support/scraped-cluster.ts'

const topics = Array.from({ length: Number(process.argv[2] ?? 5_000) }, (_, index) => `t${index}`)
const chunkSize = 250

await using cluster = await startScrapedCluster()
await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 120_000 })
await using producer = client.producer()
for (let from = 0; from < topics.length; from += chunkSize) {
  const chunk = topics.slice(from, from + chunkSize)
  await Promise.all(chunk.map((topic) => client.admin.createTopic(topic, { partitions: 1 })))
  await producer.sendAll(chunk.map((topic) => ({ topic, value: 'x' })))
  const start = { partition: 0, offset: 0n, leaderEpoch: -1, metadata: '' }
  await client.admin.groups.commit(
    'stalled',
    chunk.map((topic) => ({ topic, ...start })),
  )
}

const rows = []
for (let round = 1; round <= 4; round++) {
  // Longer than a broker reuses a measurement.
  await delay(3_500)
  for (const broker of cluster.brokers) {
    const startMs = performance.now()
    let scrapeMs: number | undefined
    const page = scrape(broker).finally(() => {
      scrapeMs = Math.round(performance.now() - startMs)
    })
    let slowestProbeMs = 0
    while (scrapeMs === undefined) {
      const probeMs = performance.now()
      await (await fetch(`http://${httpAddress(broker)}/healthz/live`)).text()
      slowestProbeMs = Math.max(slowestProbeMs, Math.round(performance.now() - probeMs))
      await delay(5)
    }
    const text = await page
    const lagSeries = text.match(/^kafka_consumergroup_lag_seconds/gm)?.length ?? 0
    const kib = text.length >> 10
    rows.push({ round, broker: broker.id, kib, lagSeries, scrapeMs, slowestProbeMs })
  }
}
const epochs = await valuesOf(cluster, 'kafka_server_raftmetrics_current_epoch')
const elections = await valuesOf(cluster, 'naru_leader_elections_total')
for (const row of [...rows, { epochs, elections }]) process.stdout.write(`${JSON.stringify(row)}\n`)
