/** Reads of a led partition that may begin below its local log. */
import type { ReadRequest } from '@naru/log'
import { isError, kafkaErrors, type Result } from '@naru/model'
import { endOffsetOf } from '@naru/records'
import type { LocalReplica } from '../partitions/local-replica.ts'
import type { RemoteClient } from '../partitions/remote-log.ts'
import { isRemoteOffset } from '../partitions/tiered-offsets.ts'
import {
  abortedAmong,
  dropEmptyBatches,
  hasRecords,
  readRecords,
  readStableRecords,
  type StableRecords,
} from './readable-records.ts'

export interface ClientRead extends ReadRequest {
  readonly isReadCommitted: boolean
  readonly client: RemoteClient
}

/**
 * Like {@link readStableRecords} or {@link readRecords}, at any offset of the partition. Never
 * waits for the bucket: it resolves with undefined, and the replica wakes its watchers later.
 */
export async function readAvailableRecords(
  replica: LocalReplica,
  request: ClientRead,
): Promise<Result<StableRecords> | undefined> {
  const { log, state, remoteLog } = replica
  let { offset } = request
  /** Returned if the records after it are not at hand, so that the consumer still advances. */
  let emptyBatch: StableRecords | undefined
  while (isRemoteOffset(replica, offset)) {
    if (remoteLog === undefined) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    const result = remoteLog.reader.poll({ ...request, offset }, request.client)
    if (result === undefined || isError(result)) return emptyBatch ?? result
    const records = dropEmptyBatches(result.records)
    const abortedTransactions = request.isReadCommitted ? abortedAmong(records, result.aborted) : []
    offset = endOffsetOf(records) ?? request.upTo
    if (hasRecords(records) || offset >= request.upTo) return { records, abortedTransactions }
    emptyBatch = { records, abortedTransactions }
  }
  const source = replica.leaderReplica ?? log
  const local = offset === request.offset ? request : { ...request, offset }
  return request.isReadCommitted
    ? readStableRecords(log, state.aborted, local, source)
    : { records: await readRecords(source, local), abortedTransactions: [] }
}

/**
 * Like `Log.read`, at any offset of the partition, for occasional reads. Waits for the bucket for a
 * bounded time. The result may be empty if the offset has left the local log during the read.
 */
export function readBatchesAt(
  replica: LocalReplica,
  request: ReadRequest,
): Promise<Result<Buffer>> {
  if (!isRemoteOffset(replica, request.offset)) return replica.log.read(request)
  const reader = replica.remoteLog?.reader
  return reader?.read(request) ?? Promise.resolve(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
}
