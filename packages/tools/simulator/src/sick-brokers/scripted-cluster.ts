/** Whole brokers with production timeouts and no random faults, for tests that follow a script. */
import { assert } from '@naru/base'
import { healthyNetwork } from '@naru/fakes'
import { type Command, defaultChangesPerBatch, type PartitionImage } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import { encodeBatch } from '@naru/records'
import { type Acks, clientOrigin, type LocalReplica, produce } from '@naru/replicas'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { type ClusterOptions, healthyDisk } from '../cluster/cluster-options.ts'
import type { DataDisk } from '../replication/data-disk.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import {
  type ReplicationOptions,
  randomFailoverOptions,
  randomReplicationOptions,
} from '../replication/replication-options.ts'

const { name: topic, topicId } = fixedTopic

export interface Script {
  /** The replicas of each partition of the only topic. */
  readonly replicas: readonly (readonly number[])[]
  readonly configs?: Readonly<Record<string, string>>
  readonly cluster?: Partial<ClusterOptions>
  readonly data?: Partial<ReplicationOptions>
}

export class ScriptedCluster extends ReplicationCluster implements Disposable {
  /** The names of the events that any node has logged. */
  readonly logged = new Set<string>()

  /** Resolves once every partition has a leader and all its followers. */
  static async start({ replicas, configs = {}, ...options }: Script): Promise<ScriptedCluster> {
    const cluster = new ScriptedCluster(1, {
      cluster: (random) => ({
        ...randomFailoverOptions(random),
        voters: 3,
        observers: 0,
        network: { ...healthyNetwork, resetOnHealChance: 0 },
        disk: healthyDisk,
        skewMs: 0,
        electionTimeoutMs: 600,
        changesPerBatch: defaultChangesPerBatch,
        logLimits: {},
        liveness: {},
        ...options.cluster,
      }),
      data: (random) => ({
        ...randomReplicationOptions(random),
        directories: 1,
        maxLagMs: 5_000,
        segmentBytes: 1 << 30,
        journalBytes: 131_072,
        slowDiskChance: 0,
        ...options.data,
      }),
    })
    for (const node of cluster.nodes) cluster.start(node)
    await cluster.until(() => cluster.nodes.every(({ id }) => cluster.brokerOf(id)?.isStarted))
    const created = {
      name: topic,
      partitions: -1,
      replicationFactor: -1,
      assignments: replicas.map((ids, partition) => ({ partition, replicas: ids })),
      configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
    }
    cluster.send({ type: 'createTopic', topic: created, topicId, validateOnly: false })
    await cluster.until(() => replicas.every((_, i) => cluster.leaderOf(i)?.leader?.isRecovered))
    return cluster
  }

  get partitions(): readonly PartitionImage[] {
    return this.committedMetadata.image.topicsById.get(topicId)?.partitions ?? []
  }

  override onEvent(...args: Parameters<ReplicationCluster['onEvent']>): void {
    this.logged.add(args[1])
    super.onEvent(...args)
  }

  node(nodeId: number): ClusterNode {
    return this.nodes[nodeId - 1] as ClusterNode
  }

  logDiskOf(nodeId: number): DataDisk {
    return this.disksOf(this.node(nodeId))[0] as DataDisk
  }

  leaderOf(partition: number): LocalReplica | undefined {
    const broker = this.brokerOf(this.partitions[partition]?.leader ?? -1)
    return broker?.partitions?.get(topic, partition)
  }

  send(command: Command): void {
    void this.leader?.runtime?.submit(command, 60_000)
  }

  /** Sets a config of the topic, or a cluster-wide one. */
  configure(scope: 'topic' | 'cluster', name: string, value: string): void {
    const request = { changes: [{ name, operation: 'set', value } as const], validateOnly: false }
    if (scope === 'topic') this.send({ type: 'alterTopicConfig', topic, ...request })
    else this.send({ type: 'alterBrokerConfig', broker: '', ...request })
  }

  /** Offers a record to every broker, so that one that wrongly believes to lead gets it too. */
  write(partition: number, value: Buffer, acks: Acks, onAck: (offset: bigint) => void): void {
    const record = {
      key: null,
      value,
      headers: [],
      timestamp: BigInt(Math.floor(this.clock.now())),
    }
    const request = { topic, partition, origin: clientOrigin, produceVersion: 9, timeoutMs: 30_000 }
    for (const { partitions } of this.brokers) {
      if (partitions?.get(topic, partition)?.isLeading !== true) continue
      produce(partitions, { ...request, acks, bytes: encodeBatch([record]) }, (result) => {
        if (result.error === kafkaErrors.NONE) onAck(result.baseOffset)
      })
    }
  }

  /** Calls `action` now and then periodically, until the result is called. */
  repeat(intervalMs: number, action: () => void): () => void {
    let isStopped = false
    const run = () => {
      if (isStopped) return
      action()
      this.clock.setTimer(intervalMs, run)
    }
    run()
    return () => {
      isStopped = true
    }
  }

  async runFor(durationMs: number): Promise<void> {
    await this.runUntil(this.clock.monotonic() + durationMs)
  }

  /** Throws unless `isDone` holds within `timeoutMs` of virtual time. */
  async until(isDone: () => boolean, timeoutMs = 20_000): Promise<void> {
    await this.runUntil(this.clock.monotonic() + timeoutMs, isDone)
    const states = this.partitions.map(({ leader, isr }) => `leader ${leader} of [${isr}]`)
    assert(isDone(), `Expected ${isDone} within ${timeoutMs} ms, with ${states.join(', ')}`)
  }

  [Symbol.dispose](): void {
    for (const node of this.nodes) this.kill(node, { isPowerLost: false })
  }
}
