/** Consumes partitions as an async iterator, with fetching driven by the caller. */

import { clamp } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import {
  type BatchHeader,
  batchesOf,
  DecompressionLimitError,
  isCrcValid,
  readBatchHeader,
  recordChunksOf,
  type StoredRecord,
} from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { brokerError } from '../errors.ts'
import { offsetBounds, type Position, resolvePosition } from '../offsets.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { unlessAborted } from '../unless-aborted.ts'
import { type AbortedTransaction, AbortedTransactions } from './aborted-transactions.ts'
import { Fetcher } from './fetcher.ts'
import type { Cursor } from './fetches.ts'
import { decodeWithin, type ReadBudget, unlimitedBudget } from './read-budget.ts'
import { ReadReplicas } from './read-replicas.ts'

/** A batch with more records is delivered in parts, which bounds the time to decode each. */
const maxDecodedRecords = 16_384
/** Maximum fetch wait on an idle topic. Detection of a hung broker is delayed by this much. */
const maxIdleWaitMs = 4_000

export interface ConsumedRecord extends StoredRecord {
  readonly topic: string
  readonly partition: number
}

export interface ConsumeOptions {
  /** One start position for all partitions, or an offset per partition. */
  readonly from: Position | Map<number, bigint>
  /** Default: all partitions of the topic. */
  readonly partitions?: readonly number[]
  /** Stops at the current end offset of each partition. */
  readonly untilEnd?: boolean
  /** Stops before this position, or at the current end offset if that comes first. */
  readonly until?: Position
  /** Ends the iteration immediately when aborted. */
  readonly signal?: AbortSignal
  readonly isReadCommitted?: boolean
  /** `fetch.max.bytes`. Up to two responses per broker are buffered. Default: 16 MiB. */
  readonly fetchMaxBytes?: number
  /** Bounds memory across readers. Default: unlimited. */
  readonly budget?: ReadBudget
  /** `client.rack`. Allows fetching from the closest replica (KIP-392). */
  readonly rack?: string
  /** Time after which a preferred read replica expires. Default: 5 minutes. */
  readonly replicaMaxAgeMs?: number
}

/** Records of one partition, in order. */
export interface ConsumedBatch extends TopicPartition {
  readonly records: readonly StoredRecord[]
}

export async function* consume(
  cluster: Cluster,
  topic: string,
  options: ConsumeOptions,
): AsyncGenerator<ConsumedRecord> {
  for await (const { partition, records } of consumeBatches(cluster, topic, options)) {
    for (const record of records) {
      if (options.signal?.aborted === true) return
      yield { ...record, topic, partition }
    }
  }
}

/** Like `consume`, but yields record batches. */
export async function* consumeBatches(
  cluster: Cluster,
  topic: string,
  options: ConsumeOptions,
): AsyncGenerator<ConsumedBatch> {
  const { signal, rack = '', isReadCommitted = false, budget = unlimitedBudget } = options
  const replicas = new ReadReplicas(cluster.clock, options.replicaMaxAgeMs)
  const cursors = await unlessAborted(createCursors(cluster, topic, options), signal)
  if (cursors === undefined) return
  const limits = options.fetchMaxBytes === undefined ? {} : { fetchMaxBytes: options.fetchMaxBytes }
  const fetcher = new Fetcher(cluster, {
    replicas,
    rack,
    isReadCommitted,
    maxIdleWaitMs,
    budget,
    ...limits,
  })
  try {
    yield* readAll(fetcher, cursors, budget, signal)
  } finally {
    await fetcher.close()
  }
}

async function* readAll(
  fetcher: Fetcher,
  cursors: readonly Cursor[],
  budget: ReadBudget,
  signal: AbortSignal | undefined,
): AsyncGenerator<ConsumedBatch> {
  for (;;) {
    const active = cursors.filter(({ offset, end }) => end === undefined || offset < end)
    if (active.length === 0) return
    const fetched = await unlessAborted(fetcher.next(active), signal)
    if (fetched === undefined) return
    for (const [cursor, bytes, aborted] of fetched) {
      const { topic, partition } = cursor
      const batches = batchesFrom(cursor, bytes, aborted, budget.maxBatchBytes).map((records) => ({
        topic,
        partition,
        records,
      }))
      yield* decodeWithin(budget, bytes, batches)
    }
  }
}

async function createCursors(
  cluster: Cluster,
  topic: string,
  options: ConsumeOptions,
): Promise<Cursor[]> {
  const all = (await cluster.topic(topic)).partitions.map(({ partition }) => partition)
  const { partitions = all, isReadCommitted } = options
  const target = { topic, partitions, isReadCommitted }
  const from =
    options.from instanceof Map
      ? options.from
      : await resolvePosition(cluster, target, options.from)
  if (options.untilEnd !== true && options.until === undefined) {
    return [...from].map(([partition, offset]) => ({ topic, partition, offset, end: undefined }))
  }
  const bounds = await offsetBounds(cluster, target)
  const until = await resolvePosition(cluster, target, options.until ?? 'latest')
  return [...bounds].map(([partition, { start, end }]) => {
    const offset = from.get(partition) ?? start
    const last = clamp(until.get(partition) ?? end, start, end)
    return {
      topic,
      partition,
      end: last,
      offset: options.until === undefined ? offset : clamp(offset, start, last),
    }
  })
}

/**
 * Decodes fetched records from the cursor on, batch by batch, and moves the cursor past each.
 * Throws CORRUPT_MESSAGE at a batch with an invalid CRC, leaving the cursor before it.
 */
export function* batchesFrom(
  cursor: Cursor,
  bytes: Buffer,
  aborted: readonly AbortedTransaction[],
  maxBatchBytes?: number,
): Generator<StoredRecord[]> {
  const transactions = new AbortedTransactions(aborted)
  for (const batch of batchesOf(bytes)) {
    if (!isCrcValid(batch, 0, batch.length)) {
      const operation = `read ${formatPartition(cursor)} at offset ${cursor.offset}`
      throw brokerError(kafkaErrors.CORRUPT_MESSAGE, operation, {
        message: 'invalid record batch CRC',
      })
    }
    const header = readBatchHeader(batch)
    if (transactions.accept(header)) yield* recordsFrom(cursor, batch, header, maxBatchBytes)
    cursor.offset = header.lastOffset + 1n
  }
}

function* recordsFrom(
  cursor: Cursor,
  batch: Buffer,
  header: BatchHeader,
  maxBytes: number | undefined,
): Generator<StoredRecord[]> {
  const range = { fromOffset: cursor.offset, maxRecords: maxDecodedRecords, maxBytes }
  try {
    for (const records of recordChunksOf(batch, header, range)) {
      const inRange = filterToRange(cursor, records)
      if (inRange.length > 0) yield inRange
    }
  } catch (error) {
    if (!(error instanceof DecompressionLimitError)) throw error
    const operation = `read ${formatPartition(cursor)} at offset ${cursor.offset}`
    const message = `${error.message}; the next batch starts at offset ${header.lastOffset + 1n}`
    throw brokerError(kafkaErrors.MESSAGE_TOO_LARGE, operation, { message })
  }
}

function filterToRange({ offset, end }: Cursor, records: readonly StoredRecord[]): StoredRecord[] {
  return records.filter(
    (record) => record.offset >= offset && (end === undefined || record.offset < end),
  )
}
