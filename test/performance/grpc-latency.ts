/**
 * Measures unary Produce latency and total broker CPU with three brokers and three replicas,
 * running `examples/go/latency` once per round. Brokers warm up for a few minutes, so early rounds
 * are less representative.
 * Usage: node test/performance/grpc-latency.ts [calls per second] [seconds] [rounds]
 */
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { cpuSeconds } from '@naru/bench'
import { prepareExamples, startExample } from '../support/example-programs.ts'
import { createReplicated } from '../support/replicated-topic.ts'
import { TestCluster } from '../support/test-cluster.ts'

const rate = Number(process.argv[2] ?? 500)
const seconds = Number(process.argv[3] ?? 10)
const rounds = Number(process.argv[4] ?? 20)
const topic = 'measured'

prepareExamples()
await using cluster = await TestCluster.prepare()
const addresses = await cluster.enableGrpc()
await cluster.startAll()
await createReplicated(cluster, topic, 6)

for (let round = 0; round < rounds; round++) {
  const before = await totalCpuSeconds()
  const client = startExample('go', ['latency', topic, `${rate}`, `${seconds}`], addresses.join())
  client.stderr.pipe(process.stderr)
  const [output] = await Promise.all([text(client.stdout), once(client, 'close')])
  const cpuMs = (((await totalCpuSeconds()) - before) / (rate * seconds)) * 1_000
  console.log(`${output.trim()}; ${cpuMs.toFixed(2)} ms of CPU per call`)
}

async function totalCpuSeconds(): Promise<number> {
  const seconds = await Promise.all(cluster.brokers.map(({ process }) => cpuSeconds(process.pid)))
  return seconds.reduce((sum, value) => sum + value, 0)
}
