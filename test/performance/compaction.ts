/**
 * Measures compaction of a log with random keys: throughput, broker CPU and memory, and the produce
 * latency of another topic before and during compaction.
 * Usage: node test/performance/compaction.ts [megabytes] [keys]
 */
import { writeFileSync } from 'node:fs'
import { cpuSeconds } from '@naru/bench'
import { apis } from '@naru/protocol'
import { encodeBatch } from '@naru/records'
import { BrokerDriver } from '../support/broker-driver.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { memory } from '../support/process-memory.ts'
import { alter, operations } from '../support/requests.ts'
import { WireClient } from '../support/wire-client.ts'
import { printLatencies, sleep, writeLatencies, writeTo } from '../support/write-latency.ts'

const megabytes = Number(process.argv[2] ?? 1_000)
const keys = Number(process.argv[3] ?? 1_000_000)
const value = Buffer.alloc(1_000, 'x')
const recordsPerBatch = 500
const baselineMs = 15_000
const timeoutMs = 3_600_000
const dayMs = 86_400_000

/** The broker's `log-compacted` log event. */
interface Compacted {
  readonly event: string
  readonly log: string
  readonly ms: number
  readonly bytes: number
  readonly bytesAfter: number
}

await using broker = await BrokerProcess.start(['log.cleaner.backoff.ms=100'])
await using target = new BrokerDriver(broker.bootstrap)
await target.createTopic('probe')
await target.createTopic('big', { configs: { 'retention.ms': '-1' } })
await write()
const cpuBefore = await cpuSeconds(broker.pid)
printLatencies('before', await writeLatencies(broker.bootstrap, 'probe', sleep(baselineMs)))
const { residentMb } = await memory(broker.pid)
// Reset the peak RSS.
if (process.platform === 'linux') writeFileSync(`/proc/${broker.pid}/clear_refs`, '5')
const cpuAtStart = await cpuSeconds(broker.pid)
const startedMs = performance.now()
const change = alter('big', [['cleanup.policy', operations.set, 'compact']])
await target.requestRaw(apis.incrementalAlterConfigs, 1, change)
const compacted = eventually('the log is compacted', compactedLog, timeoutMs)
printLatencies('meanwhile', await writeLatencies(broker.bootstrap, 'probe', compacted))
const { ms, bytes, bytesAfter } = await compacted
const probeCpu = ((cpuAtStart - cpuBefore) / baselineMs) * (performance.now() - startedMs)
const cpu = (await cpuSeconds(broker.pid)) - cpuAtStart - probeCpu
const [from, to] = [bytes / 1e6, bytesAfter / 1e6]
console.log(`compacted ${from.toFixed(0)} MB to ${to.toFixed(0)} MB in ${(ms / 1e3).toFixed(1)} s`)
console.log(`${(from / (ms / 1e3)).toFixed(0)} MB/s, ${(from / cpu).toFixed(0)} MB per CPU second`)
console.log(`memory: ${residentMb} MB before, ${(await memory(broker.pid)).peakMb} MB peak`)

async function write(): Promise<void> {
  const batches = Math.ceil((megabytes * 1e6) / (recordsPerBatch * value.length))
  let next = 0
  const writer = async () => {
    await using client = new WireClient(broker.bootstrap)
    while (next++ < batches) await writeTo(client, 'big', batchAt(Date.now() - 10 * dayMs))
  }
  await Promise.all(Array.from({ length: 4 }, writer))
  // A timestamp more than `segment.ms` later rolls the active segment.
  await writeTo(target.client, 'big', batchAt(Date.now()))
}

function batchAt(ms: number): Buffer {
  const records = Array.from({ length: recordsPerBatch }, () => {
    const key = Buffer.from(`key-${Math.floor(Math.random() * keys)}`)
    return { key, value, headers: [], timestamp: BigInt(ms) }
  })
  return encodeBatch(records)
}

function compactedLog(): Compacted | undefined {
  const lines = broker.log.split('\n').filter((line) => line.includes('"log-compacted"'))
  return lines.map((line) => JSON.parse(line) as Compacted).find(({ log }) => log === 'big-0')
}
