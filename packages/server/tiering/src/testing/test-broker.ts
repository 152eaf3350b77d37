import { type ObjectStore, silentLogger } from '@naru/base'
import { SeededRandom, type SimulatedClock, type SimulatedObjectStore } from '@naru/fakes'
import { type Command, decide, decodeCommand, encodeCommand, retainedLogs } from '@naru/metadata'
import { idOf, settingsWith, TestCluster } from '@naru/metadata/testing'
import type { Bucket, ClusterPorts, Leadership } from '../ports.ts'

/** A store that is always ours. */
export function ownBucket(store: ObjectStore): Bucket {
  return { store, ownerEpoch: async () => 0, async verify() {}, async reportAhead() {} }
}

/** The leadership of a broker in contact with the controller. */
export const currentLeadership: Leadership = {
  hasValidLease: () => true,
  isCurrent: async () => true,
}

/** The metadata of a cluster with a synchronous controller, and the ports of its broker 1. */
export class TestBroker {
  readonly cluster: TestCluster
  readonly ports: ClusterPorts
  ownerEpoch = 0
  aheadReports = 0
  /** By default, no leader responds. */
  compareLog: ClusterPorts['compareLog'] = async () => undefined

  hasBuiltInRetention = false
  isClockConfirmed = true

  constructor(clock: SimulatedClock, store: SimulatedObjectStore, nodeIds = [1]) {
    const cluster = new TestCluster(...nodeIds)
    cluster.settings = { ...settingsWith(), hasRemoteStorage: true }
    this.cluster = cluster
    const metadata = {
      image: cluster.image,
      get lastIndex() {
        return cluster.index
      },
      isCurrent: async () => true,
      membership: { brokerEpoch: 1n },
      submit: async (command: Command) => cluster.run(decodeCommand(encodeCommand(command))),
      dryRun: async (command: Command) => decide(cluster.image, command, cluster).response,
    }
    this.ports = {
      nodeId: 1,
      bucket: {
        ...ownBucket(store.connect()),
        ownerEpoch: async () => this.ownerEpoch,
        reportAhead: async (isProven) => {
          if ((await metadata.isCurrent()) && isProven(cluster.image)) this.aheadReports++
        },
      },
      compareLog: async (key, manifest) => this.compareLog(key, manifest),
      metadata: metadata as ClusterPorts['metadata'],
      topicDefault: (name) => cluster.settings.configDefault(name),
      hasAuthorizer: true,
      hasBuiltInRetention: () => this.hasBuiltInRetention,
      clusterTime: { expiryTimeMs: () => (this.isClockConfirmed ? clock.now() : -Infinity) },
      settings: {
        segmentBytes: 1_000,
        chunkBytes: 300,
        taskIntervalMs: 100,
        sweepIntervalMs: 10_000,
      },
      clock,
      random: new SeededRandom(3),
      logger: silentLogger,
      signal: new AbortController().signal,
    }
  }

  /** Returns the topic's id. */
  createTopic(name: string, configs: Record<string, string> = {}, replicationFactor = 1): string {
    const topicId = idOf(Number(this.cluster.index))
    const entries = Object.entries(configs).map(([key, value]) => ({ name: key, value }))
    const topic = { name, partitions: 2, replicationFactor, assignments: [], configs: entries }
    this.cluster.runOrThrow({ type: 'createTopic', topic, topicId, validateOnly: false })
    return topicId
  }

  /** Deletes the topic if it exists, and releases every retained log of that name. */
  eraseTopic(name: string): void {
    const { cluster } = this
    if (cluster.image.topics.has(name)) this.deleteTopic(name)
    for (const { topic, remoteLogId } of retainedLogs(cluster.image))
      if (topic === name)
        cluster.runOrThrow({ type: 'releaseRemoteLog', remoteLogId, isExpiry: false })
  }

  deleteTopic(name: string): void {
    this.cluster.runOrThrow({ type: 'deleteTopic', name, topicId: idOf(0) })
  }
}
