/**
 * Simulates time retention in a cluster whose clocks all drift, while a minority of them jumps in
 * either direction and brokers crash, pause or are cut off. `DatedWorkload` holds the oracle.
 */
import type { SeededRandom } from '@naru/fakes'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import {
  type ClusterSimulation,
  type ReplicationSummary,
  runDeterministically,
} from '../replication/replication-simulation.ts'
import { ClockCluster } from './clock-cluster.ts'
import { DatedWorkload, retentionMs } from './dated-workload.ts'

const stepIntervalMs = 100
const timeoutMs = 30_000
const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000]
/** The first is within the tolerance. */
const errorsMs = [3 * minuteMs, 20 * minuteMs, 2 * hourMs, 8 * dayMs, 400 * dayMs]

class ClockSimulation implements ClusterSimulation {
  readonly cluster: ClockCluster
  readonly workload: DatedWorkload
  readonly #random: SeededRandom
  /** The minority whose clocks may be wrong. */
  readonly #suspects: ClusterNode[] = []
  /** What was done to the cluster, for the report of a violation. */
  readonly #timeline: string[] = []

  constructor(seed: number) {
    this.cluster = new ClockCluster(seed)
    this.workload = new DatedWorkload(this.cluster)
    this.#random = this.cluster.random.split()
    const { brokerNodes, nodes } = this.cluster
    const candidates = [...brokerNodes]
    while (2 * (this.#suspects.length + 1) < brokerNodes.length)
      this.#suspects.push(...candidates.splice(this.#random.below(candidates.length), 1))
    // A dedicated controller has no vote.
    this.#suspects.push(...nodes.filter((node) => !brokerNodes.includes(node)))
  }

  async run(): Promise<void> {
    try {
      await this.#start()
      if (this.#random.chance(0.2)) await this.#wakeUp()
      for (let episode = 0; episode < 2; episode++) await this.#runEpisode()
      await this.#checkVerdicts()
      await this.#checkExpiry()
    } catch (error) {
      if (error instanceof Error) error.message += `\n${this.#timeline.join('\n')}`
      throw error
    }
  }

  async #start(): Promise<void> {
    const { cluster, workload } = this
    if (this.#random.chance(0.3)) this.#jump()
    await this.#restartAll()
    // The wrong clocks may have been a majority of the brokers that registered first.
    await this.#runFor(600)
    workload.createTopics()
    await this.#expect('topics get leaders', () => !workload.isWarmingUp)
    await this.#runFor(500)
    this.#record(`brokers ${cluster.brokerNodes.map(({ id }) => id)} are serving`)
  }

  /** All clocks jump together, which must raise no warning. */
  async #wakeUp(): Promise<void> {
    const { cluster, workload } = this
    if (cluster.errorsMs.size > 0) return
    const durationMs = this.#random.pick([20 * minuteMs, 8 * hourMs])
    this.#record(`all machines sleep for ${durationMs} ms`)
    cluster.sleep(durationMs)
    workload.expectWrites()
    await this.#runFor(3_000)
    await this.#expect('writes resume after a sleep', () => workload.unwritten.length === 0)
    checkInvariant(!cluster.hasWarned, 'a sleep raises no warning', () => 'clock-skewed')
  }

  async #runEpisode(): Promise<void> {
    const random = this.#random
    this.#jump()
    await this.#runFor(random.pick([0, 200, 2_500]))
    if (random.chance(0.6)) this.#injectFault()
    await this.#runFor(random.pick([200, 1_500]))
    if (random.chance(0.5)) this.#jump()
    if (random.chance(0.3)) await this.#restartSuspect()
    await this.#runFor(random.pick([500, 3_000]))
    this.cluster.network.healAll()
    for (const { host } of this.cluster.nodes) this.cluster.network.resume(host)
    await this.#restartAll()
  }

  #jump(): void {
    const random = this.#random
    // Wrong clocks that agree with each other are the likeliest to pass for a majority.
    const sharedMs = random.pick([-1, 1]) * random.pick(errorsMs)
    for (const node of this.#suspects) {
      const errorMs = random.pick([sharedMs, sharedMs, sharedMs, -sharedMs, 0])
      this.#record(`the clock of node ${node.id} is off by ${errorMs} ms`)
      this.cluster.setError(node, errorMs)
    }
  }

