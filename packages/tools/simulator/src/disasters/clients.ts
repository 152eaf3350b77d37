/** The clients of one history, which write records, transactions and a group's position. */
import type { SeededRandom } from '@naru/fakes'
import { isError } from '@naru/model'
import { encodeBatch, type ProducerIdAndEpoch } from '@naru/records'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { TopicIdPartition } from '../replication/leader-cache.ts'
import { TransactionClient } from '../transactions/transaction-client.ts'
import type { History } from './history.ts'
import { userTopics } from './topic-changes.ts'
import {
  type AcknowledgedWrite,
  deletableKey,
  entryOf,
  isSamePartition,
  type Write,
} from './writes.ts'

const keys = ['k0', 'k1', 'k2', deletableKey]

export const consumed = { topicId: fixedTopic.topicId, partition: 0 }

/** Called as a write is sent. The returned function is called if it is acknowledged. */
export type WriteObserver = (write: Write) => (acknowledged: AcknowledgedWrite) => void

export class Clients {
  /** When the last acknowledged commit of each kind was sent. Monotonic. */
  readonly committedMs = { transaction: -1, position: -1 }
  /** The group's position before it has committed any in this history. -1 if it has none. */
  initialPosition: bigint | undefined
  readonly #history: History
  readonly #random: SeededRandom
  readonly #observer: WriteObserver
  readonly #clients: TransactionClient[]
  /** By topic id and partition. A client keeps a connection for each of these objects. */
  readonly #names = new Map<string, TopicIdPartition>()
  #lastId = 0
  #turn = 0
  #isClosed = false

  constructor(history: History, observer: WriteObserver) {
    this.#history = history
    this.#random = history.random.split()
    this.#observer = observer
    const options = { transactionVersion: 2, transactionTimeoutMs: 700, acks: -1 } as const
    const connect = (transactionalId: string) =>
      new TransactionClient(history, this.#random, { ...options, transactionalId })
    const [plain, group, transactional] = [connect('plain'), connect('group'), connect('first')]
    this.#clients = [plain, group, transactional]
    void this.#repeat(50, () => this.#write(plain, this.#nextPartition()))
    void this.#repeat(300, () => this.#commitPosition(group))
    void this.#runTransactions(transactional)
  }

  close(): void {
    this.#isClosed = true
    for (const client of this.#clients) client.close()
  }

  async #repeat(meanPauseMs: number, action: () => Promise<unknown>): Promise<void> {
    while (!this.#isClosed) {
      await action()
      await this.#history.clock.sleep(1 + this.#random.below(2 * meanPauseMs))
    }
  }

  /** Any failure leads to a new epoch, which aborts the transaction. */
  #runTransactions(client: TransactionClient): Promise<void> {
    let producer: ProducerIdAndEpoch | undefined
    return this.#repeat(150, async () => {
      const next = await (producer === undefined
        ? client.initProducerId({ producerId: -1n, producerEpoch: -1 })
        : this.#transact(client, producer))
      producer =
        next === undefined || isError(next)
          ? undefined
          : { producerId: next.producerId, producerEpoch: next.producerEpoch }
    })
  }

  async #transact(client: TransactionClient, producer: ProducerIdAndEpoch) {
    const random = this.#random
    const { clock } = this.#history
    const partitions = this.#partitions()
    if (partitions.length === 0) return undefined
    for (const name of new Set([random.pick(partitions), random.pick(partitions)]))
      if (!(await this.#write(client, name, producer))) return undefined
    const commitsPosition = this.initialPosition !== undefined && random.chance(0.3)
    if (commitsPosition && isError(await client.commitOffset(this.#position, producer)))
      return undefined
    await clock.sleep(random.below(60))
    const sentMs = clock.monotonic()
    const result = await client.endTransaction(producer, random.chance(0.7))
    if (!isError(result)) this.committedMs.transaction = sentMs
    return result
  }

  async #commitPosition(client: TransactionClient): Promise<void> {
    this.initialPosition ??= await readPosition(client)
    if (this.initialPosition === undefined) return
    const sentMs = this.#history.clock.monotonic()
    if (!isError(await client.commitOffset(this.#position))) this.committedMs.position = sentMs
  }

  /** The group has consumed all that was acknowledged. */
  get #position(): number {
    const last = this.#history.writes.findLast(({ name }) => isSamePartition(name, consumed))
    return Number(last?.offset ?? -1) + 1
  }

  /** Resolves with whether the write was acknowledged. */
  async #write(
    client: TransactionClient,
    name: TopicIdPartition | undefined,
    producer?: ProducerIdAndEpoch,
  ): Promise<boolean> {
    if (name === undefined || this.#isClosed) return false
    const { clock, index } = this.#history
    const id = `${index}.${++this.#lastId}`
    const key = this.#random.pick(keys)
    const isTombstone = key === deletableKey && this.#random.chance(0.5)
    const record = {
      key: Buffer.from(key),
      value: isTombstone ? null : Buffer.from(id.padEnd(80)),
      headers: [{ key: 'id', value: Buffer.from(id) }],
      timestamp: BigInt(clock.now()),
    }
    const { content } = entryOf({ ...record, offset: -1n })
    const isTransactional = producer !== undefined
    const write = { name, history: index, key, content, isTransactional, sentMs: clock.monotonic() }
    const onAcknowledged = this.#observer(write)
    const options = producer && { ...producer, baseSequence: 0, isTransactional }
    const offset = await client.produce(name, encodeBatch([record], options))
    if (!isError(offset)) onAcknowledged({ ...write, offset })
    return !isError(offset)
  }

  #nextPartition(): TopicIdPartition | undefined {
    const partitions = this.#partitions()
    return partitions[this.#turn++ % partitions.length]
  }

  #partitions(): TopicIdPartition[] {
    return userTopics(this.#history.image).flatMap(({ name: topic, topicId, partitions }) =>
      partitions.map(({ partition }) => {
        const key = `${topicId}-${partition}`
        const name = this.#names.get(key) ?? { topic, topicId, partition }
        this.#names.set(key, name)
        return name
      }),
    )
  }
}

/** Resolves with undefined after a failure, as while a transaction has a pending position. */
async function readPosition(client: TransactionClient): Promise<bigint | undefined> {
  const response = await client.fetchStableOffset()
  if (isError(response)) return undefined
  return response.groups[0]?.topics[0]?.partitions[0]?.committedOffset
}
