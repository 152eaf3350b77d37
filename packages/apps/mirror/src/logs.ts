/** Reads and compares the logs of either cluster. */

import { retry } from '@naru/async'
import { crc32c, max } from '@naru/base'
import type { Client, IsolationLevel, Position, TopicPartition } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { foregroundClock } from '@naru/platform'
import { type BatchHeader, batchesOf, type Record, readBatchHeader, recordsOf } from '@naru/records'
import { hasKafkaError } from './errors.ts'

export interface Batch {
  readonly bytes: Buffer
  readonly header: BatchHeader
}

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

/** The batch that contains `offset`, unless compaction has removed its records. */
export async function batchAt(
  client: Client,
  at: TopicPartition,
  offset: bigint,
): Promise<Batch | undefined> {
  const [bytes] = batchesOf(await client[batchApi].fetchBatches({ ...at, offset }, { maxBytes: 1 }))
  if (bytes === undefined) return undefined
  const header = readBatchHeader(bytes)
  return header.recordCount > 0 && header.baseOffset <= offset ? { bytes, header } : undefined
}

/** The batches with records or markers that overlap a range of offsets. */
export async function* batchesIn(
  client: Client,
  at: TopicPartition,
  { from, to }: Range,
): AsyncGenerator<Batch, undefined> {
  for (let offset = from; offset < to; ) {
    const requested = offset
    for (const bytes of batchesOf(await client[batchApi].fetchBatches({ ...at, offset }))) {
      const header = readBatchHeader(bytes)
      if (header.recordCount > 0 && header.baseOffset < to) yield { bytes, header }
      offset = header.lastOffset + 1n
    }
    if (offset === requested)
      throw new Error(`Partition ${at.topic}:${at.partition} returned no batch at offset ${offset}`)
  }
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
