/** Offset lookup by timestamp within a partition. */
import { max, min } from '@naru/base'
import { batchAt, batchForTimestamp, offsetOfMaxTimestamp } from '@naru/log'
import { isError, type KafkaError, type Result } from '@naru/model'
import {
  DecompressionLimitError,
  readBatchHeader,
  TimestampSearch,
  type TimestampTarget,
} from '@naru/records'
import { scanBatch, unreadableBatch } from './batch-streamer.ts'
import type { LocalReplica } from './local-replica.ts'
import type { RemoteSearch } from './remote-log.ts'
import {
  isRemoteOffset,
  logStartOffsetOf,
  manifestUnknown,
  unknownOffset,
} from './tiered-offsets.ts'

export interface TimestampAndOffset {
  readonly offset: bigint
  readonly timestamp: bigint
  readonly leaderEpoch: number
}

const notFound: TimestampAndOffset = { offset: -1n, timestamp: -1n, leaderEpoch: -1 }

/** The first record at or after a timestamp that is not deleted and not beyond `upTo`. */
export async function offsetForTimestamp(
  replica: LocalReplica,
  timestamp: bigint,
  upTo: bigint,
  principal?: string,
): Promise<Result<TimestampAndOffset>> {
  const { log } = replica
  let from = replica.isTiered ? logStartOffsetOf(replica) : log.logStartOffset
  if (from === unknownOffset) return manifestUnknown(replica)
  for (;;) {
    const { logStartOffset: localStartOffset } = log
    const isRemote = isRemoteOffset(replica, from)
    const request = { timestamp, from, upTo: isRemote ? min(upTo, localStartOffset) : upTo }
    const batch = isRemote
      ? await searchRemoteLog(replica, { ...request, isNewest: false, principal })
      : await batchForTimestamp(log, request)
    if (isError(batch)) return batch
    // Local retention has deleted records that the search may have missed.
    if (!isRemote && isRemoteOffset(replica, from)) continue
    if (batch === undefined) {
      if (!isRemote) return notFound
      from = localStartOffset
      continue
    }
    const result = await search(replica, batch, { timestamp, offset: from })
    if (result !== notFound) return result
    // The matching record of this batch is below the log start offset.
    from = readBatchHeader(batch).lastOffset + 1n
  }
}

/** The record with the largest timestamp of all that were appended before the call (KIP-734). */
export async function offsetForMaxTimestamp(
  replica: LocalReplica,
  timeoutMs: number,
  principal?: string,
): Promise<Result<TimestampAndOffset>> {
  const { logStartOffset: upTo } = replica.log
  const local = await newestLocalRecord(replica, timeoutMs)
  if (!replica.isTiered || isError(local)) return local
  if (replica.log.logStartOffset !== upTo)
    return offsetForMaxTimestamp(replica, timeoutMs, principal)
  const from = logStartOffsetOf(replica)
  if (from === unknownOffset) return manifestUnknown(replica)
  if (from >= upTo) return local
  const timestamp = max(0n, local.timestamp)
  const batch = await searchRemoteLog(replica, { timestamp, from, upTo, isNewest: true, principal })
  if (isError(batch)) return batch
  return batch === undefined ? local : search(replica, batch, 'newest')
}

function searchRemoteLog(replica: LocalReplica, request: RemoteSearch) {
  return replica.remoteLog?.reader.search(request) ?? manifestUnknown(replica)
}

async function newestLocalRecord(
  replica: LocalReplica,
  timeoutMs: number,
): Promise<Result<TimestampAndOffset>> {
  const newest = await offsetOfMaxTimestamp(replica.log)
  if (newest === undefined) return notFound
  // The record may not be committed yet.
  const endOffset = replica.log.logEndOffset
  const error = await new Promise<KafkaError | undefined>((resolve) =>
    replica.whenAcknowledged(endOffset, { acks: -1, timeoutMs }, resolve),
  )
  // Otherwise an older record of the remote log would pass for the newest.
  if (error !== undefined && replica.isTiered) return error
  const batch = error === undefined ? await batchAt(replica.log, newest) : undefined
  return batch === undefined ? notFound : search(replica, batch, 'newest')
}

async function search(
  replica: LocalReplica,
  batch: Buffer,
  target: TimestampTarget,
): Promise<Result<TimestampAndOffset>> {
  const header = readBatchHeader(batch)
  const lookup = new TimestampSearch(header, target)
  try {
    await scanBatch(replica, batch, lookup.scanner)
  } catch (error) {
    if (!(error instanceof DecompressionLimitError)) throw error
    return unreadableBatch(header, error)
  }
  const { match } = lookup
  return match === undefined ? notFound : { ...match, leaderEpoch: header.leaderEpoch }
}
