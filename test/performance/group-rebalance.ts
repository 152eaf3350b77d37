/**
 * Measures how long a KIP-848 group takes to converge after one member joins or leaves. Members
 * only heartbeat; they fetch nothing.
 * Usage: node test/performance/group-rebalance.ts [members] [rounds]
 */
import { randomUUID } from 'node:crypto'
import { apis, type RequestOf } from '@naru/protocol'
import { coordinatorOf } from '../support/coordinator.ts'
import { eventually } from '../support/eventually.ts'
import { createReplicated } from '../support/replicated-topic.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { WireClient } from '../support/wire-client.ts'

type Heartbeat = RequestOf<typeof apis.consumerGroupHeartbeat>

const size = Number(process.argv[2] ?? 100)
const rounds = Number(process.argv[3] ?? 5)
const groupId = 'rebalanced'
const topic = 'shared'
const partitionsPerMember = 2
const partitions = partitionsPerMember * size
const version = 1
const leaveEpoch = -1
const timeoutMs = 120_000

class Member {
  readonly #client: WireClient
  readonly #memberId = randomUUID()
  #owned: Heartbeat['topicPartitions'] = []
  #isLeaving = false
  readonly #ended: Promise<void>
  #wake = () => {}
  epoch = 0
  intervalMs = 0

  constructor(bootstrap: string) {
    this.#client = new WireClient(bootstrap)
    this.#ended = this.#run()
  }

  get partitions(): number {
    return this.#owned?.reduce((sum, entry) => sum + entry.partitions.length, 0) ?? 0
  }

  async leave(): Promise<void> {
    this.#isLeaving = true
    this.#wake()
    await this.#ended
  }

  /** Heartbeats at the coordinator's interval, and immediately to acknowledge an assignment. */
  async #run(): Promise<void> {
    await this.#heartbeat({ rebalanceTimeoutMs: 300_000, subscribedTopicNames: [topic] })
    while (!this.#isLeaving) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve
        setTimeout(resolve, this.intervalMs)
      })
      if (!this.#isLeaving) await this.#heartbeat()
    }
    await this.#send({ memberEpoch: leaveEpoch })
    await this.#client[Symbol.asyncDispose]()
  }

  async #heartbeat(fields: Partial<Heartbeat> = {}): Promise<void> {
    let request: Partial<Heartbeat> = { ...fields, topicPartitions: this.#owned }
    for (;;) {
      const { memberEpoch, heartbeatIntervalMs, assignment } = await this.#send(request)
      this.epoch = memberEpoch
      this.intervalMs = heartbeatIntervalMs
      if (assignment === null) return
      this.#owned = assignment.topicPartitions
      request = { topicPartitions: this.#owned }
    }
  }

  async #send(fields: Partial<Heartbeat>) {
    const response = await this.#client.request(apis.consumerGroupHeartbeat, version, {
      groupId,
      memberId: this.#memberId,
      memberEpoch: this.epoch,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: -1,
      subscribedTopicNames: null,
      subscribedTopicRegex: null,
      serverAssignor: null,
      topicPartitions: null,
      ...fields,
    })
    if (typeof response === 'string') throw new Error(`No heartbeat response: ${response}`)
    if (response.errorCode === 0) return response
    throw new Error(`Heartbeat failed with error ${response.errorCode}: ${response.errorMessage}`)
  }
}

await using cluster = await TestCluster.start()
await createReplicated(cluster, topic, partitions)
const { bootstrap } = await coordinatorOf(cluster, groupId)
const members = Array.from({ length: size }, () => new Member(bootstrap))
await waitForConvergence('all members have joined', 0)
const times = { joined: [] as number[], left: [] as number[] }
for (let round = 0; round < rounds; round++) {
  times.joined.push(await timeOf(async () => void members.push(new Member(bootstrap))))
  times.left.push(await timeOf(async () => members.shift()?.leave()))
}
// Members that wait for partitions get a shorter interval, so use the maximum.
const intervalMs = Math.max(...members.map((member) => member.intervalMs))
report('after a join', times.joined, 3 * intervalMs + 1_000)
report('after a leave', times.left, intervalMs + 500)
await Promise.all(members.map((member) => member.leave()))

/** Time from a change until all members are in the new epoch and every partition is owned. */
async function timeOf(change: () => Promise<unknown>): Promise<number> {
  const before = Math.max(...members.map(({ epoch }) => epoch))
  const startMs = performance.now()
  await change()
  await waitForConvergence('the group has converged', before)
  return performance.now() - startMs
}

function waitForConvergence(label: string, before: number): Promise<boolean> {
  const check = () => {
    const epochs = new Set(members.map(({ epoch }) => epoch))
    const owned = members.reduce((sum, member) => sum + member.partitions, 0)
    const isNew = Math.max(...epochs) > before
    return (isNew && epochs.size === 1 && owned === partitions) || undefined
  }
  return eventually(label, check, timeoutMs)
}

function report(label: string, samples: readonly number[], targetMs: number): void {
  const sorted = samples.map(Math.round).toSorted((a, b) => a - b)
  console.log(`${size} members, ${label}: ${sorted.join(', ')} ms; target: <= ${targetMs} ms`)
}
