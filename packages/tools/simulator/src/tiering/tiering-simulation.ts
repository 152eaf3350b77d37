import type { SeededRandom } from '@naru/fakes'
import type { ClusterOptions } from '../cluster/cluster-options.ts'
import { MoveWorkload } from '../moves/move-workload.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import {
  type ReplicationOptions,
  randomFailoverOptions,
  randomReplicationOptions,
} from '../replication/replication-options.ts'
import { simulateWorkload } from '../replication/replication-simulation.ts'
import { ReplicationWorkload } from '../replication/replication-workload.ts'
import type { Workload } from '../replication/workload.ts'
import { transactionOptions } from '../transactions/transaction-simulation.ts'
import { TransactionWorkload } from '../transactions/transaction-workload.ts'
import { TieringWorkload } from './tiering-workload.ts'
import { UncleanWorkload } from './unclean-workload.ts'

const replicationOptions = { cluster: clusterOptions, data: randomReplicationOptions }

/**
 * Tiers the topics of another workload in a store that delays, fails and applies writes late. Of
 * every four seeds, one has transactions, one unclean elections, and two the replication workload.
 */
export async function simulateTiering(seed: number) {
  const kind = (['replication', 'transactions', 'replication', 'unclean'] as const)[seed % 4]
  const options = kind === 'transactions' ? transactionOptions : replicationOptions
  const data = (random: SeededRandom) => {
    const mixed = withTiering(options.data(random), random)
    const tiered = random.pick([mixed, withSmallSegments(mixed), withQuietPartitions(mixed)])
    return kind === 'unclean' ? { ...tiered, revokesCommits: true, movesReplicas: false } : tiered
  }
  const createInner = (cluster: ReplicationCluster): Workload => {
    if (kind === 'unclean') return new UncleanWorkload(cluster)
    const workload =
      kind === 'transactions' ? new TransactionWorkload(cluster) : new ReplicationWorkload(cluster)
    return cluster.dataOptions.movesReplicas ? new MoveWorkload(cluster, workload) : workload
  }
  let workload: TieringWorkload | undefined
  const create = (cluster: ReplicationCluster) => {
    workload = new TieringWorkload(cluster, createInner(cluster))
    return workload
  }
  const cluster = (random: SeededRandom) => withAgreeingClocks(options.cluster(random))
  const summary = await simulateWorkload(create, seed, { cluster, data })
  return { ...summary, coverage: workload?.coverage ?? [] }
}

function clusterOptions(random: SeededRandom) {
  return { ...randomFailoverOptions(random), faultPhaseMs: random.pick([2_000, 3_000, 4_000]) }
}

/** Objects must expire by the end of a run, and none does without a majority of clocks. */
function withAgreeingClocks(options: ClusterOptions): ClusterOptions {
  return { ...options, skewMs: Math.min(options.skewMs, 120_000) }
}

function withTiering(options: ReplicationOptions, random: SeededRandom): ReplicationOptions {
  return {
    ...options,
    topics: Math.min(options.topics, 2),
    consumers: 1,
    movesReplicas: options.directories > 1 && random.chance(0.4),
    segmentBytes: Math.min(options.segmentBytes, random.pick([1_000, 4_000])),
    tiering: {
      segmentBytes: random.pick([300, 1_500, 8_000]),
      chunkBytes: random.pick([200, 1_000]),
      pageSize: random.pick([2, 4]),
      mergeFanIn: random.pick([2, 2, 3]),
      minRunsPerObject: random.pick([1, 1, 2]),
      uploadsPerSegment: random.pick([2, 5]),
    },
    brokerSettings: {
      ...options.brokerSettings,
      'remote.log.storage.system.enable': true,
      'naru.remote.storage.url': 's3://simulated',
      'remote.log.manager.task.interval.ms': random.pick([50, 150]),
      // Applies until a leader has the topic's own, and so bounds the life of a shared object.
      'naru.remote.upload.interval.ms': 400,
      'naru.remote.storage.sweep.interval.ms': 1_500,
      'log.retention.check.interval.ms': random.pick([150, 400]),
    },
  }
}

/** Each upload is a segment, and far from a full one, so that merges are frequent. */
function withSmallSegments(options: ReplicationOptions): ReplicationOptions {
  const tiering = { segmentBytes: 8_000, minRunsPerObject: Number.POSITIVE_INFINITY }
  return { ...options, segmentBytes: 6_000, tiering: { ...options.tiering, ...tiering } }
}

/** A segment is seldom full, so that most uploads are runs. */
function withQuietPartitions(options: ReplicationOptions): ReplicationOptions {
  const tiering = { segmentBytes: 30_000, minRunsPerObject: 1 }
  return { ...options, segmentBytes: 6_000, tiering: { ...options.tiering, ...tiering } }
}
