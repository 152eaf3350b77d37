/**
 * Measures the cost of idle groups. Each member has a connection and heartbeats every three
 * seconds, the client default.
 * Usage: node test/performance/groups-idle.ts [groups] [members per group] [seconds]
 */

import { cpuSeconds } from '@naru/bench'
import { apis } from '@naru/protocol'
import { eventually } from '../support/eventually.ts'
import { memory } from '../support/process-memory.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { WireClient } from '../support/wire-client.ts'

const groups = Number(process.argv[2] ?? 1_000)
const size = Number(process.argv[3] ?? 5)
const seconds = Number(process.argv[4] ?? 30)
const heartbeatMs = 3_000
/** Groups that form concurrently. */
const concurrency = 50

interface Member {
  readonly client: WireClient
  readonly identity: {
    readonly groupId: string
    readonly generationId: number
    readonly memberId: string
    readonly groupInstanceId: null
  }
}

await using cluster = await TestCluster.start({
  settings: { 'group.initial.rebalance.delay.ms': '100' },
})
await report('without groups')
const members: Member[] = []
for (let from = 0; from < groups; from += concurrency) {
  const joins = Array.from({ length: Math.min(concurrency, groups - from) }, (_, position) =>
    formGroup(from + position),
  )
  members.push(...(await Promise.all(joins)).flat())
}
let failedHeartbeats = 0
const timers = members.map((member, position) => {
  const startMs = (position * heartbeatMs) / members.length
  return setTimeout(() => setInterval(() => heartbeat(member), heartbeatMs).unref(), startMs)
})
await pause(2 * heartbeatMs)
await report(`${groups} groups of ${size}`)
console.log(`${failedHeartbeats} heartbeats failed`)
for (const timer of timers) clearTimeout(timer)
process.exit()

/** Joins all members and syncs an empty assignment. */
async function formGroup(index: number): Promise<Member[]> {
  const groupId = `group-${index}`
  const address = await coordinatorOf(groupId)
  const clients = Array.from({ length: size }, () => new WireClient(address))
  const joined = await Promise.all(clients.map((client) => join(client, groupId)))
  const joins = clients.map((client, position) => {
    const { memberId = '', generationId = -1 } = joined[position] ?? {}
    return { client, identity: { groupId, memberId, generationId, groupInstanceId: null } }
  })
  const synced = joins.map(({ client, identity }) =>
    client.request(apis.syncGroup, 3, {
      ...identity,
      protocolType: null,
      protocolName: null,
      assignments: [],
    }),
  )
  await Promise.all(synced)
  return joins
}

/** Retries, because the coordinator may still be loading. */
function join(client: WireClient, groupId: string) {
  return eventually(`a member of ${groupId}`, async () => {
    const response = await client.request(apis.joinGroup, 3, {
      groupId,
      sessionTimeoutMs: 45_000,
      rebalanceTimeoutMs: 60_000,
      memberId: '',
      groupInstanceId: null,
      protocolType: 'consumer',
      reason: null,
      protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
    })
    return typeof response !== 'string' && response.errorCode === 0 ? response : undefined
  })
}

function coordinatorOf(groupId: string): Promise<string> {
  return eventually(`a coordinator of ${groupId}`, async () => {
    const request = { key: groupId, keyType: 0, coordinatorKeys: [groupId] }
    const response = await cluster.broker(1).request(apis.findCoordinator, 4, request)
    const [coordinator] = response?.coordinators ?? []
    return coordinator?.errorCode === 0 ? `${coordinator.host}:${coordinator.port}` : undefined
  })
}

async function heartbeat({ client, identity }: Member): Promise<void> {
  const response = await client.request(apis.heartbeat, 3, identity)
  if (typeof response === 'string' || response.errorCode !== 0) failedHeartbeats++
}

async function report(label: string): Promise<void> {
  const before = await Promise.all(cluster.brokers.map(({ process: { pid } }) => cpuSeconds(pid)))
  await pause(seconds * 1_000)
  for (const [index, { id, process: child }] of cluster.brokers.entries()) {
    const cpuPercent = (((await cpuSeconds(child.pid)) - (before[index] ?? 0)) / seconds) * 100
    const { residentMb } = await memory(child.pid)
    console.log(`${label}, broker ${id}: ${cpuPercent.toFixed(1)} % of a core, ${residentMb} MB`)
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
