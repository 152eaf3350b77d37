/** Asks the leader of a partition how its log relates to a manifest, while it may not lead. */
import { max, min } from '@naru/base'
import { batchForTimestamp, bytesFrom } from '@naru/log'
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
  // Neither can continue the other across a gap, which a later history may have cut and refilled.
  const hasDiverged = lineage === 'diverged' || (lineage === 'gap' && hasRecords)
  const openOffset = replica.state.producers.unstable.firstOpenOffset(startOffset)
  const stableEndOffset = max(openOffset ?? endOffset, startOffset)
  // Only decided records are uploaded, so the store has an outcome that the log lacks.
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
  const { retentionBytes, retentionMs } = replica.config
  if (retentionBytes >= 0 && ((await bytesFrom(log, offset)) ?? -1) >= retentionBytes) return true
  // No coordinator serves during a restore, so any record of a queue may be an unfinished job.
  if (retentionMs < 0 || deps.queues?.()?.mayHaveQueues(replica.topicId)) return false
  const timestamp = BigInt(Math.floor(deps.clock.now() - retentionMs))
  const range = { from: log.logStartOffset, upTo: offset }
  return (await batchForTimestamp(log, { timestamp, ...range })) === undefined
}

export function serveLogComparisons(operations: Operations, replicas: Pick<Partitions, 'get'>) {
  operations.register(compareLogOperation, async ({ topic, topicId, partition, manifest }) => {
    const replica = replicas.get(topic, partition)
    // Until its broker has registered, a replica does not lead, and may yet prove to be restored.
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
    // Undeclared snapshots use leader epochs again, so equal epochs do not prove equal records.
    return { ...local, sharedEndOffset: min(local.sharedEndOffset, local.startOffset) }
  }
}
