/** Brokers with default timeouts and limits, whose only bottleneck is the network. */
import { crc32c, randomId } from '@naru/base'
import { healthyNetwork, SimulatedDevice } from '@naru/fakes'
import type { Log } from '@naru/log'
import { defaultChangesPerBatch, type PartitionImage } from '@naru/metadata'
import { batchHeaderBytes } from '@naru/records'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { type LinkOptions, limitLinks } from '../cluster/link-options.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { SimulatedBroker } from '../replication/simulated-broker.ts'
import { clusterOptions, dataOptions } from '../sick-brokers/sick-broker-simulation.ts'

const voters = 3
const setupTimeoutMs = 30_000
const fastDisk = { bytesPerSecond: 1e10, iops: 1e6, readaheadBytes: 0 }

export class LinkCluster extends ReplicationCluster {
  /** By node and log, the checksum of each appended batch. */
  readonly #checksums = new Map<string, number[]>()

  constructor(seed: number, links: LinkOptions) {
    super(seed, {
      cluster: (random) => ({
        ...clusterOptions(random, false),
        voters,
        observers: links.roundTripsMs.length - voters,
        changesPerBatch: defaultChangesPerBatch,
        network: healthyNetwork,
      }),
      data: (random) => ({
        ...dataOptions(random, false),
        directories: 1,
        segmentBytes: 1 << 30,
        journalBytes: 1 << 18,
        // Turns off the replica invariants, which copy every batch and visit every partition after
        // each event. Without faults, comparing checksums at the end suffices.
        revokesCommits: true,
        brokerSettings: {
          'message.max.bytes': 8 << 20,
          'naru.log.max.open.files': 100_000,
          'replica.high.watermark.checkpoint.interval.ms': 5_000,
        },
      }),
    })
    limitLinks(this, links)
    for (const node of this.nodes)
      for (const { disk } of this.disksOf(node))
        disk.device = new SimulatedDevice(this.clock, fastDisk)
  }

  override onLogOpened({ incarnation }: SimulatedBroker, log: Log): void {
    const checksums: number[] = []
    this.#checksums.set(`${incarnation.node.id}/${log.name}`, checksums)
    const append = log.append.bind(log)
    log.append = (batch, header) => {
      append(batch, header)
      checksums.push(checksumOf(batch))
    }
  }

  /** Only the end of a run kills nodes, where a power loss would copy every file for nothing. */
  override kill(node: ClusterNode): void {
    super.kill(node, { isPowerLost: false })
  }

  /** The checksums of the batches in a replica, in order. */
  storedAt(nodeId: number, { topicId, partition }: PartitionImage): readonly number[] {
    const topic = this.committedMetadata.image.topicsById.get(topicId)
    return this.#checksums.get(`${nodeId}/${topic?.name}-${partition}`) ?? []
  }

  partitionsOf(topic: string): readonly PartitionImage[] {
    return this.committedMetadata.image.topics.get(topic)?.partitions ?? []
  }

  /** Starts the brokers and creates topics, given the replicas of each of their partitions. */
  async setUp(topics: ReadonlyMap<string, readonly (readonly number[])[]>): Promise<void> {
    const { nodes, random } = this
    const { image } = this.committedMetadata
    for (const node of nodes) this.start(node)
    await this.waitFor('brokers start', setupTimeoutMs, () =>
      nodes.every(({ id }) => this.brokerOf(id)?.isStarted && !image.brokers.get(id)?.isFenced),
    )
    for (const [name, partitions] of topics) {
      const assignments = partitions.map((replicas, partition) => ({ partition, replicas }))
      const configs = [
        { name: 'min.insync.replicas', value: partitions[0]?.length === 1 ? '1' : '2' },
      ]
      const topic = { name, partitions: -1, replicationFactor: -1, assignments, configs }
      this.submit(
        { type: 'createTopic', topic, topicId: randomId(random), validateOnly: false },
        random,
      )
    }
    await this.waitFor(
      'topics are created',
      setupTimeoutMs,
      () => image.topics.size === topics.size,
    )
    // The brokers learn of the topics, and the followers subscribe.
    await this.runUntil(this.clock.monotonic() + 600)
  }

  /** Runs until `isDone`, which is polled. Fails with `invariant` after the timeout. */
  async waitFor(invariant: string, timeoutMs: number, isDone: () => boolean): Promise<void> {
    const { clock } = this
    const endMs = clock.monotonic() + timeoutMs
    while (!isDone()) {
      checkInvariant(
        clock.monotonic() < endMs,
        invariant,
        () => `not within ${Math.round(timeoutMs)} ms`,
      )
      await this.runUntil(clock.monotonic() + 20)
    }
  }
}

/** Leaves out the header, which the leader changes. */
export function checksumOf(batch: Buffer): number {
  return crc32c(batch.subarray(batchHeaderBytes))
}
