/**
 * Divides the records of one gRPC `ProduceRequest` among partitions, and writes a batch to each.
 *
 * A request with an idempotency key (a keyed write, not to be confused with the keys of its
 * records) can be retried through any broker without storing its records twice. Each partition's
 * leader remembers the recent idempotency keys, so a retry must be divided exactly like the first
 * attempt, even if the topic has gained partitions in between. A keyed batch can therefore be
 * *conditional* on the partition count that it assumes. If that count is outdated, the leader
 * acknowledges it only if it has the batch already.
 *
 * Invariant: the results account for each record of the request once, however many divisions were
 * tried. The caller relies on that to report which records were written.
 *
 * Example: with 2 partitions, record A goes to partition 0 and B to partition 1. Only A is stored
 * before the connection fails, and the topic then grows to 4 partitions. The retry first assumes 2
 * partitions, conditionally. Partition 0 returns A's original offset, and partition 1 rejects B as
 * outdated. A proves that there was an earlier attempt, so B is written to partition 1
 * unconditionally. Had both been rejected, the request would have been divided among 4 partitions.
 */

import { assert, type Clock } from '@naru/base'
import {
  type Client,
  formatPartition,
  NaruError,
  partitionForKey,
  type TopicPartition,
} from '@naru/client'
import {
  brokerError,
  mapRecordErrors,
  ProduceRequests,
  partitionForRange,
} from '@naru/client/internal'
import { formerPartitionCounts, type MetadataImage, tracksExpansions } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import type { Principal } from '@naru/pipeline'
import type { SelectedRanges } from '@naru/records'
import { invalidField } from '../calls/rejection.ts'
import type { ProduceRequest } from './codec-types.ts'
import {
  KeyedWrite,
  OutdatedPartitioningError,
  type Partitioning,
  type RecentKeys,
} from './idempotency.ts'
import { type RecordTime, rejectIfUndatable } from './record-time.ts'
import { findInvalidRecords } from './record-validation.ts'
import type { SharedProducers } from './shared-producers.ts'
import { parseWriteOptions, type WriteOptions } from './write-options.ts'

export interface WritePorts {
  readonly client: Client
  readonly producers: SharedProducers
  readonly principal: Principal
  readonly recentKeys: RecentKeys
  readonly image: MetadataImage
  readonly clock: Clock
  readonly clusterTime: RecordTime
}

/** The records of a request that go to one partition. */
interface PartitionBatch {
  readonly partition: number
  /** The positions of the records in the request, in ascending order. */
  readonly indexes: readonly number[]
}

export interface BatchResult extends PartitionBatch {
  /** The offset of the first record, or why the batch was not acknowledged. */
  readonly outcome: bigint | NaruError
}

/** Runs the write of a keyed batch when its partition's earlier ones have succeeded. */
export type Sequencer = (target: TopicPartition, write: () => Promise<bigint>) => Promise<bigint>

type BatchWriter = (
  target: TopicPartition,
  indexes: readonly number[],
  requests: ProduceRequests | undefined,
) => Promise<bigint>

const maxKeyBytes = 128
const emptyList = (): number[] => []

/** Validates a request, and creates its topic if need be. Nothing is written if this fails. */
export async function prepareWrite(
  request: ProduceRequest,
  ports: WritePorts,
): Promise<Result<TopicWrite>> {
  const invalid = validateRequest(request) ?? rejectIfUndatable(request.records, ports.clusterTime)
  if (invalid !== undefined) return invalid
  const options = parseWriteOptions(request)
  if (isError(options)) return options
  const { partitions } = await ports.client.topic(request.topic)
  return new TopicWrite(request, options, partitions.length, ports)
}

export class TopicWrite {
  readonly #request: ProduceRequest
  readonly #options: WriteOptions
  /** The partition count that the client knows, for a topic too new for this broker's metadata. */
  readonly #cachedCount: number
  readonly #ports: WritePorts
  readonly #keyed: KeyedWrite | undefined

  constructor(
    request: ProduceRequest,
    options: WriteOptions,
    cachedCount: number,
    ports: WritePorts,
  ) {
    this.#request = request
    this.#options = options
    this.#cachedCount = cachedCount
    this.#ports = ports
    if (request.idempotencyKey !== '')
      this.#keyed = new KeyedWrite(request, ports.principal, ports.recentKeys)
  }

