/** The cluster and the applications of a run, derived from its seed. */
import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import { type ClusterOptions, healthyDisk } from '../cluster/cluster-options.ts'
import {
  type ReplicationOptions,
  randomCacheBytes,
  randomFailoverOptions,
  randomReplicationOptions,
} from '../replication/replication-options.ts'

export const inputTopic = 'input'
export const outputTopic = 'output'
export const groupId = 'group'

/** Fractions of the defaults, because a run costs in proportion to its virtual time. */
export const timeouts = {
  requestMs: 2_000,
  retryMs: 6_000,
  heartbeatMs: 1_000,
  sessionMs: 8_000,
  maxPollMs: 10_000,
  transactionMs: 5_000,
}

export type Protocol = 'eager' | 'cooperative' | 'consumer'
export type Style = 'subscribe' | 'batches' | 'process' | 'transform'

export interface ApplicationOptions {
  readonly partitions: number
  /** Each member picks one. A group with two migrates between them (KIP-848). */
  readonly protocols: readonly Protocol[]
  /** Each member picks one. */
  readonly styles: readonly Style[]
  /** The number of records that precede the first member. */
  readonly backlog: number
  /** The usual duration of a handler. It is well within every timeout, but a backlog is not. */
  readonly handlerMs: number
  /** Whether a handler occasionally takes longer than every timeout. */
  readonly hasStuckHandlers: boolean
  /** Whether members have a `group.instance.id`, which a later member may take over. */
  readonly isStatic: boolean
  /** Without faults, nothing excuses a duplicate, a lost partition or a failed call. */
  readonly faults: number
}

export function randomApplicationOptions(random: SeededRandom): ApplicationOptions {
  const [backlog, handlerMs] = random.pick([
    [0, 0],
    [0, 20],
    [20, 5],
    [20, 200],
    [200, 0],
    [150, 50],
    [15, 1_000],
  ] as const)
  return {
    partitions: random.pick([1, 2, 4]),
    protocols: random.pick<Protocol[]>([
      ['eager'],
      ['cooperative'],
      ['consumer'],
      [random.pick(['eager', 'cooperative']), 'consumer'],
    ]),
    styles: random.chance(0.3) ? ['transform'] : ['subscribe', 'batches', 'process', 'process'],
    backlog,
    handlerMs,
    hasStuckHandlers: random.chance(0.25),
    isStatic: random.chance(0.2),
    faults: random.pick([0, 1, 1, 2, 3]),
  }
}

/** The options of a healthy cluster that does little while it is idle. */
export function clusterOptions(brokers: number) {
  return {
    cluster: (random: SeededRandom): ClusterOptions => ({
      ...randomFailoverOptions(random),
      voters: brokers,
      observers: 0,
      network: healthyNetwork,
      disk: healthyDisk,
      skewMs: 0,
      electionTimeoutMs: 2_000,
      liveness: { sessionTimeoutMs: 4_000, heartbeatIntervalMs: 1_000 },
      logLimits: { snapshotEntries: 1_000, trailingEntries: 20, chunkBytes: 10_000 },
      changesPerBatch: 100,
      imageCheckInterval: 1_000,
    }),
    data: (random: SeededRandom): ReplicationOptions => ({
      ...randomReplicationOptions(random),
      directories: 1,
      maxLagMs: 10_000,
      slowDiskChance: 0,
      lossChance: 0,
      segmentBytes: 1 << 20,
      journalBytes: 131_072,
      coordinatorCacheBytes: randomCacheBytes(random),
      brokerSettings: {
        'replica.high.watermark.checkpoint.interval.ms': 5_000,
        'offsets.topic.num.partitions': 1,
        'offsets.topic.replication.factor': brokers,
        'offsets.commit.timeout.ms': timeouts.requestMs / 2,
        'transaction.state.log.num.partitions': 1,
        'transaction.state.log.replication.factor': brokers,
        'group.consumer.min.heartbeat.interval.ms': timeouts.heartbeatMs,
        'group.consumer.heartbeat.interval.ms': timeouts.heartbeatMs,
        'group.consumer.min.session.timeout.ms': timeouts.sessionMs,
        'group.consumer.session.timeout.ms': timeouts.sessionMs,
      },
    }),
  }
}
