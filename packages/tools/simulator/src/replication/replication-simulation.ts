/**
 * Simulates a cluster with replicated partitions: a phase of random machine, disk and network
 * faults, then a fault-free phase in which all replicas must rejoin the ISR.
 */

import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import { type Fault, powerLosses, transientFaults } from '../cluster/cluster-faults.ts'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { healthyDisk } from '../cluster/cluster-options.ts'
import { maybeLimitLinks } from '../cluster/link-options.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { checkpointFaults } from './checkpoint-faults.ts'
import { ReplicationCluster } from './replication-cluster.ts'
import {
  dataLosses,
  hostFaults,
  type ReplicationFault,
  replicationFaults,
} from './replication-faults.ts'
import { describeCluster, hasConverged } from './replication-health.ts'
import { randomFailoverOptions, randomReplicationOptions } from './replication-options.ts'
import { ReplicationWorkload } from './replication-workload.ts'
import { restoreStorage } from './storage-restores.ts'
import type { Workload } from './workload.ts'

export interface ReplicationSummary {
  /** Runs with the same trace hash were identical. */
  readonly trace: string
  readonly virtualMs: number
  readonly events: number
  readonly acknowledged: number
  readonly restores: number
}

export interface ClusterSimulation {
  readonly cluster: ReplicationCluster
  readonly workload: Workload
  run(): Promise<void>
}

const recoveryTimeoutMs = 45_000
const stepIntervalMs = 25
const idleMs = 3_000
/** The most events per node and second of an idle cluster: heartbeats and what they cause. */
const maxIdleEventRate = 200
/** The periodic tasks of tiered storage on one broker, such as backups and deletions. */
const tieringTasks = 5

type WorkloadFactory = (cluster: ReplicationCluster) => Workload
type OptionFactories = ConstructorParameters<typeof ReplicationCluster>[1]

class ReplicationSimulation implements ClusterSimulation {
  readonly cluster: ReplicationCluster
  readonly workload: Workload
  readonly #random: SeededRandom
  readonly #faults: readonly (Fault | ReplicationFault)[]
  readonly #faultChance: number
  readonly #checkpointFaults: readonly ReplicationFault[]

