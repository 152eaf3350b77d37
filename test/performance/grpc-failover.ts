/**
 * Kills the partition leader while a program from examples/ produces synchronously over gRPC, and
 * reports the longest gap between acknowledgements for each kill.
 * Usage: node test/performance/grpc-failover.ts [kills] [python|go|typescript]
 */
import { createInterface } from 'node:readline'
import { type Language, prepareExamples, startExample } from '../support/example-programs.ts'
import { createReplicated, leaderOf, waitForFullIsr } from '../support/replicated-topic.ts'
import { TestCluster } from '../support/test-cluster.ts'

const kills = Number(process.argv[2] ?? 10)
const language = (process.argv[3] ?? 'python') as Language
const topic = 'followed'
/** Applies before and after each kill. Longer than any expected gap. */
const observationMs = 2_000

prepareExamples()
await using cluster = await TestCluster.prepare()
const addresses = await cluster.enableGrpc()
await cluster.startAll()
await createReplicated(cluster, topic, 1)

const writer = startExample(language, ['produce', topic], addresses.join())
writer.stderr.pipe(process.stderr)
// The process is killed while its stdin is still being written.
writer.stdin.on('error', () => {})
let lastMs = performance.now()
let longestMs = 0
createInterface(writer.stdout).on('line', () => {
  const nowMs = performance.now()
  longestMs = Math.max(longestMs, nowMs - lastMs)
  lastMs = nowMs
  writer.stdin.write('x\n')
})
writer.stdin.write('x\n')

const pauses: number[] = []
for (let kill = 1; kill <= kills; kill++) {
  await sleep(observationMs)
  const leader = await leaderOf(cluster, topic)
  longestMs = 0
  await leader.kill()
  await sleep(observationMs)
  pauses.push(Math.round(Math.max(longestMs, performance.now() - lastMs)))
  console.log(`kill ${kill}: broker ${leader.id}, ${pauses.at(-1)} ms`)
  await leader.start()
  await waitForFullIsr(cluster, topic)
}
writer.kill()
pauses.sort((a, b) => a - b)
const median = pauses[Math.floor((pauses.length - 1) / 2)]
console.log(`${language}: p50 ${median} ms, longest ${pauses.at(-1)} ms`)

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
