/** The machines of a cluster from one disaster to the next, on a network of their own. */
import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import { emptyImage, type MetadataImage, type PartitionImage } from '@naru/metadata'
import type { RestoreReport } from '@naru/tiering'
import type { ClusterNode, Incarnation } from '../cluster/cluster-node.ts'
import { type ClusterOptions, healthyDisk } from '../cluster/cluster-options.ts'
import { maybeLimitLinks } from '../cluster/link-options.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import {
  eagerCompaction,
  type ReplicationOptions,
  randomFailoverOptions,
  randomReplicationOptions,
} from '../replication/replication-options.ts'
import type { SimulatedBroker } from '../replication/simulated-broker.ts'
import type { AcknowledgedWrite } from './writes.ts'

type Settings = Record<string, number | boolean | string>
type Shared = Pick<ReplicationCluster, 'clock' | 'objectStore'>

export class History extends ReplicationCluster {
  /** The metadata log continues a copy, which the checks of Raft cannot follow. */
  override readonly archive = undefined
  /** Counts the disasters before this history. */
  readonly index: number
  /** Epoch milliseconds. */
  readonly createdMs = this.clock.now()
  /** Every process that a broker has had. */
  readonly processes = new Set<unknown>()
  /** The nodes that start with `naru.storage.restored`, until one startup has completed. */
  readonly declaredNodes = new Set<ClusterNode>()
  /** What consumers must find, including the writes that the copied disks have brought along. */
  writes: AcknowledgedWrite[] = []
  /** The index of the earliest history of which it has a disk, or -1. */
  copiedIndex = -1
  /** The last restore that the operator has seen to its end, and when it began. Monotonic. */
  restored: { readonly report: RestoreReport; readonly sinceMs: number } | undefined
  /** When the first dry run began after which the operator chose the store. Monotonic. */
  storeChosenMs = Number.POSITIVE_INFINITY
  /** The partitions whose remote log the operator has deleted before a leader had loaded it. */
  readonly unloadedPartitions: PartitionImage[] = []
  isDestroyed = false
  readonly #previous: History | undefined
  readonly #settings: Settings
  #latest = { index: -1n, image: emptyImage() as MetadataImage }

  constructor(seed: number, shared: Shared, previous: History | undefined) {
    const settings = brokerSettings()
    const data = (random: SeededRandom) => ({ ...dataOptions(random), brokerSettings: settings })
    super(seed, { cluster: (random) => clusterOptions(random, previous), data }, shared)
    maybeLimitLinks(this, seed)
    this.index = previous === undefined ? 0 : previous.index + 1
    this.#previous = previous
    this.#settings = settings
  }

  /** The latest metadata that any broker has applied. */
  get image(): MetadataImage {
    for (const { runtime } of this.incarnations) {
      if (runtime !== undefined && runtime.lastIndex >= this.#latest.index)
        this.#latest = { index: runtime.lastIndex, image: runtime.image }
    }
    return this.#latest.image
  }

  /** The brokers that have completed their startup. */
  get servingBrokers(): SimulatedBroker[] {
    return this.brokers.filter(({ isStarted }) => isStarted)
  }

  override start(node: ClusterNode): void {
    this.#settings['naru.storage.restored'] = this.declaredNodes.has(node)
    super.start(node)
  }

  override kill(node: ClusterNode, options: { isPowerLost: boolean }): void {
    if (this.brokerOf(node.id)?.isStarted) this.declaredNodes.delete(node)
    super.kill(node, options)
  }

  override createProgram(incarnation: Incarnation): SimulatedBroker {
    this.processes.add(incarnation.process)
    return super.createProgram(incarnation)
  }

  override check(): void {
    if (!this.isDestroyed) super.check()
    this.#previous?.check()
  }

  /** Stops expecting the writes that an operator has given up. */
  forgetWrites(isLost: (write: AcknowledgedWrite) => boolean): void {
    this.writes = this.writes.filter((write) => !isLost(write))
  }

  destroy(): void {
    if (this.isDestroyed) return
    this.isDestroyed = true
    for (const node of this.nodes) this.kill(node, { isPowerLost: false })
  }
}

/** Other components cover the faults of networks and disks. */
function clusterOptions(random: SeededRandom, previous: History | undefined): ClusterOptions {
  return {
    ...randomFailoverOptions(random),
    voters: 3,
    observers: previous?.options.observers ?? (random.chance(0.12) ? 1 : 0),
    electionTimeoutMs: 300,
    liveness: { sessionTimeoutMs: 600 },
    logLimits: {
      snapshotEntries: random.pick([40, 1_000]),
      trailingEntries: 20,
      chunkBytes: 10_000,
    },
    network: healthyNetwork,
    disk: healthyDisk,
    skewMs: 0,
  }
}

function dataOptions(random: SeededRandom): ReplicationOptions {
  return {
    ...randomReplicationOptions(random),
    // The replica invariants expect a log to begin empty, which a restored one does not.
    revokesCommits: true,
    directories: 1,
    maxLagMs: 1_000,
    maxClientLatencyMs: 1,
    lossChance: 0,
    slowDiskChance: 0,
    journalBytes: 32_768,
    coordinatorCacheBytes: random.pick([0, undefined, undefined]),
    segmentBytes: random.pick([700, 2_500]),
    tiering: {
      segmentBytes: random.pick([500, 8_000]),
      chunkBytes: 1_000,
      pageSize: random.pick([2, 8]),
      mergeFanIn: random.pick([2, 2, 3]),
      minRunsPerObject: random.pick([1, 1, 2]),
      uploadsPerSegment: random.pick([3, 720]),
    },
  }
}

function brokerSettings(): Settings {
  return {
    ...eagerCompaction,
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
    'transaction.state.log.replication.factor': 3,
    'remote.log.storage.system.enable': true,
    'naru.remote.storage.url': 's3://simulated',
    'naru.remote.upload.interval.ms': 240,
    'remote.log.manager.task.interval.ms': 120,
    'naru.remote.storage.sweep.interval.ms': 1_500,
    'log.retention.check.interval.ms': 400,
  }
}
