/**
 * Writes to one partition while unclean elections, and the loss of all its replicas, revoke
 * committed records. Whatever was uploaded must survive, and the partition must not diverge.
 */
import { max } from '@naru/base'
import type { SeededRandom } from '@naru/fakes'
import type { PartitionImage } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { batchesOf, encodeBatch, noTimestamp, readBatchHeader, recordsOf } from '@naru/records'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { AlternatingOutages } from '../replication/alternating-outages.ts'
import { fetchRequest } from '../replication/fetch-request.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { LeaderCache } from '../replication/leader-cache.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { Workload } from '../replication/workload.ts'

const name = { topic: fixedTopic.name, topicId: fixedTopic.topicId, partition: 0 }
const requestTimeoutMs = 700

interface Acknowledgement {
  readonly offset: bigint
  readonly value: string
  /** No earlier leader than this one has appended the record. */
  readonly leaderEpoch: number
}

export class UncleanWorkload implements Workload {
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #outages: AlternatingOutages
  readonly #leader: LeaderCache
  readonly #acknowledged: Acknowledgement[] = []
  /** By offset, what the final reader has received. */
  readonly #values: string[] = []
  #lastValue = 0
  #isBusy = false
  #isDone = false

  constructor(cluster: ReplicationCluster) {
    this.#cluster = cluster
    this.#random = cluster.random.split()
    this.#outages = new AlternatingOutages(cluster, this.#random)
    this.#leader = new LeaderCache(cluster, this.#random, name)
    this.#committed.allowsUncleanElections = true
  }

  get isWarmingUp(): boolean {
    return this.#acknowledged.length === 0
  }

  step(): void {
    if (this.#state === undefined) this.#createTopic()
    else if (this.#isDone) this.#read()
    else {
      this.#write()
      if (!this.isWarmingUp) this.#outages.step()
      if (this.#random.chance(0.003)) this.#wipeReplicas()
    }
  }

  finish(): void {
    this.#isDone = true
    this.#outages.end()
  }

  close(): void {
    this.#leader.invalidate()
  }

  *problems(): Generator<string> {
    if (this.#state?.leader === -1) yield 'the partition has no leader'
    const { uploadedBefore } = this.#committed
    if (this.#values.length < uploadedBefore)
      yield `the reader is at ${this.#values.length} of ${uploadedBefore}`
  }

  check(): void {
    for (const { offset, value, leaderEpoch } of this.#acknowledged) {
      const isRevocable = leaderEpoch < this.#committed.uncleanEpoch
      checkInvariant(
        isRevocable || offset >= this.#values.length || this.#values[Number(offset)] === value,
        'records since the last unclean election are read',
        () => `offset ${offset} of epoch ${leaderEpoch}`,
      )
    }
  }

  get #state(): PartitionImage | undefined {
    return this.#cluster.committedMetadata.image.topicsById.get(name.topicId)?.partitions[0]
  }

  get #committed() {
    return this.#cluster.invariants.committedOf(name.topicId, name.partition)
  }

  #createTopic(): void {
    const topic = {
      name: name.topic,
      partitions: -1,
      replicationFactor: -1,
      assignments: [{ partition: 0, replicas: this.#outages.replicas }],
      configs: [
        { name: 'min.insync.replicas', value: '1' },
        { name: 'unclean.leader.election.enable', value: 'true' },
      ],
    }
    const { topicId } = name
    this.#cluster.submit({ type: 'createTopic', topic, topicId, validateOnly: false }, this.#random)
  }

  #wipeReplicas(): void {
    const cluster = this.#cluster
    for (const node of cluster.nodes.filter(({ id }) => this.#outages.replicas.includes(id)))
      for (const dataDisk of cluster.disksOf(node)) cluster.wipe(node, dataDisk)
  }

  #write(): void {
    const connection = this.#isBusy ? undefined : this.#leader.connection
    if (connection === undefined) return
    this.#isBusy = true
    const { leaderEpoch } = this.#leader
    const uploadedBefore = max(this.#committed.uploadedBefore, this.#committed.sharedBefore)
    const value = String(++this.#lastValue).padEnd(this.#random.below(400))
    const records = encodeBatch([
      { key: null, value: Buffer.from(value), headers: [], timestamp: noTimestamp },
    ])
    const topicData = [{ ...name, name: name.topic, partitionData: [{ index: 0, records }] }]
    const request = { transactionalId: null, acks: -1, timeoutMs: 500, topicData }
    connection.send(apis.produce, request, requestTimeoutMs, (response) => {
      const result = response?.responses[0]?.partitionResponses[0]
      if (!this.#onResponse(result)) return
      const offset = result.baseOffset
      this.#acknowledged.push({ offset, value, leaderEpoch })
      checkInvariant(
        offset >= uploadedBefore || leaderEpoch < this.#committed.uncleanEpoch,
        'an uploaded offset is never assigned again',
        () => `offset ${offset} in epoch ${leaderEpoch}, uploaded to ${uploadedBefore}`,
      )
    })
  }

  /** Reads only what is in the bucket, which a late unclean election cannot revoke. */
  #read(): void {
    const isDue = !this.#isBusy && this.#values.length < this.#committed.uploadedBefore
    const connection = isDue ? this.#leader.connection : undefined
    if (connection === undefined) return
    this.#isBusy = true
    const request = fetchRequest(name, BigInt(this.#values.length), {})
    connection.send(apis.fetch, request, requestTimeoutMs, (response) => {
      const result = response?.responses[0]?.partitions[0]
      if (!this.#onResponse(result) || result.records === null) return
      for (const batch of batchesOf(result.records)) {
        for (const { offset, value } of recordsOf(batch, readBatchHeader(batch))) {
          const isNext = offset === BigInt(this.#values.length)
          checkInvariant(isNext, 'fetched batches are contiguous', () => `offset ${offset}`)
          if (offset >= this.#committed.uploadedBefore) return
          this.#values.push(String(value))
        }
      }
      this.#read()
    })
  }

  #onResponse<T extends { errorCode: number }>(result: T | undefined): result is T {
    this.#isBusy = false
    const isSuccess = result?.errorCode === kafkaErrors.NONE.code
    if (!isSuccess) this.#leader.invalidate()
    return isSuccess
  }
}
