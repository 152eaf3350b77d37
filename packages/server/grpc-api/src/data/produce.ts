/** `Produce`: partitions the records and writes one batch per partition. */

import { createHash } from 'node:crypto'
import type { Clock } from '@naru/base'
import {
  buildBatch,
  type Client,
  NaruError,
  partitionForKey,
  type TopicPartition,
} from '@naru/client'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { identityOfKey } from '@naru/partition'
import type { Record } from '@naru/records'
import { invalidField } from '../calls/rejection.ts'
import type { ProduceRequest, ProduceResponse, WrittenRecord } from './codec-types.ts'
import type { ProducerRecord } from './record-kind.ts'
import { validateRecords, withTimestamps } from './record-message.ts'
import type { SharedProducers } from './shared-producers.ts'
import { parseWriteOptions, type WriteOptions } from './write-options.ts'

export interface ProducePorts {
  readonly client: Client
  readonly producers: SharedProducers
  readonly clock: Clock
}

const maxKeyBytes = 128

export async function produce(
  request: ProduceRequest,
  { client, producers, clock }: ProducePorts,
): Promise<Result<ProduceResponse>> {
  const invalid = validateRequest(request)
  if (invalid !== undefined) return invalid
  const options = parseWriteOptions(request)
  if (isError(options)) return options
  const { topic, idempotencyKey } = request
  const { records } = request
  const { partitions } = await client.topic(topic)
  const partitionFor = createPartitioner(request, partitions.length, producers)
  const write = (partition: number, batch: readonly ProducerRecord[]) => {
    const topicPartition = { topic, partition }
    if (idempotencyKey === '') return producers.with(options).sendBatch(topicPartition, batch)
    return writeKeyed(client, topicPartition, {
      options,
      idempotencyKey,
      batch: withTimestamps(batch, clock.now()),
    })
  }
  const written = new Array<WrittenRecord>(records.length)
  const batches = Map.groupBy(records.keys(), (index) =>
    partitionFor(records[index] as ProducerRecord),
  )
  const outcomes = await Promise.allSettled(
    [...batches].map(async ([partition, indexes]) => {
      const batch = indexes.map((index) => records[index] as ProducerRecord)
      const baseOffset = await write(partition, batch)
      indexes.forEach((index, offsetDelta) => {
        written[index] = { partition, offset: baseOffset + BigInt(offsetDelta) }
      })
    }),
  )
  const failed = outcomes.find((outcome) => outcome.status === 'rejected')
  if (failed === undefined) return { records: written }
  const isPartial = idempotencyKey === '' && outcomes.some(({ status }) => status === 'fulfilled')
  throw isPartial ? asPartialFailure(failed.reason) : failed.reason
}

/**
 * Clients automatically retry retriable errors, which after a partial write would duplicate
 * records.
 */
function asPartialFailure(error: unknown): unknown {
  return NaruError.is(error) && error.isRetriable ? error.withUnknownOutcome() : error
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

/**
 * Partitioning is deterministic for requests with an idempotency key, so retries are deduplicated.
 */
function createPartitioner(
  { partition, idempotencyKey }: ProduceRequest,
  count: number,
  producers: SharedProducers,
): (record: ProducerRecord) => number {
  if (partition !== undefined) return () => partition
  const keyless =
    idempotencyKey === ''
      ? producers.nextRoundRobin() % count
      : partitionForKey(Buffer.from(idempotencyKey), count)
  return ({ key }) => (key === null ? keyless : partitionForKey(key, count))
}

async function writeKeyed(
  client: Client,
  topicPartition: TopicPartition,
  keyed: {
    readonly batch: readonly Record[]
    readonly options: WriteOptions
    readonly idempotencyKey: string
  },
): Promise<bigint> {
  const { batch, options, idempotencyKey } = keyed
  const { compression, acks } = options
  const identity = identityOfKey(createHash('sha256').update(idempotencyKey).digest())
  const records = await buildBatch(batch, { compression, ...identity })
  try {
    return await client.writeBatch(topicPartition, { records, acks })
  } catch (error) {
    const isKeyReused =
      NaruError.is(error) && isError(error.kafka, kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER)
    if (!isKeyReused) throw error
    const message = `The idempotency key "${idempotencyKey}" was recently used with a different number of records`
    throw new NaruError('NARU_INVALID', message, { cause: error })
  }
}
