/** The replica of one partition on broker 1, with its real shells on a simulated disk. The test plays its leader. */
import { MemoryPool, silentLogger } from '@naru/base'
import { LogDirectory, OpenFiles } from '@naru/log'
import { emptyImage } from '@naru/metadata'
import { type FollowingReplica, RecentBytes } from '@naru/replication'
import { BatchStreamer, PartitionHost, TopicConfigs } from '@naru/services'
import { SeededRandom } from '../machine/seeded-random.ts'
import type { SimulatedClock } from '../machine/simulated-clock.ts'
import { SimulatedDisk } from '../machine/simulated-disk.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAA'
const journal = { fileCount: 3, fileBytes: 16 << 10, fileBytesMax: 16 << 10, fileCountMax: 3 }

/** Broker 2 leads in epoch 4. */
export const assignment = {
  ...{ leader: 2, leaderEpoch: 4, replicas: [1, 2], isr: [1, 2], partitionEpoch: 0 },
  ...{ minIsr: 1, isFlushed: true, isRecovering: false },
}

export interface SingleReplica {
  readonly host: PartitionHost
  /** Of its latest epoch as a follower. */
  readonly following: FollowingReplica
}

/** `subscribe`: called when the replica wants a new subscription. */
export async function startReplica(
  clock: SimulatedClock,
  as: typeof assignment,
  subscribe = () => {},
): Promise<SingleReplica> {
  const disk = new SimulatedDisk(clock, new SeededRandom(5))
  const config = new TopicConfigs(emptyImage(), { nodeId: 1, topicDefaults: new Map() }).of(
    'orders',
  )
  await disk.makeDirectory('/data')
  await disk.syncDirectory('/')
  const directory = await LogDirectory.open({
    ...{ clock, random: new SeededRandom(6), logger: silentLogger, fileSystem: disk },
    ...{ path: '/data', openFiles: new OpenFiles(disk, 100), journal, configOf: () => config },
    onOffline: (error) => {
      throw error
    },
  })
  const made = { name: 'orders-0', topicId, firstOffset: 0n, flushMode: 'ack', config } as const
  const log = await directory.createLog(made)
  let following: FollowingReplica | undefined
  const around = {
    ...{ nodeId: 1, clock, logger: silentLogger, lagMsMax: 5_000 },
    brokers: { epochOf: () => 1n, isActive: () => true },
    recentBytes: new RecentBytes(),
    streamer: new BatchStreamer(clock, new MemoryPool(1 << 20, clock)),
    follow: (replica: FollowingReplica) => {
      following = replica
    },
    unfollow() {},
    onLeading() {},
    isTrusted: () => true,
    onProposalDue() {},
    onBrokerSettings() {},
    onDamaged() {},
  }
  const named = { topic: 'orders', topicId, partition: 0 }
  const host = new PartitionHost({ ...named, log, directory, config, around })
  host.assume(as)
  await host.open()
  following?.attach({ acknowledge() {}, subscribe, subscribeLater() {}, throttleChanged() {} })
  return {
    host,
    get following() {
      return following as FollowingReplica
    },
  }
}