  constructor(seed: number, createWorkload: WorkloadFactory, createOptions: OptionFactories) {
    this.cluster = new ReplicationCluster(seed, createOptions)
    maybeLimitLinks(this.cluster, seed)
    this.workload = createWorkload(this.cluster)
    this.#random = this.cluster.random.split()
    const { losesData, restoresStorage, hosts, coordinatorCacheBytes } = this.cluster.dataOptions
    const losses = losesData ? [...powerLosses, ...dataLosses] : []
    const all = [...transientFaults, ...replicationFaults, ...losses]
    this.#faults = all.filter(() => this.#random.chance(0.5))
    if (restoresStorage)
      this.#faults = [...this.#faults, restoreStorage, restoreStorage, restoreStorage]
    if (hosts !== undefined) this.#faults = [...this.#faults, ...hostFaults, ...hostFaults]
    this.#faultChance = this.#random.pick([0.02, 0.06, 0.15])
    this.#checkpointFaults =
      coordinatorCacheBytes === undefined
        ? []
        : checkpointFaults.filter(() => this.#random.chance(0.4))
  }

  async run(): Promise<void> {
    const { cluster, workload } = this
    for (const node of cluster.nodes) cluster.start(node)
    // Let the brokers register first, since faults on an empty cluster reveal little.
    const endMs = cluster.options.faultPhaseMs
    await cluster.runUntil(
      endMs,
      () => cluster.committedMetadata.image.brokers.size === cluster.brokerNodes.length,
    )
    const { maxWarmUpMs = 4_000 } = workload
    while (workload.isWarmingUp && cluster.clock.monotonic() < maxWarmUpMs) {
      workload.step()
      await this.#advance(stepIntervalMs)
    }
    const startMs = cluster.clock.monotonic()
    while (cluster.clock.monotonic() < startMs + endMs) {
      workload.step()
      if (cluster.clock.monotonic() > startMs + 500) this.#maybeInjectFault()
      await this.#advance(stepIntervalMs)
    }
    this.#heal()
    workload.finish()
    await this.#awaitConvergence()
    checkReplicas(cluster, workload)
    if (this.#random.chance(0.2)) await this.#checkIdle()
    workload.close()
  }

  #maybeInjectFault(): void {
    if (this.#faults.length > 0 && this.#random.chance(this.#faultChance)) {
      this.#random.pick(this.#faults)(this.cluster, this.#random)
    }
    if (this.#checkpointFaults.length > 0 && this.#random.chance(0.04))
      this.#random.pick(this.#checkpointFaults)(this.cluster, this.#random)
    if (this.#random.chance(0.15)) this.#restart(0.4)
  }

  async #advance(meanMs: number): Promise<void> {
    const { cluster } = this
    // Deferred messages may have been delivered immediately.
    await cluster.clock.settle()
    cluster.invariants.check()
    await cluster.runUntil(
      cluster.clock.monotonic() + meanMs * (0.5 + this.#random.below(100) / 100),
    )
  }

  #restart(chance: number): void {
    for (const node of this.cluster.nodes) {
      if (node.incarnation === undefined && this.#random.chance(chance)) this.cluster.start(node)
    }
  }

  #heal(): void {
    const { cluster } = this
    cluster.network.faults = healthyNetwork
    cluster.disk = healthyDisk
    cluster.isDiskSlow = false
    cluster.isHealed = true
    cluster.network.healAll()
    for (const node of cluster.nodes) {
      cluster.network.resume(node.host)
      for (const dataDisk of cluster.disksOf(node)) dataDisk.heal()
      if (this.#hasOfflineDisk(node)) cluster.kill(node, { isPowerLost: false })
    }
  }

  #hasOfflineDisk({ id }: ClusterNode): boolean {
    return this.cluster.brokerOf(id)?.hasFailed === true
  }

  async #awaitConvergence(): Promise<void> {
    const { cluster, workload } = this
    const endMs = cluster.clock.monotonic() + recoveryTimeoutMs
    while (!hasConverged(cluster, workload) && cluster.clock.monotonic() < endMs) {
      this.#restart(1)
      for (const node of cluster.nodes) {
        if (this.#hasOfflineDisk(node)) cluster.kill(node, { isPowerLost: false })
      }
      workload.step()
      await this.#advance(100)
    }
    checkInvariant(hasConverged(cluster, workload), 'progress', () =>
      describeCluster(cluster, workload),
    )
  }

  /** Checks that an idle cluster has a low event rate and leaks no resources. */
  async #checkIdle(): Promise<void> {
    const { cluster, workload } = this
    workload.close()
    await cluster.runUntil(cluster.clock.monotonic() + 3_000)
    const { length: nodes } = cluster.nodes
    const { brokerSettings } = cluster.dataOptions
    const taskIntervalMs = Number(
      brokerSettings?.['remote.log.manager.task.interval.ms'] ?? Number.POSITIVE_INFINITY,
    )
    const { remoteLogIds, topicsById } = cluster.committedMetadata.image
    // The leader of each tiered partition has a timer of its own.
    const tiered = [...remoteLogIds.keys()].flatMap((id) => topicsById.get(id)?.partitions ?? [])
    const tasks = tieringTasks * nodes + tiered.length
    const maxEvents = maxIdleEventRate * nodes + (tasks * 1_000) / taskIntervalMs
    // A compaction backlog may take longer to drain, whereas a busy loop never ends.
    const drainDeadlineMs = cluster.clock.monotonic() + recoveryTimeoutMs
    let sample = await this.#sampleIdle()
    while (sample.events > maxEvents && cluster.clock.monotonic() < drainDeadlineMs)
      sample = await this.#sampleIdle()
    const { before, after, events } = sample
    const detail = () => JSON.stringify({ before, after, events, nodes })
    checkInvariant(events <= maxEvents, 'bounded event rate when idle', detail)
    checkInvariant(after.streams <= before.streams, 'no stream leak when idle', detail)
    // Each disk operation in flight has a timer. Unlike leaked ones, those are gone a sample later.
    const maxTimers = before.timers + 2 * nodes
    const { timers } = after.timers <= maxTimers ? after : (await this.#sampleIdle()).after
    checkInvariant(timers <= maxTimers, 'no timer leak when idle', detail)
    checkInvariant(
      after.messages <= before.messages + 2 * nodes,
      'no queue growth when idle',
      detail,
    )
  }

  /** The resources before and after an idle period, and its events per second. */
  async #sampleIdle() {
    const { cluster } = this
    const before = cluster.network.usage
    const eventsBefore = cluster.events
    await cluster.runUntil(cluster.clock.monotonic() + idleMs)
    const events = ((cluster.events - eventsBefore) * 1_000) / idleMs
    return { before, after: cluster.network.usage, events }
  }
}

/** Checks that every replica equals the committed log, with each record once and in order. */
export function checkReplicas(cluster: ReplicationCluster, workload: Workload): void {
  const { committedMetadata, invariants } = cluster
  for (const { topicId, partitions } of committedMetadata.image.topics.values()) {
    for (const { partition, replicas, ...state } of partitions) {
      if (cluster.isOffline(state)) continue
      const committed = invariants.committedOf(topicId, partition)
      workload.check(topicId, partition)
      for (const [nodeId, { name, shadow }] of invariants.replicasOf(topicId, partition)) {
        if (!replicas.includes(nodeId)) continue
        checkInvariant(
          committed.isPrefixOf(shadow) && shadow.endOffset === committed.endOffset,
          'replicas converge to the committed log',
          () => `${name} ends at ${shadow.endOffset}, committed ${committed.endOffset}`,
        )
      }
    }
  }
}

/** Runs one simulation; rejects at the first violation. */
async function runOnce(simulation: ClusterSimulation): Promise<ReplicationSummary> {
  const { cluster, workload } = simulation
  try {
    await simulation.run()
  } finally {
    workload.close()
    for (const node of cluster.nodes) cluster.kill(node, { isPowerLost: true })
  }
  return {
    trace: cluster.network.trace.value,
    virtualMs: cluster.clock.monotonic(),
    events: cluster.events,
    acknowledged: cluster.oracle.acknowledgedCount,
    restores: cluster.restores,
  }
}

/** Runs one simulation, and repeats every fiftieth seed to verify determinism. */
export async function runDeterministically(
  seed: number,
  create: () => ClusterSimulation,
): Promise<ReplicationSummary> {
  const summary = await runOnce(create())
  if (seed % 50 !== 0) return summary
  const { trace } = await runOnce(create())
  checkInvariant(
    trace === summary.trace,
    'simulation is deterministic',
    () => `${trace}, ${summary.trace}`,
  )
  return summary
}

export function simulateWorkload(
  createWorkload: WorkloadFactory,
  seed: number,
  createOptions?: OptionFactories,
): Promise<ReplicationSummary> {
  return runDeterministically(
    seed,
    () => new ReplicationSimulation(seed, createWorkload, createOptions),
  )
}

export function simulateReplication(seed: number): Promise<ReplicationSummary> {
  return simulateWorkload((cluster) => new ReplicationWorkload(cluster), seed)
}

/** The voters are dedicated controllers, and the observers are brokers. */
export function simulateDedicatedControllers(seed: number): Promise<ReplicationSummary> {
  return simulateWorkload((cluster) => new ReplicationWorkload(cluster), seed, {
    cluster: (random) => ({ ...randomFailoverOptions(random), observers: random.pick([3, 3, 4]) }),
    data: (random) => ({ ...randomReplicationOptions(random), hasDedicatedControllers: true }),
  })
}
