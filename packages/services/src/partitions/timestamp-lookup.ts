/** Records by their time, in the log of one partition. */
import { batchAt, batchForTimestamp, offsetOfMaxTimestamp } from '@naru/log'
import type { KafkaError } from '@naru/model'
import {
  contentWithin,
  readBatchHeader,
  TimestampSearch,
  type TimestampTarget,
} from '@naru/records'
import { maxInlineBytes } from './batch-streamer.ts'
import type { PartitionHost } from './partition-host.ts'

export interface FoundOffset {
  readonly offset: bigint
  readonly timestamp: bigint
  readonly leaderEpoch: number
}

const notFound: FoundOffset = { offset: -1n, timestamp: -1n, leaderEpoch: -1 }

/** The first record at or after a timestamp that is not deleted and not beyond `upTo`. */
export async function offsetForTimestamp(
  host: PartitionHost,
  timestamp: bigint,
  upTo: bigint,
): Promise<FoundOffset> {
  const { log } = host
  let from = log.logStartOffset
  for (;;) {
    const batch = await batchForTimestamp(log, { timestamp, from, upTo })
    if (batch === undefined) return notFound
    const found = await search(host, batch, { timestamp, offset: from })
    if (found !== notFound) return found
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
  return batch === undefined ? notFound : search(host, batch, 'newest')
}

async function search(
  { around: { streamer } }: PartitionHost,
  batch: Buffer,
  target: TimestampTarget,
): Promise<FoundOffset> {
  if (streamer.slicer.shouldYield()) await streamer.slicer.yield()
  const header = readBatchHeader(batch)
  const lookup = new TimestampSearch(header, target)
  const content = contentWithin(batch, header, maxInlineBytes)
  if (content === undefined) await streamer.scan(batch, lookup.scanner)
  else lookup.scanner.end(content)
  const { found } = lookup
  return found === undefined ? notFound : { ...found, leaderEpoch: header.leaderEpoch }
}
