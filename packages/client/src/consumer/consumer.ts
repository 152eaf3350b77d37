/** Reads partitions as an async iterator, which fetches only when the loop asks for more. */
import { clamp } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import {
  batchesOf,
  isCrcValid,
  readBatchHeader,
  recordChunksOf,
  type StoredRecord,
} from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { refusedBy } from '../errors.ts'
import { offsetBounds, type Position, resolvePosition } from '../offsets.ts'
import { type NamedPartition, partitionText } from '../partition-views.ts'
import { type AbortedTransaction, AbortedTransactions } from './aborted-transactions.ts'
import { Fetcher } from './fetcher.ts'
import type { Cursor } from './fetches.ts'
import { decodeWithin, type ReadBudget, unlimitedBudget } from './read-budget.ts'
import { ReadReplicas } from './read-replicas.ts'

/** A batch with more records is delivered in parts, which bounds the time to decode each. */
const maxDecodedRecords = 16_384
/** How long a broker may wait for records of a quiet topic. A broker that hangs is noticed this much later. */
const waitMsMax = 4_000

export interface ConsumedRecord extends StoredRecord {
  readonly topic: string
  readonly partition: number
}

export interface ConsumeOptions {
  /** A position in all partitions, or an offset in each. */
  readonly from: Position | Map<number, bigint>
  /** Default: all partitions of the topic. */
  readonly partitions?: readonly number[]
  /** Stop at the end that each partition has now. */
  readonly untilEnd?: boolean
  /** Stops before this position, and at the present end of each partition. */
  readonly until?: Position
  /** Ends the loop at once. */
  readonly signal?: AbortSignal
  readonly isReadCommitted?: boolean
  /** Limit for one answer. Up to two answers of each broker are kept in memory. Default: 16 MiB. */
  readonly fetchBytes?: number
  /** Bounds memory across readers. Default: unlimited. */
  readonly budget?: ReadBudget
  /** The reader's rack, in terms of `broker.rack`: a cluster may then let it read from the nearest replica (KIP-392). */
  readonly rack?: string
  /** How long a follower is read from before the leader is asked again, in milliseconds. Default: five minutes. */
  readonly replicaMaxAgeMs?: number
}

/** Records of one partition, in order. */
export interface ConsumedBatch extends NamedPartition {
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

/** The same by batches, as they were written. */
export async function* consumeBatches(
  cluster: Cluster,
  topic: string,
  options: ConsumeOptions,
): AsyncGenerator<ConsumedBatch> {
  const { signal, rack = '', isReadCommitted = false, budget = unlimitedBudget } = options
  const replicas = new ReadReplicas(cluster.clock, options.replicaMaxAgeMs)
  const cursors = await unlessAborted(cursorsOf(cluster, topic, options), signal)
  if (cursors === undefined) return
  const limits = options.fetchBytes === undefined ? {} : { fetchBytes: options.fetchBytes }
  const fetcher = new Fetcher(cluster, {
    replicas,
    rack,
    isReadCommitted,
    waitMsMax,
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
    const open = cursors.filter(({ offset, end }) => end === undefined || offset < end)
    if (open.length === 0) return
    const fetched = await unlessAborted(fetcher.next(open), signal)
    if (fetched === undefined) return
    for (const [cursor, bytes, aborted] of fetched) {
      const { topic, partition } = cursor
      const batches = batchesFrom(cursor, bytes, aborted).map((records) => ({
        topic,
        partition,
        records,
      }))
      yield* decodeWithin(budget, bytes, batches)
    }
  }
}

/** The result of `work`, or undefined as soon as the signal is given. */
export function unlessAborted<T>(
  work: Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T | undefined> {
  if (signal === undefined) return work
  return new Promise((resolve, reject) => {
    const stop = () => resolve(undefined)
    if (signal.aborted) stop()
    signal.addEventListener('abort', stop, { once: true })
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', stop))
  })
}

async function cursorsOf(
  cluster: Cluster,
  topic: string,
  options: ConsumeOptions,
): Promise<Cursor[]> {
  const all = (await cluster.topic(topic)).partitions.map(({ partition }) => partition)
  const { partitions = all, isReadCommitted } = options
  const where = { topic, partitions, isReadCommitted }
  const from =
    options.from instanceof Map ? options.from : await resolvePosition(cluster, where, options.from)
  if (options.untilEnd !== true && options.until === undefined) {
    return [...from].map(([partition, offset]) => ({ topic, partition, offset, end: undefined }))
  }
  const bounds = await offsetBounds(cluster, where)
  const until = await resolvePosition(cluster, where, options.until ?? 'latest')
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
): Generator<StoredRecord[]> {
  const transactions = new AbortedTransactions(aborted)
  for (const batch of batchesOf(bytes)) {
    if (!isCrcValid(batch, 0, batch.length)) {
      const what = `read ${partitionText(cursor)} at offset ${cursor.offset}`
      throw refusedBy(kafkaErrors.CORRUPT_MESSAGE, what, { message: 'invalid record batch CRC' })
    }
    const header = readBatchHeader(batch)
    const range = { fromOffset: cursor.offset, maxRecords: maxDecodedRecords }
    for (const records of transactions.accept(header) ? recordChunksOf(batch, header, range) : []) {
      const wanted = wantedOf(cursor, records)
      if (wanted.length > 0) yield wanted
    }
    cursor.offset = header.lastOffset + 1n
  }
}

function wantedOf({ offset, end }: Cursor, records: readonly StoredRecord[]): StoredRecord[] {
  return records.filter(
    (record) => record.offset >= offset && (end === undefined || record.offset < end),
  )
}
