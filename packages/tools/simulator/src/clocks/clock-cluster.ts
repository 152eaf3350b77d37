/** Whole brokers with a clock each, and the true time, which none of them knows. */
import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import type { Log } from '@naru/log'
import { defaultChangesPerBatch } from '@naru/metadata'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { type ClusterOptions, healthyDisk } from '../cluster/cluster-options.ts'
import { MachineClock } from '../cluster/machine-clock.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { ReplicationOptions } from '../replication/replication-options.ts'
import type { SimulatedBroker } from '../replication/simulated-broker.ts'
import { dataOptions } from '../sick-brokers/sick-broker-simulation.ts'

/** A right clock starts at most this far from the true time, and drifts by less in a run. */
const maxOffsetMs = 20_000
const maxDriftRate = 0.2
export const maxRightSkewMs = 2 * maxOffsetMs

export class ClockCluster extends ReplicationCluster {
  /** How far each wrong clock is from what it would show otherwise. */
  readonly errorsMs = new Map<ClusterNode, number>()
  /** Whether any clock has been wrong and behind. */
  hasLagged = false
  /** The true times at which the machines woke up. */
  readonly wakeTimesMs: number[] = []
  onDeletion: (logName: string, startOffset: bigint, nodeId: number) => void = () => {}
  hasWarned = false
  #sleptMs = 0

  constructor(seed: number) {
    const hasDedicatedControllers = seed % 7 === 0
    super(seed, {
      cluster: (random) => clusterOptions(random, hasDedicatedControllers),
      data: (random): ReplicationOptions => ({
        ...dataOptions(random, hasDedicatedControllers),
        directories: 1,
        segmentBytes: 300,
        brokerSettings: { 'log.retention.check.interval.ms': random.pick([300, 1_000]) },
      }),
    })
    const between = (limit: number) => (limit * (this.random.below(2_001) - 1_000)) / 1_000
    for (const node of this.nodes) {
      const clock = new MachineClock(this.clock, between(maxOffsetMs), between(maxDriftRate))
      this.machineClocks.set(node, clock)
    }
  }

  get trueTimeMs(): number {
    return this.clock.now() + this.#sleptMs
  }

  /** Makes a clock jump. An error of 0 corrects it. */
  setError(node: ClusterNode, errorMs: number): void {
    const clock = this.machineClocks.get(node) as MachineClock
    clock.offsetMs += errorMs - (this.errorsMs.get(node) ?? 0)
    this.hasLagged ||= errorMs < 0
    if (errorMs === 0) this.errorsMs.delete(node)
    else this.errorsMs.set(node, errorMs)
  }

  /** Time passes while all machines are suspended, which stops their monotonic clocks. */
  sleep(durationMs: number): void {
    this.#sleptMs += durationMs
    this.wakeTimesMs.push(this.trueTimeMs)
    for (const clock of this.machineClocks.values()) clock.offsetMs += durationMs
  }

  override onEvent(...args: Parameters<ReplicationCluster['onEvent']>): void {
    this.hasWarned ||= args[1] === 'clock-skewed'
    super.onEvent(...args)
  }

  override onAdvancingStartOffset(broker: SimulatedBroker, log: Log, startOffset: bigint): void {
    super.onAdvancingStartOffset(broker, log, startOffset)
    this.onDeletion(log.name, startOffset, broker.incarnation.node.id)
  }
}

function clusterOptions(random: SeededRandom, hasDedicatedControllers: boolean): ClusterOptions {
  const brokers = hasDedicatedControllers ? 3 : random.pick([3, 3, 3, 3, 4, 5])
  const voters = hasDedicatedControllers ? 1 : 3
  return {
    voters,
    observers: hasDedicatedControllers ? brokers : brokers - voters,
    electionTimeoutMs: 600,
    logLimits: {},
    changesPerBatch: defaultChangesPerBatch,
    network: { ...healthyNetwork, delayMs: random.pick([0.1, 2, 20]) },
    disk: healthyDisk,
    skewMs: 0,
    imageCheckInterval: 50,
    clients: 0,
    olderVersionFraction: 0,
    faultPhaseMs: 0,
  }
}
