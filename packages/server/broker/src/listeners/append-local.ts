import type { LocalAppend } from '@naru/client/internal'
import { isError } from '@naru/model'
import { onTopic, type RequestContext } from '@naru/pipeline'
import { apis } from '@naru/protocol'
import { type Partitions, type ProduceResult, produce } from '@naru/replicas'
import type { BrokerContext } from '../context.ts'

/**
 * Fast path for the embedded client: appends directly to partitions that this broker leads. Skipped
 * while the log is loading, which may outlast the client's timeout. The request pipeline sees
 * the write as a forwarded Produce request.
 */
export function appendLocal(
  { memory, pipeline, policy }: Pick<BrokerContext, 'memory' | 'pipeline' | 'policy'>,
  partitions: Partitions,
  context: RequestContext,
): LocalAppend {
  return ({ topic, partition }, { records, acks, timeoutMs }) => {
    // Throttling pauses a connection, and this path has none.
    if (policy.meter.hasProduceQuota(context)) return undefined
    const isAcksAll = acks === 'all'
    const replica = isAcksAll
      ? partitions.getLeader(topic, partition)
      : partitions.getTrustedLeader(topic, partition)
    if (isError(replica) || replica.leader === undefined) return undefined
    const exchange = pipeline.begin({
      protocol: 'kafka',
      api: apis.produce.name,
      context,
      requestBytes: records.length,
      actions: () => [onTopic('WRITE', topic)],
    })
    if (exchange.denial !== undefined) {
      exchange.complete('denied')
      const { code, message } = exchange.denial
      return Promise.resolve({ errorCode: code, errorMessage: message, baseOffset: -1n })
    }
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
      .then(({ error, message, baseOffset }) => {
        const response = { errorCode: error.code, errorMessage: message, baseOffset }
        exchange.complete('completed', undefined, response)
        return response
      })
      .finally(() => {
        release()
        exchange.complete('failed')
      })
  }
}
