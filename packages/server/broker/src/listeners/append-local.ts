import type { MemoryPool } from '@naru/base'
import type { GrpcApiOptions } from '@naru/grpc-api'
import { isError } from '@naru/model'
import { apis } from '@naru/protocol'
import { type Partitions, type ProduceResult, produce } from '@naru/services'

/**
 * Fast path for the embedded client: appends directly to partitions that this broker leads. Skipped
 * while the log is loading, which may outlast the client's timeout.
 */
export function appendLocal(
  partitions: Partitions,
  memory: MemoryPool,
): GrpcApiOptions['cluster']['appendLocal'] {
  return ({ topic, partition }, { records, acks, timeoutMs }) => {
    const isAcksAll = acks === 'all'
    const replica = isAcksAll
      ? partitions.getLeader(topic, partition)
      : partitions.getTrustedLeader(topic, partition)
    if (isError(replica) || replica.leader === undefined) return undefined
    // Copy: the log assigns offsets in place, and the client may retry on another broker.
    const bytes = Buffer.from(records)
    const produceVersion = apis.produce.maxVersion
    const retain = () => {
      const lease = memory.charge('grpc-write', bytes.length)
      return () => lease.release()
    }
    const request = { bytes, produceVersion, acks: isAcksAll ? -1 : 1, timeoutMs, retain } as const
    // The copy stays in the log's queue even if the call is cancelled.
    const release = retain()
    return new Promise<ProduceResult>((resolve) => produce(replica, request, resolve))
      .finally(release)
      .then(({ error, message, baseOffset }) => ({
        errorCode: error.code,
        errorMessage: message,
        baseOffset,
      }))
  }
}
