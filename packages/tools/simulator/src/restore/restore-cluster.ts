/** One of the successive clusters that use a store. */
import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import type { Incarnation } from '../cluster/cluster-node.ts'
import { type ClusterOptions, healthyDisk } from '../cluster/cluster-options.ts'
import { maybeLimitLinks } from '../cluster/link-options.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { ReplicationOptions } from '../replication/replication-options.ts'
import type { SimulatedBroker } from '../replication/simulated-broker.ts'
import { transactionOptions } from '../transactions/transaction-simulation.ts'

export class RestoreCluster extends ReplicationCluster {
  /** Every process that a broker has had. */
  readonly processes = new Set<unknown>()
  isDestroyed = false
  readonly #previous: RestoreCluster | undefined

  /** Shares the clock and the store of `previous`, but no network. */
  constructor(seed: number, previous?: RestoreCluster) {
    // The replica invariants expect a log to begin empty, which a restored one does not.
    const data = (random: SeededRandom) => ({ ...dataOptions(random), revokesCommits: !!previous })
    super(seed, { cluster: clusterOptions, data }, previous)
    maybeLimitLinks(this, seed)
    this.#previous = previous
  }

  override createProgram(incarnation: Incarnation): SimulatedBroker {
    this.processes.add(incarnation.process)
    return super.createProgram(incarnation)
  }

  override check(): void {
    if (!this.isDestroyed) super.check()
    this.#previous?.check()
  }

  /** Crashes and restarts brokers at random. */
  step(random: SeededRandom, crashChance: number): void {
    if (this.isDestroyed) return
    if (random.chance(crashChance)) this.kill(random.pick(this.nodes), { isPowerLost: false })
    for (const node of this.nodes) if (crashChance === 0 || random.chance(0.15)) this.start(node)
  }

  destroy(): void {
    this.isDestroyed = true
    for (const node of this.nodes) this.kill(node, { isPowerLost: true })
  }
}

/** Other components cover the faults of networks and disks. */
function clusterOptions(random: SeededRandom): ClusterOptions {
  const options = transactionOptions.cluster(random)
  return { ...options, network: healthyNetwork, disk: healthyDisk, imageCheckInterval: 50 }
}

function dataOptions(random: SeededRandom): ReplicationOptions {
  const options = transactionOptions.data(random)
  return {
    ...options,
    directories: 1,
    lossChance: 0,
    slowDiskChance: 0,
    segmentBytes: random.pick([500, 2_000]),
    tiering: {
      segmentBytes: random.pick([300, 1_500, 8_000]),
      chunkBytes: random.pick([200, 1_000]),
      minRunsPerObject: random.pick([1, 1, 2]),
      uploadsPerSegment: random.pick([2, 10]),
      pageSize: random.pick([2, 4]),
      mergeFanIn: random.pick([2, 2, 3]),
    },
    brokerSettings: {
      ...options.brokerSettings,
      'remote.log.storage.system.enable': true,
      'naru.remote.storage.url': 's3://simulated',
      'naru.remote.upload.interval.ms': random.pick([100, 400]),
      'remote.log.manager.task.interval.ms': random.pick([50, 150]),
      'naru.remote.storage.sweep.interval.ms': 1_500,
      'log.retention.check.interval.ms': 400,
    },
  }
}