  #injectFault(): void {
    const { cluster } = this
    const random = this.#random
    const node = random.pick([cluster.leader?.node, undefined]) ?? random.pick(cluster.nodes)
    const kind = random.pick(['is killed', 'is killed', 'is paused', 'is cut off'])
    this.#record(`node ${node.id} ${kind}`)
    if (kind === 'is killed') this.#kill(node)
    else if (kind === 'is paused') cluster.network.stop(node.host)
    else
      for (const { host } of cluster.nodes)
        if (host !== node.host) cluster.network.partition(node.host, host)
  }

  /** The new process knows nothing of the majority's time. */
  async #restartSuspect(): Promise<void> {
    const node = this.#random.pick(this.#suspects)
    this.#record(`node ${node.id} restarts`)
    this.#kill(node)
    await this.#runFor(200)
    this.cluster.start(node)
    await this.#runFor(2_000)
  }

  #kill(node: ClusterNode): void {
    this.workload.hasRestarted = true
    this.cluster.kill(node, { isPowerLost: false })
  }

  async #restartAll(): Promise<void> {
    const { cluster } = this
    await this.#expect('all nodes start', () => {
      for (const node of cluster.nodes) cluster.start(node)
      return cluster.nodes.every(({ id }) => cluster.brokerOf(id)?.isStarted)
    })
  }

  /** Exactly the brokers with a wrong clock are unready, and all topics accept writes. */
  async #checkVerdicts(): Promise<void> {
    const { cluster, workload } = this
    const statusOf = ({ id }: ClusterNode) =>
      cluster.brokerOf(id)?.services?.health.readiness().status
    const isWrong = (node: ClusterNode) => Math.abs(cluster.errorsMs.get(node) ?? 0) > 5 * minuteMs
    await this.#expect('health names the wrong clocks', () =>
      cluster.brokerNodes.every(
        (node) => statusOf(node) === (isWrong(node) ? 'wrong-clock' : 'ready'),
      ),
    )
    workload.expectWrites()
    await this.#expect('writes continue', () => workload.unwritten.length === 0)
  }

  /** Retention resumes once the clocks are right. */
  async #checkExpiry(): Promise<void> {
    const { cluster, workload } = this
    workload.finish()
    for (const node of this.#suspects) cluster.setError(node, 0)
    await this.#runFor(1_000)
    // Late dates may be ahead by the largest error.
    this.#record('the clocks are right, and all records expire')
    cluster.sleep(2 * retentionMs + Math.max(...errorsMs))
    await this.#expect('expired records are deleted', () => [...workload.problems()].length === 0)
  }

  async #expect(rule: string, isDone: () => boolean): Promise<void> {
    await this.#runFor(timeoutMs, isDone)
    checkInvariant(isDone(), rule, () => [...this.workload.problems()].join('; '))
  }

  async #runFor(durationMs: number, isDone = () => false): Promise<void> {
    const { cluster, workload } = this
    const endMs = cluster.clock.monotonic() + durationMs
    while (cluster.clock.monotonic() < endMs && !isDone()) {
      await cluster.runUntil(cluster.clock.monotonic() + stepIntervalMs)
      workload.step()
    }
  }

  #record(event: string): void {
    const { clock, leader } = this.cluster
    const controller = leader?.node.id ?? 'none'
    this.#timeline.push(
      `at ${Math.round(clock.monotonic())} ms, controller ${controller}: ${event}`,
    )
  }
}

export function simulateClocks(seed: number): Promise<ReplicationSummary> {
  return runDeterministically(seed, () => new ClockSimulation(seed))
}