  /**
   * A token for the mechanism that keeps this write in order: a shared producer, or the stream's
   * `Sequencer`. A stream may run writes concurrently only if their tokens are identical, and must
   * not let the metadata change between this and `run`.
   *
   * A keyed write to a topic that has just grown has a token of its own, and so runs alone: it may
   * be divided several times, and a later request must not reach the new partitions first. If the
   * topic grows while a write is in flight, its retry may follow later writes into a partition.
   * Those have other record keys, or they would have waited for it. Writes that name their
   * partition could have the same keys, so they do not overlap with the others.
   */
  get path(): unknown {
    if (this.#keyed === undefined) return this.#ports.producers.with(this.#options)
    const { topic, partition } = this.#request
    if (partition !== undefined) return 'named partitions'
    const { image, clock } = this.#ports
    return formerPartitionCounts(image, topic, clock.now()).length > 0 ? this : 'chosen partitions'
  }

  async run(inOrder: Sequencer = (_, write) => write()): Promise<BatchResult[]> {
    const results = await this.#divideAndWrite(inOrder)
    const expected = this.#request.records.length
    const count = results.reduce((sum, { indexes }) => sum + indexes.length, 0)
    assert(
      count === expected,
      () => `A write must have results for ${expected} records, got ${count}`,
    )
    return results
  }

  async #divideAndWrite(inOrder: Sequencer): Promise<BatchResult[]> {
    const { producers, image, clock } = this.#ports
    const { topic, partition, records } = this.#request
    const keyed = this.#keyed
    const partitionCount = image.topics.get(topic)?.partitions.length ?? this.#cachedCount
    const batches = this.#partition(partitionCount)
    if (keyed === undefined) {
      const producer = producers.with(this.#options)
      return this.#writeAll(batches, (target, indexes) => {
        requireValid(target, this.#select(indexes))
        return producer.sendBatch(
          target,
          indexes.map((index) => records.at(index)),
        )
      })
    }
    const writeInOrder = (write: BatchWriter) =>
      this.#writeAll(batches, (target, ...rest) => inOrder(target, () => write(target, ...rest)))
    if (partition !== undefined) {
      const write = this.#request.isReplacement
        ? this.#replacerOf(keyed, partitionCount)
        : this.#writerOf(keyed, { partitionCount: 0, isConditional: false })
      return writeInOrder(write)
    }
    for (const formerCount of formerPartitionCounts(image, topic, clock.now())) {
      const results = await this.#resume(keyed, formerCount)
      if (results !== undefined) return results
    }
    const isConditional = tracksExpansions(image)
    return writeInOrder(this.#writerOf(keyed, { partitionCount, isConditional }))
  }

  /**
   * Completes an attempt from when the topic had `partitionCount` partitions. Resolves with
   * undefined if there was none.
   *
   * A leader recognizes a retry only within its partition. If a record went to partition 1 of 2,
   * and its retry to partition 3 of 4, it would be stored twice. So the request is first divided as
   * before. If any leader has its batch, that division is final. If all reject theirs as outdated,
   * they will also reject an earlier attempt that is still on its way.
   *
   * Any other rejection proves nothing. A client may have replaced an invalid batch with its valid
   * records, while an abandoned stream still holds the request. Dividing that again would store
   * those records a second time, in the new partitions.
   */
  async #resume(keyed: KeyedWrite, partitionCount: number): Promise<BatchResult[] | undefined> {
    const batches = this.#partition(partitionCount)
    const results = await this.#writeAll(batches, this.#resumerOf(keyed, partitionCount))
    const { outdated = [], others = [] } = Object.groupBy(results, ({ outcome }) =>
      outcome instanceof OutdatedPartitioningError ? 'outdated' : 'others',
    )
    if (others.length === 0) return undefined
    if (!others.some(({ outcome }) => typeof outcome === 'bigint')) return results
    const write = this.#writerOf(keyed, { partitionCount, isConditional: false })
    return [...others, ...(await this.#writeAll(outdated, write))]
  }

  /** Like a conditional writer, but also asks the leader about a batch that this broker rejects. */
  #resumerOf(keyed: KeyedWrite, partitionCount: number): BatchWriter {
    const { client } = this.#ports
    return async (target, indexes, requests) => {
      const records = this.#select(indexes)
      const invalid = rejectionOf(target, records)
      const isProbe = invalid !== undefined
      const options = { ...this.#options, partitionCount, isConditional: true, isProbe, requests }
      try {
        return await keyed.write(client, target, records, options)
      } catch (error) {
        const isUnanswered = NaruError.is(error) && isError(error.kafka, kafkaErrors.INVALID_RECORD)
        throw isProbe && isUnanswered ? invalid : error
      }
    }
  }

  #writerOf(keyed: KeyedWrite, partitioning: Partitioning): BatchWriter {
    const { client } = this.#ports
    const options = { ...this.#options, ...partitioning }
    return async (target, indexes, requests) => {
      const records = this.#select(indexes)
      requireValid(target, records)
      return await keyed.write(client, target, records, { ...options, requests })
    }
  }

  /**
   * A leader stores either a batch or its replacement, because they have the same key. That is not
   * enough if the topic has grown: another attempt of the original request may have been divided
   * differently, and have stored some of the records in a new partition.
   */
  #replacerOf(keyed: KeyedWrite, partitionCount: number): BatchWriter {
    const { image, clock } = this.#ports
    const { topic } = this.#request
    if (formerPartitionCounts(image, topic, clock.now()).length === 0)
      return this.#writerOf(keyed, { partitionCount, isConditional: tracksExpansions(image) })
    const message = `Cannot replace a rejected batch: topic ${topic} has just gained partitions`
    return () => Promise.reject(new NaruError('NARU_INVALID', message))
  }

  /** Deterministic for a request with an idempotency key, so that its retries are recognized. */
  #partition(count: number): PartitionBatch[] {
    const { records, partition: explicit, idempotencyKey } = this.#request
    if (explicit !== undefined)
      return [{ partition: explicit, indexes: records.timestamps.map((_, index) => index) }]
    const keyless =
      idempotencyKey === ''
        ? this.#ports.producers.nextRoundRobin() % count
        : partitionForKey(Buffer.from(idempotencyKey), count)
    const { bytes, ranges, length } = records
    const groups = new Map<number, number[]>()
    for (let index = 0; index < length; index++) {
      const start = ranges[4 * index] as number
      const end = ranges[4 * index + 1] as number
      const partition = start < 0 ? keyless : partitionForRange(bytes, start, end, count)
      groups.getOrInsertComputed(partition, emptyList).push(index)
    }
    return [...groups].map(([partition, indexes]) => ({ partition, indexes }))
  }

