/**
 * Runs Kafka's producer-perf with default settings during controlled shutdowns (SIGTERM) of the
 * partition leader. Reports the maximum latency per shutdown and any producer warnings.
 * Usage: node test/performance/controlled-shutdown.ts [shutdowns]
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { apis } from '@naru/protocol'
import { eventually } from '../support/eventually.ts'
import { hasJavaTools, javaArguments } from '../support/java-tools.ts'
import { leaderOf, partitionsOf } from '../support/replicated-topic.ts'
import { create, newTopic } from '../support/requests.ts'
import { TestCluster } from '../support/test-cluster.ts'

const shutdowns = Number(process.argv[2] ?? 30)
const topic = 'planned'
const perSecond = 500
const seconds = 6
/** The first records wait for the topic's metadata. */
const warmupSeconds = 2

if (!hasJavaTools()) throw new Error("Kafka's tools are unavailable: install java and mvn")
await using cluster = await TestCluster.start()
const shape = { numPartitions: 1, replicationFactor: 3, configs: { 'min.insync.replicas': '2' } }
const response = await cluster
  .broker(1)
  .request(apis.createTopics, 7, create([newTopic(topic, shape)]))
if (response?.topics[0]?.errorCode !== 0) throw new Error(`Failed to create topic ${topic}`)

const maxLatencies: number[] = []
const warnings: string[] = []
for (let stop = 0; stop < shutdowns; stop++) {
  const leader = await leaderOf(cluster, topic)
  maxLatencies.push(await produceWhile(() => leader.stop()))
  await leader.start()
  await eventually('all replicas are in sync', async () => {
    const [state] = (await partitionsOf(cluster, topic)) ?? []
    return state?.isrNodes.length === 3 || undefined
  })
}
maxLatencies.sort((a, b) => a - b)
const percentile = (fraction: number) =>
  maxLatencies[Math.min(shutdowns - 1, Math.floor(fraction * shutdowns))]
console.log(
  `${shutdowns} shutdowns, max latency: p50 ${percentile(0.5)} ms, p99 ${percentile(0.99)} ms; all: ${maxLatencies}`,
)
console.log(`${warnings.length} producer warnings`, ...new Set(warnings))

/** Returns the maximum produce latency after warm-up, in milliseconds. */
async function produceWhile(stopLeader: () => Promise<unknown>): Promise<number> {
  const args = {
    '--topic': topic,
    '--num-records': perSecond * seconds,
    '--throughput': perSecond,
    '--record-size': 100,
    '--warmup-records': perSecond * warmupSeconds,
    '--reporting-interval': 1_000,
    '--bootstrap-server': cluster.bootstrap,
  }
  const argv = Object.entries(args).flatMap(([name, value]) => [name, String(value)])
  const child = spawn('java', javaArguments('producer-perf', argv), { stdio: 'pipe' })
  const exited = once(child, 'close')
  let reports = 0
  let summary = ''
  let stopping: Promise<unknown> | undefined
  createInterface({ input: child.stdout }).on('line', (line) => {
    summary = line
    if (++reports === warmupSeconds + 1) stopping = stopLeader()
  })
  createInterface({ input: child.stderr }).on('line', (line) => warnings.push(line))
  await exited
  await stopping
  const match = /([\d.]+) ms max latency/.exec(summary)
  if (match === null) throw new Error(`Cannot parse the producer-perf summary: ${summary}`)
  return Number(match[1])
}
