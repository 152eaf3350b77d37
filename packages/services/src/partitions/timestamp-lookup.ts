/** Records by their time, in the log of one partition. */
import { batchAt, batchForTimestamp, offsetOfMaxTimestamp } from '@naru/log'
import type { KafkaError } from '@naru/model'
import { firstRecordSince, newestRecord, readBatchHeader, type StoredRecord } from '@naru/records'
import type { PartitionHost } from './partition-host.ts'

export interface FoundOffset {
  readonly offset: bigint
  readonly timestamp: bigint
  readonly leaderEpoch: number
}

const notFound: FoundOffset = { offset: -1n, timestamp: -1n, leaderEpoch: -1 }

/** The first record at or after a timestamp that is not deleted and not beyond `upTo`. */
export async function offsetForTimestamp(
  { log }: PartitionHost,
  timestamp: bigint,
  upTo: bigint,
): Promise<FoundOffset> {
  let from = log.logStartOffset
  for (;;) {
    const batch = await batchForTimestamp(log, { timestamp, from, upTo })
    if (batch === undefined) return notFound
    const record = firstRecordSince(batch, { timestamp, offset: from })
    if (record !== undefined) return foundIn(batch, record)
    // The log begins within that batch, behind the record that it was found for.
    from = readBatchHeader(batch).lastOffset + 1n
  }
}

/** The record with the largest timestamp of all that were appended before the call (KIP-734). */
export async function offsetForMaxTimestamp(
  host: PartitionHost,
  timeoutMs: number,
): Promise<FoundOffset> {
  const newest = await offsetOfMaxTimestamp(host.log)
  if (newest === undefined) return notFound
  // It may still be on its way to the disks.
  const endOffset = host.log.logEndOffset
  const failed = await new Promise<KafkaError | undefined>((resolve) =>
    host.whenAcknowledged(endOffset, { acks: -1, timeoutMs }, resolve),
  )
  const batch = failed === undefined ? await batchAt(host.log, newest) : undefined
  const record = batch === undefined ? undefined : newestRecord(batch)
  return batch === undefined || record === undefined ? notFound : foundIn(batch, record)
}

function foundIn(batch: Buffer, { offset, timestamp }: StoredRecord): FoundOffset {
  return { offset, timestamp, leaderEpoch: readBatchHeader(batch).leaderEpoch }
}
