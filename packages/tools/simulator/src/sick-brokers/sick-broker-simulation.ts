/**
 * Simulates a cluster with production timeouts in which a broker falls sick but keeps running,
 * sometimes while another one crashes. `HealthOracle` checks that the cluster serves on, and the
 * invariants of the replication simulation check that it loses nothing in doing so.
 */
import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import { defaultChangesPerBatch } from '@naru/metadata'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { type ClusterOptions, healthyDisk } from '../cluster/cluster-options.ts'
import { maybeLimitLinks } from '../cluster/link-options.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import { describeCluster, hasConverged } from '../replication/replication-health.ts'
import type { ReplicationOptions } from '../replication/replication-options.ts'
import {
  type ClusterSimulation,
  checkReplicas,
  type ReplicationSummary,
  runDeterministically,
} from '../replication/replication-simulation.ts'
import { HealthOracle } from './health-oracle.ts'
import { randomSickness, type Sickness } from './sickness.ts'
import { SteadyWorkload } from './steady-workload.ts'

const stepIntervalMs = 200
const startupTimeoutMs = 20_000
/** A broker that has relapsed must stay healthy for longer before its demotion is lifted. */
const recoveryTimeoutMs = 100_000
/** The time after which a supervisor restarts a process that has exited. */
const restartDelayMs = 2_000

/** More than one sickness and one crash can explain. */
const maxPartitionChanges = 15

class SickBrokerSimulation implements ClusterSimulation {
  readonly cluster: ReplicationCluster
  readonly workload: SteadyWorkload
  readonly #random: SeededRandom
  /** What was done to the cluster, for the report of a violation. */
  readonly #timeline: string[] = []
  readonly #restartAtMs = new Map<ClusterNode, number>()
  readonly #restarted = new Set<ClusterNode>()
  #oracle: HealthOracle | undefined

  constructor(seed: number) {
    const hasDedicatedControllers = seed % 7 === 0
    this.cluster = new ReplicationCluster(seed, {
      cluster: (random) => clusterOptions(random, hasDedicatedControllers),
      data: (random) => dataOptions(random, hasDedicatedControllers),
    })
    maybeLimitLinks(this.cluster, seed)
    this.workload = new SteadyWorkload(this.cluster)
    this.#random = this.cluster.random.split()
  }

  async run(): Promise<void> {
    try {
      await this.#start()
      await this.#runSickness()
    } catch (error) {
      if (error instanceof Error) error.message += `\n${this.#describe()}`
      throw error
    }
  }

