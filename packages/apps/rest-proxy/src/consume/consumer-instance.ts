import type { Socket } from 'node:net'
import {
  type CommittedOffset,
  formatPartition,
  NaruError,
  type OffsetToCommit,
  type PartitionConsumer,
  type PartitionStart,
  type TopicPartition,
} from '@naru/client'
import { HttpError } from '@naru/service-kit'
import type { CallerContext } from '../context.ts'
import { codes } from '../errors.ts'
import { requirePartitions } from '../topics.ts'
import { Deliveries, type Delivery } from './deliveries.ts'
import { type ReaderOptions, type ReadLimits, RecordReader } from './record-reader.ts'
import { Subscription } from './subscription.ts'

export interface InstanceOptions extends ReaderOptions {
  readonly autoCommit: boolean
  readonly requestTimeoutMs: number
}

/** A v2 consumer, either subscribed or manually assigned. One call at a time. */
export class ConsumerInstance {
  readonly options: InstanceOptions
  readonly #context: CallerContext
  readonly #lease: Disposable
  readonly #reader: RecordReader
  /** Looks up and commits offsets. It never fetches. */
  readonly #offsets: PartitionConsumer
  readonly #deliveries = new Deliveries()
  #subscription: Subscription | undefined
  #autoCommitted = ''

  constructor(context: CallerContext, options: InstanceOptions) {
    this.options = options
    this.#context = context
    this.#reader = new RecordReader(context, options)
    const { groupId, autoOffsetReset } = options
    const isolationLevel = context.config['consumer.isolation.level']
    this.#offsets = context.client.partitionConsumer({ groupId, autoOffsetReset, isolationLevel })
    this.#lease = context.caller.retain()
  }

  get notices(): RecordReader['notices'] {
    return this.#reader.notices
  }

  get topics(): string[] {
    return this.#subscription?.topics ?? []
  }

  get assignment(): TopicPartition[] {
    return this.#reader.positions.map(({ topic, partition }) => ({ topic, partition }))
  }

  async subscribe(topics: readonly string[] | RegExp): Promise<void> {
    if (this.#subscription === undefined && this.assignment.length > 0) throw mutuallyExclusive()
    await this.unsubscribe()
    if (topics instanceof RegExp || topics.length > 0)
      this.#subscription = new Subscription(this.#context, this.#reader, {
        ...this.options,
        topics,
      })
  }

  /** Also ends a manual assignment. */
  async unsubscribe(): Promise<void> {
    await this.autoCommit()
    await this.#subscription?.close()
    this.#subscription = undefined
    this.#reader.remove()
  }

  /** Replaces the assignment. Partitions that remain keep their positions. */
  async assign(partitions: readonly TopicPartition[]): Promise<void> {
    if (this.#subscription !== undefined) throw mutuallyExclusive()
    await requirePartitions(this.#context.client, partitions)
    await this.autoCommit()
    const added = await this.#resolve(partitions.filter((entry) => !this.#reader.has(entry)))
    const wanted = new Set(partitions.map(formatPartition))
    this.#reader.remove(this.assignment.filter((entry) => !wanted.has(formatPartition(entry))))
    this.#reader.seek(added)
  }

  async seek(targets: readonly PartitionStart[]): Promise<void> {
    this.#requireAssigned(targets)
    const positions = await this.#resolve(targets)
    // A rebalance may have happened meanwhile.
    this.#requireAssigned(targets)
    this.#reader.seek(positions)
  }

  /** A request for more records acknowledges the previous ones. */
  async read(limits: ReadLimits): Promise<string[]> {
    if (this.#subscription === undefined && this.assignment.length === 0)
      throw new HttpError(codes.illegalState, 'The consumer has no subscription or assignment')
    this.#subscription?.throwIfFailed()
    await this.autoCommit()
    this.#deliveries.acknowledge()
    return this.#reader.read(limits)
  }

  /** Call after a `read` with records. They are read again if `socket` fails to deliver them. */
  deliver(socket: Socket): Delivery {
    return this.#deliveries.start(socket, this.#reader.undoOfRead())
  }

  /** By default, commits all records that were returned. */
  async commit(offsets: readonly OffsetToCommit[] = this.#reader.positions): Promise<void> {
    if (offsets.length === 0) return
    this.#deliveries.acknowledge()
    // The coordinator does not check that a member owns the partitions that it commits, so a former
    // owner could overwrite the progress of the new one.
    if (this.#subscription !== undefined) this.#requireAssigned(offsets)
    // The positions carry their topic ids, so that no offset is stored for a recreated topic.
    this.#offsets.unassign()
    await this.#offsets.assign(this.#reader.positions)
    await this.#offsets.commit(offsets, this.#subscription?.groupMetadata)
  }

  committed(partitions: readonly TopicPartition[]): Promise<CommittedOffset[]> {
    return this.#offsets.committed(partitions, { requireStable: false })
  }

  /** A failure only causes redelivery, and the next call tries again. */
  async autoCommit(): Promise<void> {
    const { autoCommit, groupId } = this.options
    const state = this.#reader.positions.map((at) => `${formatPartition(at)}@${at.offset}`).join()
    if (!autoCommit || state === this.#autoCommitted || this.#deliveries.isSending) return
    try {
      await this.commit()
      this.#autoCommitted = state
    } catch (err) {
      if (!NaruError.is(err)) throw err
      this.#context.logger.warn('auto-commit-failed', { groupId, err })
    }
  }

  /** Commits nothing. */
  async close(): Promise<void> {
    using _ = this.#lease
    this.#deliveries.acknowledge()
    await this.#subscription?.close()
    this.#reader[Symbol.dispose]()
    await this.#offsets.close()
  }

  async #resolve(starts: readonly PartitionStart[]) {
    const unique = new Map(starts.map((start) => [formatPartition(start), start]))
    this.#offsets.unassign()
    await this.#offsets.assign([...unique.values()])
    return this.#offsets.positions().filter((position) => unique.has(formatPartition(position)))
  }

  #requireAssigned(partitions: readonly TopicPartition[]): void {
    const missing = partitions.find((partition) => !this.#reader.has(partition))
    if (missing === undefined) return
    const message = `Partition ${formatPartition(missing)} is not assigned to this consumer`
    throw new HttpError(codes.illegalState, message)
  }
}

export function mutuallyExclusive(): HttpError {
  const message = 'A consumer must have exactly one of topics, a topic pattern and an assignment'
  return new HttpError(codes.illegalState, message)
}
