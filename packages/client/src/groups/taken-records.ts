import type { StoredRecord } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { batchesFrom, unlessAborted } from '../consumer/consumer.ts'
import { Fetcher } from '../consumer/fetcher.ts'
import type { Fetched } from '../consumer/fetches.ts'
import { decodeWithin, type ReadBudget, unlimitedBudget } from '../consumer/read-budget.ts'
import { ReadReplicas } from '../consumer/read-replicas.ts'
import { NaruError } from '../errors.ts'
import type { GroupBatch, GroupRecord } from './group-record.ts'
import type { OwnedPartitions } from './owned-partitions.ts'

export interface Taken {
  readonly record: GroupRecord
  /** To be called when it is processed. */
  readonly end: () => void
}

export interface TakeOptions {
  readonly rack?: string
  readonly isReadCommitted?: boolean
  readonly fetchBytes?: number
  readonly budget?: ReadBudget
  readonly signal: AbortSignal | undefined
}

export async function* takeRecords(
  cluster: Cluster,
  owned: OwnedPartitions,
  options: TakeOptions,
): AsyncGenerator<Taken> {
  for await (const fetched of takeFetched(cluster, owned, options)) {
    for (const taken of recordsOf(fetched, owned)) {
      yield taken
      if (options.signal?.aborted === true) return
    }
  }
}

/** The same by batches, as they were written. */
export async function* takeBatches(
  cluster: Cluster,
  owned: OwnedPartitions,
  options: TakeOptions,
): AsyncGenerator<GroupBatch> {
  const { budget = unlimitedBudget } = options
  for await (const fetched of takeFetched(cluster, owned, options)) {
    for await (const batch of decodeWithin(budget, fetched[1], batchesOf(fetched, owned))) {
      yield batch
      if (options.signal?.aborted === true) return
    }
  }
}

/** Stops when the partition is revoked. */
function* recordsOf([cursor, bytes, aborted]: Fetched, owned: OwnedPartitions): Generator<Taken> {
  const { topic, partition } = cursor
  for (const records of batchesFrom(cursor, bytes, aborted)) {
    for (const record of records) {
      const begun = owned.begin(cursor, record.offset)
      if (begun === undefined) return
      const commit = () => owned.commitUpTo(cursor, record.offset + 1n)
      yield { record: { ...record, topic, partition, commit }, end: () => owned.end(begun) }
    }
  }
}

function* batchesOf(
  [cursor, bytes, aborted]: Fetched,
  owned: OwnedPartitions,
): Generator<GroupBatch> {
  const { topic, partition } = cursor
  for (const records of batchesFrom(cursor, bytes, aborted)) {
    const next = (records.at(-1) as StoredRecord).offset + 1n
    const begun = owned.begin(cursor, (records[0] as StoredRecord).offset, next)
    if (begun === undefined) return
    const processed = (offset = next) => {
      if (offset >= next) owned.end(begun)
      else if (offset > begun.offset) begun.offset = offset
    }
    yield { topic, partition, records, processed }
  }
}

async function* takeFetched(
  cluster: Cluster,
  owned: OwnedPartitions,
  { rack = '', isReadCommitted = false, fetchBytes, budget, signal }: TakeOptions,
): AsyncGenerator<Fetched> {
  const fetcher = new Fetcher(cluster, {
    replicas: new ReadReplicas(cluster.clock),
    ...{ rack, isReadCommitted, ...(fetchBytes && { fetchBytes }) },
    budget,
    onOutOfRange: (cursor) => owned.missed(cursor),
  })
  try {
    for (;;) {
      const cursors = await unlessAborted(owned.readable(), signal)
      if (cursors === undefined) return
      const fetched = await unlessAborted(fetcher.next(cursors).catch(noneIfItMayPass), signal)
      if (fetched === undefined) return
      yield* fetched
    }
  } finally {
    await fetcher.close()
  }
}

/** Retriable errors count as no records: brokers may come back while the member is in its group. */
function noneIfItMayPass(error: unknown): [] {
  if (NaruError.is(error) && error.isRetriable) return []
  throw error
}
