/**
 * Simulates a cluster and its metadata: a phase of random machine, disk and network faults, then a
 * fault-free phase in which the cluster must recover.
 */

import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import {
  isActive,
  type MetadataImage,
  type PartitionImage,
  uncleanElectionCandidates,
} from '@naru/metadata'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { BrokerWorkload } from './broker-workload.ts'
import { ClusterClients } from './cluster-clients.ts'
import { dataLossFaults, type Fault, faults, voterChanges } from './cluster-faults.ts'
import { healthyDisk } from './cluster-options.ts'
import { maybeLimitLinks } from './link-options.ts'
import { controllerSettings } from './metadata-only-broker.ts'
import { SimulatedCluster } from './simulated-cluster.ts'
import { newerVersion, olderVersion } from './software-versions.ts'

export interface ClusterSummary {
  /** Runs with the same trace hash were identical. */
  readonly trace: string
  readonly virtualMs: number
  readonly events: number
  readonly committed: number
  readonly responseCount: number
}

/** Time allowed for the cluster to converge once faults stop. */
const recoveryTimeoutMs = 45_000
const stepIntervalMs = 40
/** Covers a controller election followed by a session timeout. */
const fencingTimeoutMs = 10_000
const idleMs = 4_000
/** Per node per second: heartbeats, their responses, and the associated timers and ticks. */
const maxIdleEventRate = 150

class ClusterSimulation {
  readonly cluster: SimulatedCluster
  readonly clients: ClusterClients
  readonly #workload: BrokerWorkload
  readonly #random: SeededRandom
  readonly #faults: readonly Fault[]

