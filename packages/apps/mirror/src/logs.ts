/** Reads and compares the logs of either cluster. */

import { retry } from '@naru/async'
import { crc32c, max } from '@naru/base'
import {
  type Client,
  GapError,
  type IsolationLevel,
  type Position,
  type TopicPartition,
} from '@naru/client'
import { batchApi, readBatches, readPages, type StoredBatch } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { foregroundClock } from '@naru/platform'
import { type Record, recordsOf, type StoredRecord } from '@naru/records'
import { hasKafkaError } from './errors.ts'

export type Batch = StoredBatch

/** Offsets from `from` up to, but excluding, `to`. */
export interface Range {
  readonly from: bigint
  readonly to: bigint
}

export async function offsetOf(
  client: Client,
  { topic, partition }: TopicPartition,
  position: Position,
  isolationLevel?: IsolationLevel,
): Promise<bigint> {
  return (await client.offsets(topic, position, [partition], isolationLevel)).get(
    partition,
  ) as bigint
}

/**
 * Repeats `read` if records are deleted after it has looked up the start of a log. For example, a
 * running Kafka Streams application keeps purging its repartition topics.
 */
export function retryAfterDeletion<T>(read: () => Promise<T>): Promise<T> {
  return retry(read, {
    clock: foregroundClock,
    backoff: { initialMs: 10, maxMs: 200 },
    maxRetries: 8,
    isRetriable: (error) => hasKafkaError(error, kafkaErrors.OFFSET_OUT_OF_RANGE),
  })
}

/** The batch that contains `offset`, unless the log ends there or compaction has emptied it. */
export async function batchAt(
  client: Client,
  at: TopicPartition,
  offset: bigint,
): Promise<Batch | undefined> {
  const range = { ...at, from: offset, to: offset + 1n }
  try {
    const [batch] = await Array.fromAsync(
      readBatches(client[batchApi].logs, range, { maxBytes: 1 }),
    )
    return batch
  } catch (error) {
    if (error instanceof GapError && error.kind === 'truncated' && error.nextOffset === offset)
      return undefined
    throw error
  }
}

/** The batches with records or markers that overlap a range of offsets. Throws at a gap. */
export function batchesIn(
  client: Client,
  at: TopicPartition,
  range: Range,
): AsyncGenerator<Batch, undefined> {
  return readBatches(client[batchApi].logs, { ...at, ...range })
}

/** The committed records of a range, which must be stable. Skips deleted offsets. */
export async function* committedIn(
  client: Client,
  at: TopicPartition,
  [from, to]: readonly [number | bigint, number | bigint],
  signal?: AbortSignal,
): AsyncGenerator<StoredRecord, undefined> {
  const range = { ...at, from: BigInt(from), to: BigInt(to) }
  for await (const page of readPages(client[batchApi].logs, range, { skipsDeleted: true, signal }))
    yield* page.records
}

/** The last of {@link batchesIn}. Searches backward, in windows of growing size. */
export async function lastBatchIn(
  client: Client,
  at: TopicPartition,
  range: Range,
): Promise<Batch | undefined> {
  let last = await batchAt(client, at, range.to - 1n)
  for (let to = range.to - 1n, size = 16n; last === undefined && to > range.from; size *= 16n) {
    const from = max(range.from, to - size)
    for await (const batch of batchesIn(client, at, { from, to })) last = batch
    to = from
  }
  return last
}

/** Identifies the record or marker at `offset`. Undefined if compaction has removed it. */
export async function checksumAt(
  client: Client,
  at: TopicPartition,
  offset: bigint,
): Promise<number | undefined> {
  const batch = await batchAt(client, at, offset)
  const record = batch && recordsOf(batch.bytes).find((entry) => entry.offset === offset)
  if (batch === undefined || record === undefined) return undefined
  const { key, value, timestamp } = record
  const origin = Buffer.from(`${batch.header.producerId}/${timestamp}`)
  return crc32c(Buffer.concat([origin, key ?? Buffer.of(), value ?? Buffer.of()]))
}

export function isSameRecord(a: Record, b: Record): boolean {
  return (
    a.timestamp === b.timestamp &&
    isSameBytes(a.key, b.key) &&
    isSameBytes(a.value, b.value) &&
    a.headers.length === b.headers.length &&
    a.headers.every(
      ({ key, value }, i) => key === b.headers[i]?.key && isSameBytes(value, b.headers[i].value),
    )
  )
}

function isSameBytes(a: Buffer | null, b: Buffer | null): boolean {
  return a === null || b === null ? a === b : a.equals(b)
}
