import type { StoredRecord } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { batchesFrom } from '../consumer/consumer.ts'
import { Fetcher } from '../consumer/fetcher.ts'
import type { Fetched } from '../consumer/fetches.ts'
import { decodeWithin, type ReadBudget, unlimitedBudget } from '../consumer/read-budget.ts'
import { ReadReplicas } from '../consumer/read-replicas.ts'
import { NaruError } from '../errors.ts'
import { unlessAborted } from '../unless-aborted.ts'
import type { GroupBatch, GroupRecord } from './group-record.ts'
import type { OwnedPartitions } from './owned-partitions.ts'

export interface Delivery {
  readonly record: GroupRecord
  /** Marks the record as processed. */
  readonly end: () => void
}

export interface PollOptions {
  readonly rack?: string
  readonly isReadCommitted?: boolean
  readonly fetchMaxBytes?: number
  readonly budget?: ReadBudget
  readonly signal: AbortSignal | undefined
}

export async function* pollRecords(
  cluster: Cluster,
  owned: OwnedPartitions,
  options: PollOptions,
): AsyncGenerator<Delivery> {
  for await (const fetched of pollFetches(cluster, owned, options)) {
    for (const delivery of recordsOf(fetched, owned)) {
      yield delivery
      if (options.signal?.aborted === true) return
    }
  }
}

/** Like `pollRecords`, but yields record batches. */
export async function* pollBatches(
  cluster: Cluster,
  owned: OwnedPartitions,
  options: PollOptions,
): AsyncGenerator<GroupBatch> {
  const { budget = unlimitedBudget } = options
  for await (const fetched of pollFetches(cluster, owned, options)) {
    for await (const batch of decodeWithin(budget, fetched[1], batchesOf(fetched, owned, budget))) {
      yield batch
      if (options.signal?.aborted === true) return
    }
  }
}

/** Stops when the partition is revoked. */
function* recordsOf(
  [cursor, bytes, aborted]: Fetched,
  owned: OwnedPartitions,
): Generator<Delivery> {
  const { topic, partition } = cursor
  for (const records of batchesFrom(cursor, bytes, aborted)) {
    for (const record of records) {
      const inFlight = owned.begin(cursor, record.offset)
      if (inFlight === undefined) return
      const commit = () => owned.commitUpTo(cursor, record.offset + 1n)
      yield { record: { ...record, topic, partition, commit }, end: () => owned.end(inFlight) }
    }
  }
}

function* batchesOf(
  [cursor, bytes, aborted]: Fetched,
  owned: OwnedPartitions,
  { maxBatchBytes }: ReadBudget,
): Generator<GroupBatch> {
  const { topic, partition } = cursor
  for (const records of batchesFrom(cursor, bytes, aborted, maxBatchBytes)) {
    const next = (records.at(-1) as StoredRecord).offset + 1n
    const inFlight = owned.begin(cursor, (records[0] as StoredRecord).offset, next)
    if (inFlight === undefined) return
    const processed = (offset = next) => {
      if (offset >= next) owned.end(inFlight)
      else if (offset > inFlight.offset) inFlight.offset = offset
    }
    yield { topic, partition, records, processed }
  }
}

async function* pollFetches(
  cluster: Cluster,
  owned: OwnedPartitions,
  { rack = '', isReadCommitted = false, fetchMaxBytes, budget, signal }: PollOptions,
): AsyncGenerator<Fetched> {
  const fetcher = new Fetcher(cluster, {
    replicas: new ReadReplicas(cluster.clock),
    rack,
    isReadCommitted,
    ...(fetchMaxBytes && { fetchMaxBytes }),
    budget,
    onOutOfRange: (cursor) => owned.handleOutOfRange(cursor),
  })
  try {
    for (;;) {
      const cursors = await unlessAborted(owned.fetchable(), signal)
      if (cursors === undefined) return
      const fetched = await unlessAborted(fetcher.next(cursors).catch(emptyIfRetriable), signal)
      if (fetched === undefined) return
      yield* fetched
    }
  } finally {
    await fetcher.close()
  }
}

/** Treats a retriable error as an empty fetch, so that a broker outage does not end membership. */
function emptyIfRetriable(error: unknown): [] {
  if (NaruError.is(error) && error.isRetriable) return []
  throw error
}
