/**
 * Kills the coordinator of a ten-member group and reports each member's longest gap between
 * records. Each member owns one partition, which gets a record every 20 ms. Clients use their
 * defaults, except for shorter kafkajs heartbeat and fetch intervals.
 * Usage: node test/performance/group-failover.ts [kills] [java|kafkajs|platformatic]
 */
import { connect } from '@naru/client'
import { coordinatorOf } from '../support/coordinator.ts'
import { eventually } from '../support/eventually.ts'
import {
  type ClientFamily,
  consoleConsumer,
  type GroupMember,
  kafkajs,
  platformatic,
} from '../support/group-member.ts'
import { createReplicated, waitForFullIsr } from '../support/replicated-topic.ts'
import { TestCluster } from '../support/test-cluster.ts'

const kills = Number(process.argv[2] ?? 10)
const families: Readonly<Record<string, ClientFamily>> = {
  java: consoleConsumer('classic'),
  kafkajs,
  platformatic: platformatic('classic'),
}
const family = families[process.argv[3] ?? 'java']
if (family === undefined)
  throw new Error(`client must be one of ${Object.keys(families)}, got ${process.argv[3]}`)
const members = 10
const name = 'followed'
const sendIntervalMs = 20
/** Longer than any expected gap. */
const observationMs = 5_000

await using cluster = await TestCluster.start()
await createReplicated(cluster, name, members)
await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 20_000 })
await using producer = client.producer()
const sending = setInterval(() => {
  for (let partition = 0; partition < members; partition++) {
    producer.send({ topic: name, partition, value: 'x' }).catch(() => {})
  }
}, sendIntervalMs)
const consumers = await Promise.all(
  Array.from({ length: members }, () =>
    family.join({ bootstrap: cluster.bootstrap, group: name, topic: name }),
  ),
)
await eventually(
  'every member has its partition',
  () => consumers.every(isReading) || undefined,
  120_000,
)

const pauses: number[] = []
for (let kill = 0; kill < kills; kill++) {
  const coordinator = await coordinatorOf(cluster, name)
  const watched = consumers.map(longestPause)
  await coordinator.kill()
  const longest = await Promise.all(watched)
  pauses.push(...longest)
  console.log(`kill ${kill + 1}: ${longest.map(Math.round).sort((a, b) => a - b)} ms`)
  await coordinator.start()
  await waitForFullIsr(cluster, name)
  await waitForFullIsr(cluster, '__consumer_offsets')
}
pauses.sort((a, b) => a - b)
const percentile = (fraction: number) =>
  Math.round(pauses[Math.floor(fraction * (pauses.length - 1))] as number)
console.log(
  `${pauses.length} pauses: p50 ${percentile(0.5)} ms, p99 ${percentile(0.99)} ms, longest ${percentile(1)} ms`,
)
clearInterval(sending)
await Promise.all(consumers.map((member) => member.leave()))

function isReading({ read }: GroupMember): boolean {
  return (
    read.length > 0 && new Set(read.slice(-members).map(({ partition }) => partition)).size === 1
  )
}

/** The longest gap between records during the observation window, in milliseconds. */
async function longestPause({ read }: GroupMember): Promise<number> {
  const startMs = performance.now()
  let count = read.length
  let lastMs = startMs
  let longest = 0
  while (performance.now() < startMs + observationMs) {
    await new Promise((resolve) => setTimeout(resolve, 5))
    const nowMs = performance.now()
    longest = Math.max(longest, nowMs - lastMs)
    if (read.length === count) continue
    count = read.length
    lastMs = nowMs
  }
  return longest
}