  /** Records without a timestamp get the current time. */
  #select(indexes: readonly number[]): SelectedRanges {
    const { clock, clusterTime } = this.#ports
    const defaultTimestamp = BigInt(clusterTime.recordTimeMs() ?? clock.now())
    return { source: this.#request.records, indexes, defaultTimestamp }
  }

  #writeAll(batches: readonly PartitionBatch[], write: BatchWriter): Promise<BatchResult[]> {
    const { topic } = this.#request
    // A response waits for all of its batches, so those of other writes are not added to a request.
    const requests = batches.length > 1 ? new ProduceRequests(this.#ports.clock) : undefined
    const results = batches.map(async ({ partition, indexes }) => {
      try {
        return { partition, indexes, outcome: await write({ topic, partition }, indexes, requests) }
      } catch (cause) {
        const error = mapRecordErrors(cause, (index) => indexes[index])
        if (!NaruError.is(error)) throw error
        return { partition, indexes, outcome: error }
      }
    })
    return Promise.all(results)
  }
}

/** Rejects a batch as a leader does, so that the caller can send it again without those records. */
function rejectionOf(
  target: TopicPartition,
  { source, indexes, defaultTimestamp: now }: SelectedRanges,
): NaruError | undefined {
  const records = findInvalidRecords(source, indexes, Number(now))
  if (records[0] === undefined) return undefined
  const error = kafkaErrors.INVALID_RECORD.withMessage(records[0].message).withDetails({ records })
  return brokerError(error, `write to ${formatPartition(target)}`)
}

function requireValid(target: TopicPartition, batch: SelectedRanges): void {
  const rejection = rejectionOf(target, batch)
  if (rejection !== undefined) throw rejection
}

function validateRequest(request: ProduceRequest): KafkaError | undefined {
  const { topic, partition, records, idempotencyKey, isReplacement } = request
  if (topic === '') return invalidField('topic', 'topic is required')
  if (records.length === 0) return invalidField('records', 'records must not be empty')
  if (isReplacement && (partition === undefined || idempotencyKey === ''))
    return invalidField('is_replacement', 'is_replacement requires partition and idempotency_key')
  if (Buffer.byteLength(idempotencyKey) <= maxKeyBytes) return undefined
  return invalidField(
    'idempotency_key',
    `idempotency_key must be at most ${maxKeyBytes} bytes, got ${Buffer.byteLength(idempotencyKey)}`,
  )
}
