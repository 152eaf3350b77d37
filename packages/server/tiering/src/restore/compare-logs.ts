/**
 * Lets a restore find out whether the object store has records that the disks lack. It sends a
 * partition's manifest to the assigned leader, which compares it with its log. That replica serves
 * no clients yet, because the cluster is held for the restore.
 */
import { max, min } from '@naru/base'
import { batchForTimestamp, bytesFrom, describeSegments, type RetainedSegment } from '@naru/log'
import { array, boolean, bytes, int32, int64, string, struct, tagged, uuid } from '@naru/protocol'
import { compareLog, type Manifest, manifestCodec, sharedEndOffset } from '@naru/remote-log'
import type { LocalReplica, Partitions } from '@naru/replicas'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import { toTieringError } from '../errors.ts'
import { localLogOf, readFingerprint } from '../leader/manifest-writer.ts'
import type { ClusterPorts, LogComparison } from '../ports.ts'

const comparison = struct({
  startOffset: int64,
  endOffset: int64,
  isBehind: boolean,
  sharedEndOffset: int64,
  stableEndOffset: int64,
  isPrefixExpired: tagged(0, 0, boolean, false),
})

const compareLogOperation = defineOperation({
  name: 'compareLog',
  request: struct({ topic: string, topicId: uuid, partition: int32, manifest: bytes }),
  /** Empty unless the broker is the leader, and can read its log. */
  response: struct({ logs: array(comparison) }),
  timeoutMs: 10_000,
})

type Operations = Pick<BrokerOperations, 'call' | 'register'>

export async function compareReplica(
  replica: LocalReplica,
  manifest: Manifest,
): Promise<LogComparison> {
  await replica.open()
  const local = localLogOf(replica)
  const { startOffset, endOffset } = local
  const lineage = compareLog(manifest, local, await readFingerprint(replica, manifest))
  const hasRecords = manifest.extents.length > 0
  // If the log starts after the manifest ends, nothing proves that the two belong together: after
  // another restore, the same offsets may have been given to other records.
  const hasDiverged = lineage === 'diverged' || (lineage === 'gap' && hasRecords)
  const openOffset = replica.state.producers.unstable.firstOpenOffset(startOffset)
  const stableEndOffset = max(openOffset ?? endOffset, startOffset)
  // Only finished transactions are uploaded. If one is open here, the log has lost its outcome.
  const lacksOutcome = hasRecords && stableEndOffset < manifest.endOffset
  return {
    startOffset,
    endOffset,
    isBehind: hasDiverged || lacksOutcome,
    sharedEndOffset: hasDiverged
      ? sharedEndOffset(manifest, local)
      : min(manifest.endOffset, endOffset),
    stableEndOffset,
    isPrefixExpired: await isExpiredBelow(replica, min(manifest.startOffset, endOffset)),
  }
}

/** Whether the log has records below `offset`, and its own retention allows their deletion. */
async function isExpiredBelow(replica: LocalReplica, offset: bigint) {
  const { log, deps } = replica
  if (offset <= log.logStartOffset) return false
  const { retentionBytes, retentionMs, countsFromAppend } = replica.config
  if (retentionBytes >= 0 && ((await bytesFrom(log, offset)) ?? -1) >= retentionBytes) return true
  // No coordinator serves during a restore, so any record of a queue may be an unfinished job.
  if (retentionMs < 0 || deps.queues?.()?.mayHaveQueues(replica.topicId)) return false
  const oldestMs = deps.clusterTime.expiryTimeMs() - retentionMs
  if (!Number.isFinite(oldestMs)) return false
  // Uploads cut a local segment into parts, which expire one by one, so only whole ones can tell.
  const segments = countsFromAppend ? await describeSegments(log, { countsFromAppend }) : []
  const isRecent = ({ appendedMs = -Infinity }: RetainedSegment, index: number) =>
    appendedMs >= oldestMs && (segments[index + 1]?.baseOffset ?? log.logEndOffset) <= offset
  if (segments.some(isRecent)) return false
  const timestamp = BigInt(Math.floor(oldestMs))
  const range = { from: log.logStartOffset, upTo: offset }
  return (await batchForTimestamp(log, { timestamp, ...range })) === undefined
}

export function serveLogComparisons(operations: Operations, replicas: Pick<Partitions, 'get'>) {
  operations.register(compareLogOperation, async ({ topic, topicId, partition, manifest }) => {
    const replica = replicas.get(topic, partition)
    // A replica leads only once its broker has registered, which may reveal an outdated disk.
    if (replica?.topicId !== topicId || !replica.isLeading) return { logs: [] }
    const result = await compareReplica(replica, manifestCodec.decode(manifest)).catch(
      toTieringError,
    )
    return { logs: result instanceof Error ? [] : [result] }
  })
}

/** Implements {@link ClusterPorts.compareLog}. */
export function logComparer(
  operations: Operations,
  { image }: Pick<ClusterPorts['metadata'], 'image'>,
): ClusterPorts['compareLog'] {
  return async ({ topicId, partition }, manifest): Promise<LogComparison | undefined> => {
    const { name: topic = '', partitions } = image.topicsById.get(topicId) ?? {}
    const leader = partitions?.[partition]?.leader ?? -1
    if (leader < 0) return undefined
    const request = { topic, topicId, partition, manifest: manifestCodec.encode(manifest) }
    const local = (await operations.call(leader, compareLogOperation, request))?.logs[0]
    if (!local?.isBehind || image.history?.cause !== 'store-ahead') return local
    // The disks went back in time unnoticed, so the cluster may have used leader epochs twice.
    // Equal epochs then do not prove equal records, and none of the local log counts as shared.
    return { ...local, sharedEndOffset: min(local.sharedEndOffset, local.startOffset) }
  }
}
