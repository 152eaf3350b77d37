/** Bulk producers, a quiet topic with one small write at a time, and a backlog to catch up on. */
import type { PartitionImage } from '@naru/metadata'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { Workload } from '../replication/workload.ts'
import type { LinkCluster } from './link-cluster.ts'
import { historyTopic, type LinkLoad, quietTopic } from './link-load.ts'
import { PipeliningProducer } from './pipelining-producer.ts'

const quietIntervalMs = 200

export class LinkWorkload implements Workload {
  readonly bulk: PipeliningProducer[] = []
  readonly quiet: PipeliningProducer
  readonly history: PipeliningProducer
  readonly #cluster: LinkCluster
  readonly #load: LinkLoad
  #nextQuietMs = 0

  constructor(cluster: LinkCluster, load: LinkLoad) {
    this.#cluster = cluster
    this.#load = load
    const create = (topic: string, batchBytes: number) =>
      new PipeliningProducer(cluster, { topic, batchBytes, maxInFlight: 50, sharesLinks: false })
    this.quiet = create(quietTopic, 100)
    this.history = create(historyTopic, load.catchUp.batchBytes)
  }

  get historyPartition(): PartitionImage {
    return this.#cluster.partitionsOf(historyTopic)[0] as PartitionImage
  }

  get isCaughtUp(): boolean {
    return this.historyPartition.isr.includes(this.#load.catchUp.target)
  }

  get isBulkDone(): boolean {
    return this.bulk.every(({ isIdle }) => isIdle)
  }

  /** The time that the busiest host needs to send or receive the acknowledged records. */
  get transferMs(): number {
    const bytesByPort = new Map<string, number>()
    for (const { options, writes } of this.#producers) {
      const add = (port: string) =>
        bytesByPort.set(port, (bytesByPort.get(port) ?? 0) + options.batchBytes)
      for (const { target } of writes) {
        const { leader, replicas } =
          this.#cluster.partitionsOf(options.topic)[target.partition] ?? target
        if (options.sharesLinks) add(`to ${leader}`)
        for (const follower of replicas.filter((id) => id !== leader)) {
          add(`from ${leader}`)
          add(`to ${follower}`)
        }
      }
    }
    return (1_000 * Math.max(...bytesByPort.values())) / this.#load.links.bytesPerSecond
  }

  get #producers(): PipeliningProducer[] {
    return [...this.bulk, this.quiet, this.history]
  }

  /** Starts the bulk load, and schedules the reassignment. */
  start(): void {
    const cluster = this.#cluster
    const { producers, leader, catchUp } = this.#load
    for (const options of producers) {
      const producer = new PipeliningProducer(cluster, options)
      this.bulk.push(producer)
      producer.produce(options.batches)
    }
    const { topicId, partition } = this.historyPartition
    const partitions = [{ topicId, partition, replicas: [leader, catchUp.target] }]
    cluster.clock.setTimer(catchUp.delayMs, () =>
      cluster.submit(
        { type: 'reassignPartitions', allowReplicationFactorChange: true, partitions },
        cluster.random,
      ),
    )
  }

  step(): void {
    const nowMs = this.#cluster.clock.monotonic()
    if (nowMs < this.#nextQuietMs || !this.quiet.isIdle) return
    this.#nextQuietMs = nowMs + quietIntervalMs
    this.quiet.produce(1)
  }

  finish(): void {
    this.#nextQuietMs = Number.POSITIVE_INFINITY
  }

  close(): void {
    for (const producer of this.#producers) producer.close()
  }

  *problems(): Generator<string> {
    for (const { options, isIdle } of this.#producers)
      if (!isIdle) yield `a producer of ${options.topic} has pending batches`
  }

  /** Every replica holds the acknowledged batches at their offsets, and nothing else. */
  check(topicId: string, partition: number): void {
    const topic = this.#cluster.committedMetadata.image.topicsById.get(topicId)
    const state = topic?.partitions[partition] as PartitionImage
    const writes = this.#producers
      .flatMap(({ writes }) => writes)
      .filter(({ target }) => target.topicId === topicId && target.partition === partition)
    for (const nodeId of state.replicas) {
      const stored = this.#cluster.storedAt(nodeId, state)
      checkInvariant(
        stored.length === writes.length &&
          writes.every(({ offset, checksum }) => stored[offset] === checksum),
        'every record is stored once',
        () =>
          `${topic?.name}-${partition} on broker ${nodeId} has ${stored.length} batches for ${writes.length}`,
      )
    }
  }
}
