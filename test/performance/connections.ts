/**
 * Measures the produce rate with few and with many connections: 1 KB records, acks=all, three
 * brokers, three replicas, one request in flight per connection.
 * Usage: node test/performance/connections.ts [seconds] [rounds]
 */

import { createReplicated, leaderOf } from '../support/replicated-topic.ts'
import { batch } from '../support/requests.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { WireClient } from '../support/wire-client.ts'
import { writeTo } from '../support/write-latency.ts'

const seconds = Number(process.argv[2] ?? 10)
const rounds = Number(process.argv[3] ?? 3)
const counts = [50, 500]
const topics = ['first', 'second', 'third']
const records = batch(['x'.repeat(1_024)])

await using cluster = await TestCluster.prepare()
await cluster.startAll()
for (const topic of topics) await createReplicated(cluster, topic, 1)
const leaders = await Promise.all(topics.map((topic) => leaderOf(cluster, topic)))
for (let round = 0; round < rounds; round++) {
  for (const count of counts) {
    console.log(`${count} connections: ${Math.round(await writesPerSecond(count))} writes/s`)
  }
}

async function writesPerSecond(connections: number): Promise<number> {
  let written = 0
  const endMs = performance.now() + seconds * 1_000
  const writer = async (_: unknown, index: number) => {
    const topicIndex = index % topics.length
    await using client = new WireClient(leaders[topicIndex]?.bootstrap ?? '')
    while (performance.now() < endMs) {
      await writeTo(client, topics[topicIndex] ?? '', records)
      written++
    }
  }
  await Promise.all(Array.from({ length: connections }, writer))
  return written / seconds
}