  async #start(): Promise<void> {
    const { cluster, workload } = this
    for (const node of cluster.nodes) cluster.start(node)
    await this.#runFor(startupTimeoutMs, () => !workload.isWarmingUp)
    checkInvariant(!workload.isWarmingUp, 'progress', () => describeCluster(cluster, workload))
    await this.#runFor(this.#random.below(2_000))
  }

  async #runSickness(): Promise<void> {
    const { cluster, workload } = this
    const random = this.#random
    const sickness = randomSickness(cluster, random)
    const oracle = new HealthOracle(cluster, workload, sickness)
    this.#oracle = oracle
    const isRecurring = sickness.canRecur && random.chance(0.12)
    const hasCrash = random.chance(0.35)
    // Most runs are short, but each leaves time to miss a deadline.
    const durationMs =
      isRecurring || random.chance(0.1) ? 60_000 : random.pick([20_000, 20_000, 30_000])
    const crashMs = hasCrash ? random.below(15_000) : 0
    const isCrashFirst = hasCrash && random.chance(0.2)
    if (isCrashFirst) {
      this.#crash(sickness)
      await this.#runFor(random.below(3_000))
    } else if (hasCrash) cluster.clock.setTimer(crashMs, () => this.#crash(sickness))

    oracle.onSick({ isRecurring })
    if (isRecurring) await this.#runEpisodes(sickness, durationMs)
    else await this.#runEpisode(sickness, Math.max(durationMs, crashMs + 17_000))
    oracle.onCured()
    // A broker cannot open a directory in which no write succeeds, and must be restarted.
    for (const node of this.#restarted)
      if (cluster.brokerOf(node.id)?.hasFailed === true) cluster.kill(node, { isPowerLost: false })

    await this.#runFor(recoveryTimeoutMs, () => this.#hasRecovered(oracle))
    checkInvariant(this.#hasRecovered(oracle), 'the cluster recovers by itself', () =>
      describeCluster(cluster, workload),
    )
    checkReplicas(cluster, workload)
    const changes = Math.max(...workload.partitions.map(({ partitionEpoch }) => partitionEpoch))
    checkInvariant(
      isRecurring || changes <= maxPartitionChanges,
      'the ISR does not flap',
      () => `${changes} changes`,
    )
  }

  async #runEpisodes(sickness: Sickness, durationMs: number): Promise<void> {
    const { clock } = this.cluster
    const endMs = clock.monotonic() + durationMs
    const sickMs = this.#random.pick([3_000, 7_000, 12_000])
    // Only some brokers notice a one-second pause in a shared fault, and those are then better off.
    const shortestMs = sickness.suspects.length > 0 ? 1_000 : 4_000
    const healthyMs = this.#random.pick([shortestMs, 4_000, 12_000])
    await this.#runEpisode(sickness, sickMs)
    while (clock.monotonic() + healthyMs + sickMs <= endMs) {
      await this.#runFor(healthyMs)
      await this.#runEpisode(sickness, sickMs)
    }
  }

  async #runEpisode(sickness: Sickness, durationMs: number): Promise<void> {
    this.#record(`${sickness.description} for ${durationMs} ms`)
    sickness.begin(durationMs)
    await this.#runFor(durationMs)
    sickness.end()
  }

  /** Ends the process of the controller, the sick node or any other. */
  #crash({ suspects }: Sickness): void {
    const { cluster } = this
    const random = this.#random
    const sick = cluster.nodes.find(({ id }) => id === suspects[0]?.nodeId)
    const node = random.pick([cluster.leader?.node, sick, undefined]) ?? random.pick(cluster.nodes)
    const kind = random.pick(['is killed', 'loses power', 'shuts down'])
    const downMs = random.pick([0, 3_000, 8_000, 20_000])
    this.#record(`node ${node.id} ${kind} for ${downMs} ms`)
    if (kind === 'shuts down') node.stop()
    else cluster.kill(node, { isPowerLost: kind === 'loses power' })
    this.#restartAtMs.set(node, cluster.clock.monotonic() + downMs)
    this.#oracle?.onCrash()
  }

  #hasRecovered(oracle: HealthOracle): boolean {
    return oracle.demotions.length === 0 && hasConverged(this.cluster, this.workload)
  }

  async #runFor(durationMs: number, isDone = () => false): Promise<void> {
    const { cluster, workload } = this
    const endMs = cluster.clock.monotonic() + durationMs
    while (cluster.clock.monotonic() < endMs && !isDone()) {
      this.#restartNodes()
      workload.step()
      await cluster.runUntil(Math.min(endMs, cluster.clock.monotonic() + stepIntervalMs))
      this.#oracle?.check()
    }
  }

  #restartNodes(): void {
    const nowMs = this.cluster.clock.monotonic()
    for (const node of this.cluster.nodes) {
      if (node.incarnation !== undefined) continue
      const atMs = this.#restartAtMs.get(node)
      if (atMs === undefined) {
        this.#record(`node ${node.id} has exited`)
        this.#restartAtMs.set(node, nowMs + restartDelayMs)
      } else if (nowMs >= atMs) {
        this.#restartAtMs.delete(node)
        this.#restarted.add(node)
        this.cluster.start(node)
      }
    }
  }

  #record(event: string): void {
    const { clock, leader } = this.cluster
    const controller = leader?.node.id ?? 'none'
    this.#timeline.push(
      `at ${Math.round(clock.monotonic())} ms, controller ${controller}: ${event}`,
    )
  }

  #describe(): string {
    const { brokerNodes, options, dataOptions } = this.cluster
    const { partitions, description } = this.workload
    this.#record(`violation, with demotions ${JSON.stringify(this.#oracle?.demotions)}`)
    const brokers = brokerNodes.map(({ id }) => id)
    return [
      `brokers ${brokers}, ${options.voters} voters, ${dataOptions.directories} directories, ${description}`,
      ...this.#timeline,
      ...partitions.map(
        ({ partition, leader, replicas, isr, elr }) =>
          `partition ${partition}: ${JSON.stringify({ leader, replicas, isr, elr })}`,
      ),
    ].join('\n')
  }
}

export function clusterOptions(
  random: SeededRandom,
  hasDedicatedControllers: boolean,
): ClusterOptions {
  const brokers = random.pick([3, 3, 3, 4, 5])
  const voters = brokers === 5 && !hasDedicatedControllers ? random.pick([3, 5]) : 3
  return {
    voters,
    observers: hasDedicatedControllers ? brokers : brokers - voters,
    electionTimeoutMs: 600,
    logLimits: {},
    changesPerBatch: random.pick([1, defaultChangesPerBatch, defaultChangesPerBatch]),
    network: {
      ...healthyNetwork,
      delayMs: random.pick([0.1, 0.1, 2]),
      resetOnHealChance: random.pick([0, 0.5, 1]),
    },
    disk: healthyDisk,
    skewMs: random.pick([0, 3_600_000]),
    imageCheckInterval: 5,
    clients: 0,
    olderVersionFraction: 0,
    faultPhaseMs: 0,
  }
}

export function dataOptions(
  random: SeededRandom,
  hasDedicatedControllers: boolean,
): ReplicationOptions {
  return {
    hasDedicatedControllers,
    directories: random.pick([1, 1, 2]),
    maxLagMs: 5_000,
    maxClientLatencyMs: 1,
    segmentBytes: random.pick([30_000, 1 << 20, 1 << 20]),
    journalBytes: 131_072,
    brokerSettings: {
      'naru.log.dir.reserved.bytes': 32_768,
      'replica.high.watermark.checkpoint.interval.ms': 5_000,
      // At the default of five minutes, nothing would offer a sick broker its partitions again.
      'leader.imbalance.check.interval.seconds': random.pick([3, 300]),
    },
    topics: 1,
    producers: 1,
    consumers: 0,
    slowDiskChance: 0,
    slowDiskMs: 0,
    lossChance: 0,
    losesData: false,
    restoresStorage: false,
    deletesRecords: false,
    throttles: false,
    hasUnflushed: false,
  }
}

export function simulateSickBrokers(seed: number): Promise<ReplicationSummary> {
  return runDeterministically(seed, () => new SickBrokerSimulation(seed))
}
