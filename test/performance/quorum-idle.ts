/**
 * Measures the CPU and memory usage of three idle brokers.
 * Usage: node test/performance/quorum-idle.ts [seconds]
 */
import { cpuSeconds } from '@naru/bench'
import { memory } from '../support/process-memory.ts'
import { TestCluster } from '../support/test-cluster.ts'

const seconds = Number(process.argv[2] ?? 30)
const settleMs = 10_000

await using cluster = await TestCluster.start()
const controller = await cluster.controller()
await pause(settleMs)
await report()

async function report(): Promise<void> {
  const before = await Promise.all(cluster.brokers.map(({ process: { pid } }) => cpuSeconds(pid)))
  await pause(seconds * 1_000)
  for (const [index, { id, process: child }] of cluster.brokers.entries()) {
    const cpuPercent = (((await cpuSeconds(child.pid)) - (before[index] ?? 0)) / seconds) * 100
    const role = id === controller.id ? 'leader' : 'follower'
    const { residentMb } = await memory(child.pid)
    console.log(`broker ${id} (${role}): ${cpuPercent.toFixed(2)} % of a core, ${residentMb} MB`)
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
