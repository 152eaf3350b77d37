/**
 * Soak test: produces at a fraction of the peak throughput of three brokers with three replicas
 * while retention deletes old segments. Reports throughput, latency and memory every minute.
 * Usage: node test/performance/soak.ts [minutes] [fraction]
 */

import type { BenchStats } from '@naru/bench'
import {
  addProducers,
  type BenchContext,
  benchTarget,
  Load,
  residentMb,
  type WriteOptions,
  withNewTopic,
} from '@naru/bench'
import { connect } from '@naru/client'
import { TestCluster } from '../support/test-cluster.ts'

const minutes = Number(process.argv[2] ?? 10)
const fraction = Number(process.argv[3] ?? 0.7)
const recordBytes = 1_024
const config = { 'segment.bytes': '67108864', 'retention.bytes': '268435456' }
const { signal } = new AbortController()

await using cluster = await TestCluster.start({
  settings: { 'log.retention.check.interval.ms': '10000' },
})
const { bootstrap } = cluster
const pids = cluster.brokers.map(({ process: { pid } }) => pid)
const options: WriteOptions & { readonly partitions: number } = {
  bootstrap,
  format: 'table',
  timeout: 10_000,
  partitions: 6,
  replicas: 3,
  batch: 16,
  size: recordBytes,
  acks: 'all',
  warmUp: 0,
  duration: 60_000,
  megabytes: Number.POSITIVE_INFINITY,
}
await using client = await connect(bootstrap)
await withNewTopic(client, benchTarget(options, config, pids), options, async (stage) => {
  await write(stage, { duration: 20_000 })
  const { recordsPerS: peakRate } = await write(stage, { duration: 20_000 })
  console.log(`peak throughput ${inMb(peakRate)} MB/s`)
  for (let minute = 1; minute <= minutes; minute++) {
    const { recordsPerS, latency } = await write(stage, { rate: peakRate * fraction })
    const [p50, p99] = [latency.p50, latency.p99].map((micros) => (micros / 1_000).toFixed(1))
    const resident = (await Promise.all(pids.map(residentMb))).join(', ')
    const summary = `${inMb(recordsPerS)} MB/s, p50 ${p50} ms, p99 ${p99} ms`
    console.log(`minute ${minute}: ${summary}, resident ${resident} MB`)
  }
})

async function write(stage: BenchContext, overrides: Partial<WriteOptions>): Promise<BenchStats> {
  const merged = { ...options, ...overrides }
  using load = new Load(signal)
  await addProducers(load, stage, merged)
  return await load.measure(merged, [])
}

function inMb(records: number): string {
  return ((records * recordBytes) / 1e6).toFixed(1)
}
