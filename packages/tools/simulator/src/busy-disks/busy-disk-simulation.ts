/**
 * Simulates a cluster with production timeouts on equal, capped disks. Replays, a rebalance or a
 * hot partition saturate one disk, which must not be taken for a fault. See decision record 0016.
 */
import { type DeviceLimits, type SeededRandom, SimulatedDevice } from '@naru/fakes'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import { describeCluster, hasConverged } from '../replication/replication-health.ts'
import {
  type ClusterSimulation,
  checkReplicas,
  type ReplicationSummary,
  runDeterministically,
} from '../replication/replication-simulation.ts'
import { clusterOptions, dataOptions } from '../sick-brokers/sick-broker-simulation.ts'
import { BusyWorkload } from './busy-workload.ts'

const stepIntervalMs = 200
const timeoutMs = 30_000
/** The backlog leaves the page cache in this time. */
const coolingMs = 10_500
/** A slow disk is demoted within this time. */
const loadMs = 12_000
const slowIops = 10
/**
 * A disk is demoted only if its probes take 8 times as long as its peers'. A peer's probe may wait
 * behind another write and so take twice as long, which a smaller slowdown would not outweigh.
 */
const minSlowdown = 20

interface Load {
  readonly readers: number
  readonly isHot: boolean
  readonly hasRebalance: boolean
}

class BusyDiskSimulation implements ClusterSimulation {
  readonly cluster: ReplicationCluster
  readonly workload: BusyWorkload
  readonly #isSlow: boolean
  readonly #busyNode: ClusterNode
  readonly #limits: DeviceLimits
  readonly #load: Load

  constructor(seed: number, { isSlow }: { isSlow: boolean }) {
    this.cluster = new ReplicationCluster(seed, {
      cluster: (random) => ({ ...clusterOptions(random, false), voters: 3, observers: 0 }),
      data: (random) => ({
        ...dataOptions(random, false),
        directories: 1,
        segmentBytes: 1 << 20,
        journalBytes: 1 << 20,
      }),
    })
    const random = this.cluster.random.split()
    this.#isSlow = isSlow
    this.#busyNode = random.pick(this.cluster.nodes)
    this.#limits = randomLimits(random)
    this.#load = randomLoad(random)
    this.workload = new BusyWorkload(this.cluster, this.#busyNode.id)
  }

  async run(): Promise<void> {
    const { cluster, workload } = this
    for (const node of cluster.nodes) cluster.start(node)
    await this.#runFor(timeoutMs, () => !workload.isWarmingUp)
    this.#check(!workload.isWarmingUp, 'progress')
    for (const node of cluster.nodes) this.#capDisk(node, this.#limits)
    await cluster.runUntil(cluster.clock.monotonic() + coolingMs)
    const { readers, isHot, hasRebalance } = this.#load
    for (let reader = 0; reader < readers; reader++) workload.startReplay()
    if (hasRebalance) workload.startRebalance()
    workload.isHot = isHot
    await (this.#isSlow ? this.#runSlowDisk() : this.#runHealthyDisk())
  }

  async #runHealthyDisk(): Promise<void> {
    const { cluster, workload } = this
    const { leader } = cluster
    const runUndisturbed = (durationMs: number, isDone: () => boolean) =>
      this.#runFor(durationMs, () => {
        this.#check(this.#demoted.length === 0, 'a busy disk is not demoted')
        this.#check(cluster.leader === leader, 'a busy disk causes no controller election')
        return isDone()
      })
    await runUndisturbed(loadMs / 2, () => false)
    if (this.#load.hasRebalance) workload.moveLeader()
    await runUndisturbed(loadMs / 2, () => false)
    const hasProgressed = () =>
      !workload.replayedBytes.includes(0) && workload.isRebalanced === this.#load.hasRebalance
    await runUndisturbed(timeoutMs, hasProgressed)
    this.#check(hasProgressed(), 'background work progresses under load')
    workload.finish()
    await runUndisturbed(timeoutMs, () => hasConverged(cluster, workload))
    this.#check(hasConverged(cluster, workload), 'the cluster converges')
    checkReplicas(cluster, workload)
  }

  async #runSlowDisk(): Promise<void> {
    const iops = Math.min(slowIops, this.#limits.iops / minSlowdown)
    this.#capDisk(this.#busyNode, { ...this.#limits, iops })
    await this.#runFor(loadMs, () => this.#demoted.length > 0)
    this.#check(`${this.#demoted}` === `${this.#busyNode.id}`, 'a slow disk is demoted under load')
  }

  get #demoted(): number[] {
    return [...this.cluster.committedMetadata.image.demotions.keys()]
  }

  #capDisk(node: ClusterNode, limits: DeviceLimits): void {
    const { cluster } = this
    for (const { disk } of cluster.disksOf(node))
      disk.device = new SimulatedDevice(cluster.clock, limits)
  }

  async #runFor(durationMs: number, isDone: () => boolean): Promise<void> {
    const { cluster, workload } = this
    const endMs = cluster.clock.monotonic() + durationMs
    while (!isDone() && cluster.clock.monotonic() < endMs) {
      workload.step()
      await cluster.runUntil(cluster.clock.monotonic() + stepIntervalMs)
    }
  }

  #check(holds: boolean, invariant: string): void {
    checkInvariant(holds, invariant, () => {
      const setup = JSON.stringify({ busy: this.#busyNode.id, ...this.#limits, ...this.#load })
      return `${setup}, demoted [${this.#demoted}]; ${describeCluster(this.cluster, this.workload)}`
    })
  }
}

/** Small caps keep the data, and thus the run, small. */
function randomLimits(random: SeededRandom): DeviceLimits {
  return {
    bytesPerSecond: random.pick([1_500_000, 2_000_000]),
    iops: random.pick([150, 500, 3_000]),
    readaheadBytes: random.pick([0, 128 << 10, 512 << 10]),
  }
}

function randomLoad(random: SeededRandom): Load {
  const isHot = random.chance(0.4)
  const readers = random.pick(isHot ? [0, 1] : [1, 1, 2, 6])
  return { readers, isHot, hasRebalance: random.chance(0.5) }
}

export function simulateBusyDisks(seed: number): Promise<ReplicationSummary> {
  return runDeterministically(seed, () => new BusyDiskSimulation(seed, { isSlow: false }))
}

/** The same loads, on a disk that has dropped to at most 10 IOPS. */
export function simulateSlowBusyDisk(seed: number): Promise<ReplicationSummary> {
  return runDeterministically(seed, () => new BusyDiskSimulation(seed, { isSlow: true }))
}
