/** `Produce`: records to the partitions where they belong, one batch for each. */

import { createHash } from 'node:crypto'
import type { Clock } from '@naru/base'
import {
  buildBatch,
  type Client,
  type NamedPartition,
  NaruError,
  partitionForKey,
} from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { identityOfKey } from '@naru/partition'
import type { Record } from '@naru/records'
import { invalidField, Refused } from '../calls/refused.ts'
import type { GivenRecord } from './record-kind.ts'
import { timed, wrongRecords } from './record-message.ts'
import type { SharedProducers } from './shared-producers.ts'
import { type WriteMessage, type WriteOptions, writeOptionsFrom } from './write-options.ts'

export interface ProduceRequest extends WriteMessage {
  readonly topic: string
  readonly partition: number | undefined
  readonly records: readonly GivenRecord[]
  readonly idempotencyKey: string
}

export interface ProducePorts {
  readonly client: Client
  readonly producers: SharedProducers
  readonly clock: Clock
}

const keyBytesMax = 128

interface WrittenRecord {
  readonly partition: number
  readonly offset: bigint
}

export async function produce(
  request: ProduceRequest,
  { client, producers, clock }: ProducePorts,
): Promise<{ readonly records: readonly WrittenRecord[] } | Refused> {
  const wrong = wrongField(request)
  if (wrong !== undefined) return wrong
  const options = writeOptionsFrom(request)
  if (options instanceof Refused) return options
  const { topic, idempotencyKey } = request
  const { records } = request
  const { partitions } = await client.topic(topic)
  const choose = chooser(request, partitions.length, producers)
  const write = (partition: number, batch: readonly GivenRecord[]) => {
    const where = { topic, partition }
    if (idempotencyKey === '') return producers.with(options).sendTogether(where, batch)
    return writeKeyed(client, where, {
      ...{ options, idempotencyKey },
      batch: timed(batch, clock.now()),
    })
  }
  const written = new Array<WrittenRecord>(records.length)
  const batches = Map.groupBy(records.keys(), (index) => choose(records[index] as GivenRecord))
  const outcomes = await Promise.allSettled(
    [...batches].map(async ([partition, indexes]) => {
      const batch = indexes.map((index) => records[index] as GivenRecord)
      const first = await write(partition, batch)
      indexes.forEach((index, at) => {
        written[index] = { partition, offset: first + BigInt(at) }
      })
    }),
  )
  const failed = outcomes.find((outcome) => outcome.status === 'rejected')
  if (failed === undefined) return { records: written }
  const isPartial = idempotencyKey === '' && outcomes.some(({ status }) => status === 'fulfilled')
  throw isPartial ? withRest(failed.reason) : failed.reason
}

/** What may pass, a client repeats by itself: not when some of the records would be written twice. */
function withRest(error: unknown): unknown {
  return NaruError.is(error) && error.isRetriable ? error.asUnknown() : error
}

function wrongField({ topic, records, idempotencyKey }: ProduceRequest): Refused | undefined {
  if (topic === '') return invalidField('topic', 'The name of the topic is missing')
  const wrong = wrongRecords(records)
  if (wrong !== undefined) return invalidField('records', wrong)
  if (Buffer.byteLength(idempotencyKey) <= keyBytesMax) return undefined
  return invalidField('idempotency_key', `The key has more than ${keyBytesMax} bytes`)
}

/** The same call goes to the same partitions again where it has an idempotency key. */
function chooser(
  { partition, idempotencyKey }: ProduceRequest,
  count: number,
  producers: SharedProducers,
): (record: GivenRecord) => number {
  if (partition !== undefined) return () => partition
  const keyless =
    idempotencyKey === ''
      ? producers.nextTurn() % count
      : partitionForKey(Buffer.from(idempotencyKey), count)
  return ({ key }) => (key === null ? keyless : partitionForKey(key, count))
}

async function writeKeyed(
  client: Client,
  where: NamedPartition,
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
    return await client.writeBatch(where, { records, acks })
  } catch (error) {
    const isOther = NaruError.is(error) && error.kafka === kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER
    if (!isOther) throw error
    const message = `The idempotency key "${idempotencyKey}" was used for another number of records just now`
    throw new NaruError('NARU_INVALID', message, { cause: error })
  }
}