  constructor(seed: number) {
    this.cluster = new SimulatedCluster(seed)
    maybeLimitLinks(this.cluster, seed)
    this.clients = new ClusterClients(this.cluster)
    this.#workload = new BrokerWorkload(this.cluster)
    this.#random = this.cluster.random.split()
    const extraFaults = this.#random.chance(0.6) ? dataLossFaults : voterChanges
    for (const node of this.cluster.nodes) {
      if (this.#random.chance(this.cluster.options.olderVersionFraction))
        node.softwareVersion = olderVersion
    }
    this.#faults = [...faults, ...extraFaults].filter(() => this.#random.chance(0.5))
  }

  async run(): Promise<void> {
    const { cluster, clients } = this
    for (const node of cluster.nodes) {
      const startDelayMs = this.#random.pick([0, 0, 5, 200, 3_000])
      cluster.clock.setTimer(startDelayMs, () => cluster.start(node))
    }
    while (cluster.clock.monotonic() < cluster.options.faultPhaseMs) {
      clients.step()
      if (this.#random.chance(0.4)) this.#workload.step()
      if (this.#random.chance(0.15)) this.#injectFault()
      if (this.#random.chance(0.3)) this.#restart(0.3)
      await cluster.runUntil(
        cluster.clock.monotonic() + stepIntervalMs * (0.5 + this.#random.below(100) / 100),
      )
    }
    this.#heal()
    await this.#awaitConvergence()
    if (this.#random.chance(0.3)) await this.#checkFencing()
    await clients.readAll()
    clients.check()
    if (this.#random.chance(0.3)) await this.#checkIdle()
  }

  #injectFault(): void {
    if (this.#faults.length > 0) this.#random.pick(this.#faults)(this.cluster, this.#random)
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
    cluster.network.healAll()
    for (const { host } of cluster.nodes) cluster.network.resume(host)
  }

  async #awaitConvergence(): Promise<void> {
    const { cluster, clients } = this
    // Upgrade all brokers, since the older version may not support the finalized feature levels.
    for (const node of cluster.nodes) node.softwareVersion = newerVersion
    const deadlineMs = cluster.clock.monotonic() + recoveryTimeoutMs
    while (!this.#hasConverged() && cluster.clock.monotonic() < deadlineMs) {
      this.#restart(1)
      clients.step()
      await cluster.runUntil(cluster.clock.monotonic() + 100)
    }
    checkInvariant(this.#hasConverged(), 'progress', () => this.#describe())
    cluster.expectedVoters.check(cluster.leader?.view?.last?.voters ?? [], cluster.options.voters)
  }

  /** Checks that a dead broker is fenced within a bounded time and rejoins after a restart. */
  async #checkFencing(): Promise<void> {
    const { cluster } = this
    const node = this.#random.pick(cluster.nodes)
    const voters = cluster.leader?.view?.last?.voters ?? []
    if (voters.length < 3) return
    cluster.kill(node, { isPowerLost: this.#random.chance(0.5) })
    const isFenced = () => cluster.committedMetadata.image.brokers.get(node.id)?.isFenced === true
    const deadlineMs = cluster.clock.monotonic() + fencingTimeoutMs
    while (!isFenced() && cluster.clock.monotonic() < deadlineMs) {
      // Other nodes may have been shutting down.
      for (const other of cluster.nodes) if (other !== node) cluster.start(other)
      await cluster.runUntil(cluster.clock.monotonic() + 100, isFenced)
    }
    checkInvariant(isFenced(), 'dead brokers are fenced', () => `${node.id}: ${this.#describe()}`)
    await this.#awaitConvergence()
  }

  /** Checks that an idle cluster has a low event rate and leaks no resources. */
  async #checkIdle(): Promise<void> {
    const { cluster } = this
    await cluster.runUntil(cluster.clock.monotonic() + 3_000)
    const before = cluster.network.usage
    const eventsBefore = cluster.events
    await cluster.runUntil(cluster.clock.monotonic() + idleMs)
    const after = cluster.network.usage
    const events = ((cluster.events - eventsBefore) * 1_000) / idleMs
    const detail = () => JSON.stringify({ before, after, events, nodes: cluster.nodes.length })
    checkInvariant(
      events <= maxIdleEventRate * cluster.nodes.length,
      'bounded event rate when idle',
      detail,
    )
    checkInvariant(after.streams <= before.streams, 'no stream leak when idle', detail)
    checkInvariant(
      after.timers <= before.timers + 2 * cluster.nodes.length,
      'no timer leak when idle',
      detail,
    )
    // Messages may queue on a half-open stream for 5 s, after which its sender resets it.
    await cluster.runUntil(cluster.clock.monotonic() + idleMs)
    const last = cluster.network.usage
    checkInvariant(
      last.messages <= after.messages + 2 * cluster.nodes.length,
      'no queue growth when idle',
      () => JSON.stringify({ before: after, after: last }),
    )
  }

  #hasConverged(): boolean {
    const { incarnations, nodes, committedMetadata, leader } = this.cluster
    if (leader === undefined || incarnations.length < nodes.length) return false
    const keys = incarnations.map(({ node }) => node.disk.key)
    // Replaced disks must have been removed from the voter set.
    if (!leader.view?.last?.voters.every((voter) => keys.includes(voter))) return false
    if (committedMetadata.image.pendingVoters.size > 0) return false
    // A recovering voter cannot vote, so the quorum would not survive the next kill.
    const voters = leader.view.last.voters
    if (nodes.some(({ disk }) => disk.isRecovering && voters.includes(disk.key))) return false
    // A broker that is shutting down counts as offline.
    if (incarnations.some(({ isStopping }) => isStopping)) return false
    if (!hasAllLeaders(committedMetadata.image)) return false
    // No permitted unclean election may be pending.
    const settings = controllerSettings(leader.node.id, this.cluster.options)
    if (uncleanElectionCandidates(committedMetadata.image, settings).next().done !== true)
      return false
    return incarnations.every(({ runtime, node }) => {
      const broker = committedMetadata.image.brokers.get(node.id)
      const isUnfenced = broker?.isFenced === false && broker.brokerEpoch === node.brokerEpoch
      return isUnfenced && runtime !== undefined && committedMetadata.isEqual(runtime.image)
    })
  }

  #describe(): string {
    const { incarnations, committedMetadata } = this.cluster
    const states = incarnations.map(({ node, runtime, isLeader }) => {
      const broker = committedMetadata.image.brokers.get(node.id)
      return `node ${node.id}${isLeader ? ' (leader)' : ''} at index ${runtime?.lastIndex}, fenced ${broker?.isFenced}, epoch ${node.brokerEpoch} (registered ${broker?.brokerEpoch})`
    })
    return `cluster did not converge within ${recoveryTimeoutMs} ms, commit index ${committedMetadata.lastIndex}: ${states.join('; ')}`
  }
}

/** Whether every partition with an ISR or ELR member on an active broker has a leader. */
function hasAllLeaders({ topics, brokers }: MetadataImage): boolean {
  const mayLead = ({ replicas, directories }: PartitionImage, id: number) => {
    const broker = brokers.get(id)
    const directory = directories[replicas.indexOf(id)] ?? ''
    return broker !== undefined && isActive(broker) && broker.directories.includes(directory)
  }
  return [...topics.values()].every(({ partitions }) =>
    partitions.every((partition) => {
      const { leader, isr, elr } = partition
      return leader !== -1 || !(isr.length > 0 ? isr : elr).some((id) => mayLead(partition, id))
    }),
  )
}

/** Runs one simulation; rejects at the first violation. */
async function runOnce(seed: number): Promise<ClusterSummary> {
  const simulation = new ClusterSimulation(seed)
  const { cluster, clients } = simulation
  try {
    await simulation.run()
  } finally {
    for (const node of cluster.nodes) cluster.kill(node, { isPowerLost: true })
  }
  return {
    trace: cluster.network.trace.value,
    virtualMs: cluster.clock.monotonic(),
    events: cluster.events,
    committed: Number(cluster.committedMetadata.lastIndex),
    responseCount: clients.responseCount,
  }
}

/** Runs one simulation, and repeats every hundredth seed to verify determinism. */
export async function simulateCluster(seed: number): Promise<ClusterSummary> {
  const summary = await runOnce(seed)
  if (seed % 100 !== 0) return summary
  const { trace } = await runOnce(seed)
  checkInvariant(
    trace === summary.trace,
    'simulation is deterministic',
    () => `${trace}, ${summary.trace}`,
  )
  return summary
}
