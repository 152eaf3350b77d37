/** Writes records, tombstones and a group's position, and creates and deletes topics. */
import { randomId } from '@naru/base'
import type { SeededRandom } from '@naru/fakes'
import { isError } from '@naru/model'
import { encodeBatch, type ProducerIdAndEpoch } from '@naru/records'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { TopicIdPartition } from '../replication/leader-cache.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { changeDeleteDelay } from '../tiering/retained-topics.ts'
import { TransactionClient } from '../transactions/transaction-client.ts'

const tiered = { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' }
const compacted = { 'cleanup.policy': 'compact', 'delete.retention.ms': '100' }
/** The group consumes partition 0 of the first. */
export const permanentTopics = [fixedTopic.name, 'balances']
export const temporaryTopics = ['temporary-0', 'temporary-1']
const keyCount = 6

export class RestoreWorkload {
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #clients: TransactionClient[]
  /** By topic id and partition. A client keeps a connection for each of these objects. */
  readonly #names = new Map<string, TopicIdPartition>()
  #lastValue = 0
  #isClosed = false

  constructor(cluster: ReplicationCluster) {
    this.#cluster = cluster
    this.#random = cluster.random.split()
    this.#clients = ['plain', 'first', 'second'].map((transactionalId) => {
      const options = { transactionalId, transactionVersion: 2, transactionTimeoutMs: 700 } as const
      const client = new TransactionClient(cluster, this.#random, options)
      void (transactionalId === 'plain' ? this.#runPlain(client) : this.#runTransactions(client))
      return client
    })
  }

  step(): void {
    if (this.#isClosed) return
    const random = this.#random
    const { topics } = this.#cluster.committedMetadata.image
    if (!topics.has(fixedTopic.name)) this.#create(fixedTopic.name, tiered, fixedTopic.topicId)
    if (!topics.has('balances')) this.#create('balances', compacted)
    if (random.chance(0.03)) this.#cluster.submit(changeDeleteDelay(random), random)
    const name = random.pick(temporaryTopics)
    const topic = topics.get(name)
    if (topic === undefined) {
      if (random.chance(0.1)) this.#create(name, random.pick([tiered, compacted]))
    } else if (random.chance(0.03)) deleteTopic(this.#cluster, topic.topicId)
  }

  close(): void {
    this.#isClosed = true
    for (const client of this.#clients) client.close()
  }

  #create(name: string, settings: Record<string, string>, topicId = randomId(this.#random)): void {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
    const partitions = this.#random.pick([1, 1, 2])
    const topic = { name, partitions, replicationFactor: 3, assignments: [], configs }
    this.#cluster.submit({ type: 'createTopic', topic, topicId, validateOnly: false }, this.#random)
  }

  async #runPlain(client: TransactionClient): Promise<void> {
    while (await this.#pause()) await this.#write(client, new Map())
  }

  /** Any failure leads to a new epoch, which aborts the transaction. */
  async #runTransactions(client: TransactionClient): Promise<void> {
    let producer: ProducerIdAndEpoch | undefined
    while (await this.#pause()) {
      const next = await (producer === undefined
        ? client.initProducerId({ producerId: -1n, producerEpoch: -1 })
        : this.#transact(client, producer))
      producer =
        next === undefined || isError(next)
          ? undefined
          : { producerId: next.producerId, producerEpoch: next.producerEpoch }
    }
  }

  async #transact(client: TransactionClient, producer: ProducerIdAndEpoch) {
    const sequences = new Map<TopicIdPartition, number>()
    for (let writes = 1 + this.#random.below(3); writes > 0; writes--)
      if (!(await this.#write(client, sequences, producer))) return undefined
    await this.#pause()
    return client.endTransaction(producer, this.#random.chance(0.7))
  }

  /** Resolves with whether the write was acknowledged. */
  async #write(
    client: TransactionClient,
    sequences: Map<TopicIdPartition, number>,
    producer?: ProducerIdAndEpoch,
  ): Promise<boolean> {
    const random = this.#random
    const { invariants, clock } = this.#cluster
    if (random.chance(0.25)) {
      const { endOffset } = invariants.committedOf(fixedTopic.topicId, 0)
      return !isError(await client.commitOffset(Number(endOffset), producer))
    }
    const name = this.#pickPartition()
    if (name === undefined) return false
    const records = Array.from({ length: 1 + random.below(2) }, () => ({
      key: Buffer.from(`k${random.below(keyCount)}`),
      value: random.chance(0.2) ? null : Buffer.from(String(++this.#lastValue).padEnd(40)),
      headers: [],
      timestamp: BigInt(clock.now()),
    }))
    const baseSequence = sequences.get(name) ?? 0
    sequences.set(name, baseSequence + records.length)
    const options = producer && { ...producer, baseSequence, isTransactional: true }
    return !isError(await client.produce(name, encodeBatch(records, options)))
  }

  #pickPartition(): TopicIdPartition | undefined {
    const { topics } = this.#cluster.committedMetadata.image
    const names = [...permanentTopics, ...permanentTopics, ...temporaryTopics]
    const existing = names.flatMap((name) => topics.get(name) ?? [])
    if (existing.length === 0) return undefined
    const { name: topic, topicId, partitions } = this.#random.pick(existing)
    const partition = this.#random.below(partitions.length)
    const key = `${topicId}-${partition}`
    if (!this.#names.has(key)) this.#names.set(key, { topic, topicId, partition })
    return this.#names.get(key)
  }

  /** Resolves with whether to continue. */
  async #pause(): Promise<boolean> {
    await this.#cluster.clock.sleep(5 + this.#random.below(40))
    return !this.#isClosed
  }
}

export function deleteTopic(cluster: ReplicationCluster, topicId: string): void {
  cluster.submit({ type: 'deleteTopic', name: null, topicId }, cluster.random)
}
