/**
 * Fixture: a real replica of one partition on broker 1, on a simulated disk. The test acts as its
 * leader.
 */

import { type ClusterTime, MemoryPool, silentLogger, TimeSlicer } from '@naru/base'
import { SeededRandom, type SimulatedClock, SimulatedDisk, trustedTime } from '@naru/fakes'
import { LogDirectory, OpenFiles } from '@naru/log'
import { emptyImage } from '@naru/metadata'
import type { ElectionCause } from '@naru/model'
import { AppendAdmission, BatchCacheBudget, type FollowerReplica } from '@naru/replication'
import { BatchStreamer } from '../partitions/batch-streamer.ts'
import { LocalReplica } from '../partitions/local-replica.ts'
import type { ProducerLimit } from '../partitions/producer-limit.ts'
import type { QueuePositions } from '../partitions/queue-positions.ts'
import { Rejections } from '../partitions/rejections.ts'
import type { RemoteLogs } from '../partitions/remote-log.ts'
import { TopicConfigs } from '../topic-configs.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAA'
const journal = { fileCount: 3, fileBytes: 16 << 10, maxFileBytes: 16 << 10, maxFileCount: 3 }

/** Broker 2 is the leader in epoch 4. */
export const assignment = {
  leader: 2,
  leaderEpoch: 4,
  replicas: [1, 2],
  isr: [1, 2],
  partitionEpoch: 0,
  minIsr: 1,
  isFlushed: true,
  isRecovering: false,
  electionCause: 'clean' as ElectionCause,
}

export interface SingleReplica {
  readonly replica: LocalReplica
  readonly disk: SimulatedDisk
  /** The follower role of the most recent epoch. */
  readonly follower: FollowerReplica
}

export interface ReplicaOverrides {
  readonly remoteLogs?: RemoteLogs
  readonly queues?: () => QueuePositions | undefined
  readonly isHeld?: () => boolean
  readonly loadBackup?: () => Promise<void> | undefined
  readonly producerLimit?: ProducerLimit
  readonly clusterTime?: ClusterTime
  /** By topic config name. */
  readonly topicDefaults?: Map<string, string>
}

/** `subscribe` is called when the replica requests a new subscription. */
export async function startReplica(
  clock: SimulatedClock,
  initialAssignment: typeof assignment,
  subscribe = () => {},
  { topicDefaults = new Map(), ...optionalDeps }: ReplicaOverrides = {},
): Promise<SingleReplica> {
  const disk = new SimulatedDisk(clock, new SeededRandom(5))
  const config = new TopicConfigs(emptyImage(), { nodeId: 1, topicDefaults }).of('orders')
  await disk.makeDirectory('/data')
  await disk.syncDirectory('/')
  const directory = await LogDirectory.open({
    clock,
    random: new SeededRandom(6),
    logger: silentLogger,
    fileSystem: disk,
    path: '/data',
    openFiles: new OpenFiles(disk, 100),
    journal,
    configOf: () => config,
    onOffline: (error) => {
      throw error
    },
  })
  const request = { name: 'orders-0', topicId, firstOffset: 0n, flushMode: 'ack', config } as const
  const log = await directory.createLog(request)
  let follower: FollowerReplica | undefined
  const slicer = new TimeSlicer(clock)
  const deps = {
    nodeId: 1,
    clock,
    logger: silentLogger,
    maxLagMs: 5_000,
    brokers: {
      epochOf: () => 1n,
      isActive: () => true,
      isReachable: () => true,
      shareHost: () => false,
      impairmentOf: () => 0 as const,
    },
    recentBytes: new BatchCacheBudget(),
    admission: new AppendAdmission(clock, 5_000),
    slicer,
    streamer: new BatchStreamer(slicer, new MemoryPool(1 << 20, clock, 64 << 20)),
    clusterTime: trustedTime(clock),
    rejections: new Rejections(clock),
    follow: (replica: FollowerReplica) => {
      follower = replica
    },
    unfollow() {},
    onLeadership() {},
    isTrusted: () => true,
    onProposalDue() {},
    onBrokerSettings() {},
    isReassignmentThrottled: () => false,
    onDiverged() {},
    ...optionalDeps,
  }
  const topicPartition = { topic: 'orders', topicId, partition: 0 }
  const replica = new LocalReplica({ ...topicPartition, log, directory, config, deps })
  replica.applyAssignment(initialAssignment)
  await replica.open()
  follower?.attach({ acknowledge() {}, subscribe, subscribeLater() {}, throttleChanged() {} })
  return {
    replica,
    disk,
    get follower() {
      return follower as FollowerReplica
    },
  }
}
