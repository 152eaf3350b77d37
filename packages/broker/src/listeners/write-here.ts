import type { MemoryPool } from '@naru/base'
import type { GrpcApiOptions } from '@naru/grpc-api'
import { apis } from '@naru/protocol'
import { PartitionHost, type Partitions, type ProduceResult, produce } from '@naru/services'

/**
 * For a client inside of this broker: what it writes to partitions that are led here goes straight to them. Not while a log is being loaded,
 * which may take longer than the client waits.
 */
export function writeHere(
  partitions: Partitions,
  memory: MemoryPool,
): GrpcApiOptions['cluster']['writeHere'] {
  return ({ topic, partition }, { records, acks, timeoutMs }) => {
    const isForAll = acks === 'all'
    const host = isForAll
      ? partitions.leading(topic, partition)
      : partitions.leadingAlone(topic, partition)
    if (!(host instanceof PartitionHost) || host.leader === undefined) return undefined
    // The log numbers its records in place, and the client may have to write the same elsewhere.
    const bytes = Buffer.from(records)
    const produceVersion = apis.produce.maxVersion
    const retain = () => {
      const lease = memory.charge('grpc-write', bytes.length)
      return () => lease.release()
    }
    const request = { bytes, produceVersion, acks: isForAll ? -1 : 1, timeoutMs, retain } as const
    // The copy stays in the log's queue even if the call is cancelled.
    const release = retain()
    return new Promise<ProduceResult>((resolve) => produce(host, request, resolve))
      .finally(release)
      .then(({ error, message, baseOffset }) => ({
        errorCode: error.code,
        errorMessage: message,
        baseOffset,
      }))
  }
}
