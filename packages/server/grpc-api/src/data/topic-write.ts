/** Partitions the records of one `ProduceRequest`, and writes one batch per partition. */

import type { Clock } from '@naru/base'
import { type Client, NaruError, partitionForKey, type TopicPartition } from '@naru/client'
import { mapRecordErrors } from '@naru/client/internal'
import type { MetadataImage } from '@naru/metadata'
import { isError, type KafkaError, type Result } from '@naru/model'
import type { Principal } from '@naru/pipeline'
import { invalidField } from '../calls/rejection.ts'
import type { ProduceRequest } from './codec-types.ts'
import { KeyedWrite, type RecentKeys } from './idempotency.ts'
import type { ProducerRecord } from './record-kind.ts'
import { validateRecords, withTimestamps } from './record-message.ts'
import type { SharedProducers } from './shared-producers.ts'
import { parseWriteOptions, type WriteOptions } from './write-options.ts'

export interface WritePorts {
  readonly client: Client
  readonly producers: SharedProducers
  readonly principal: Principal
  readonly recentKeys: RecentKeys
  readonly image: MetadataImage
  readonly clock: Clock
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

const maxKeyBytes = 128

/** Validates a request, and creates its topic if need be. Nothing is written if this fails. */
export async function prepareWrite(
  request: ProduceRequest,
  ports: WritePorts,
): Promise<Result<TopicWrite>> {
  const invalid = validateRequest(request)
  if (invalid !== undefined) return invalid
  const options = parseWriteOptions(request)
  if (isError(options)) return options
  const view = await ports.client.topic(request.topic)
  // The client's view is cached, so it can be older than the image.
  const { partitions } = ports.image.topics.get(request.topic) ?? view
  return new TopicWrite(request, options, partitions.length, ports)
}

export class TopicWrite {
  readonly #request: ProduceRequest
  readonly #options: WriteOptions
  readonly #partitionCount: number
  readonly #ports: WritePorts
  readonly #keyed: KeyedWrite | undefined

  constructor(
    request: ProduceRequest,
    options: WriteOptions,
    partitionCount: number,
    ports: WritePorts,
  ) {
    this.#request = request
    this.#options = options
    this.#partitionCount = partitionCount
    this.#ports = ports
    if (request.idempotencyKey !== '')
      this.#keyed = new KeyedWrite(request, ports.principal, ports.recentKeys)
  }

  /** Concurrent writes reach each partition in the order of `run` only if they have the same path. */
  get path(): unknown {
    return this.#keyed === undefined ? this.#ports.producers.with(this.#options) : 'keyed'
  }

  run(inOrder: Sequencer = (_, write) => write()): Promise<BatchResult[]> {
    const { client, producers, clock } = this.#ports
    const keyed = this.#keyed
    return this.#writeAll(this.#partition(this.#partitionCount), (target, records) =>
      keyed === undefined
        ? producers.with(this.#options).sendBatch(target, records)
        : inOrder(target, () =>
            keyed.write(client, target, withTimestamps(records, clock.now()), this.#options),
          ),
    )
  }

  /** Deterministic for a request with an idempotency key, so that its retries are recognized. */
  #partition(count: number): PartitionBatch[] {
    const { records, partition: explicit, idempotencyKey } = this.#request
    if (explicit !== undefined) return [{ partition: explicit, indexes: [...records.keys()] }]
    const keyless =
      idempotencyKey === ''
        ? this.#ports.producers.nextRoundRobin() % count
        : partitionForKey(Buffer.from(idempotencyKey), count)
    const groups = Map.groupBy(records.keys(), (index) => {
      const { key } = records[index] as ProducerRecord
      return key === null ? keyless : partitionForKey(key, count)
    })
    return [...groups].map(([partition, indexes]) => ({ partition, indexes }))
  }

  #writeAll(
    batches: readonly PartitionBatch[],
    write: (target: TopicPartition, records: ProducerRecord[]) => Promise<bigint>,
  ): Promise<BatchResult[]> {
    const { topic, records } = this.#request
    const results = batches.map(async ({ partition, indexes }) => {
      const batch = indexes.map((index) => records[index] as ProducerRecord)
      try {
        return { partition, indexes, outcome: await write({ topic, partition }, batch) }
      } catch (cause) {
        const error = mapRecordErrors(cause, (index) => indexes[index])
        if (!NaruError.is(error)) throw error
        return { partition, indexes, outcome: error }
      }
    })
    return Promise.all(results)
  }
}

function validateRequest({
  topic,
  records,
  idempotencyKey,
}: ProduceRequest): KafkaError | undefined {
  if (topic === '') return invalidField('topic', 'topic is required')
  const invalid = validateRecords(records)
  if (invalid !== undefined) return invalidField('records', invalid)
  if (Buffer.byteLength(idempotencyKey) <= maxKeyBytes) return undefined
  return invalidField(
    'idempotency_key',
    `idempotency_key must be at most ${maxKeyBytes} bytes, got ${Buffer.byteLength(idempotencyKey)}`,
  )
}
