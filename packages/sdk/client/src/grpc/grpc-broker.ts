/** Calls `naru.admin.v1` on the brokers of a cluster. */

import type { Address } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import type { MethodName, ResponseOf, ServiceName } from '@naru/proto'
import type { Cluster } from '../cluster.ts'
import { hasKafkaError, isOutage, NaruError } from '../errors.ts'
import { grpcAddresses, noGrpcError } from './grpc-address.ts'
import type { GrpcCall } from './grpc-client.ts'

/** Fails over to the next broker only if the request was never sent. */
export async function callAnyBroker<S extends ServiceName, M extends MethodName<S, 'Unary'>>(
  cluster: Cluster,
  call: Omit<GrpcCall<S, M>, 'clock' | 'timeoutMs' | 'signal'>,
): Promise<ResponseOf<S, M>> {
  const { callService } = await import('./grpc-client.ts')
  const { clock, security, requestTimeoutMs: timeoutMs, closed: signal } = cluster
  return onAnyBroker(cluster, (address) =>
    callService(address, { ...call, clock, security, timeoutMs, signal }),
  )
}

/** Like `callAnyBroker`, for a stream that ends. Resolves early if the client is closed. */
export async function collectFromAnyBroker<
  S extends ServiceName,
  M extends MethodName<S, 'ServerStreaming'>,
>(
  cluster: Cluster,
  call: Omit<GrpcCall<S, M>, 'clock' | 'timeoutMs' | 'signal'>,
): Promise<ResponseOf<S, M>[]> {
  const { watchService } = await import('./grpc-client.ts')
  const { clock, security, requestTimeoutMs: timeoutMs, closed: signal } = cluster
  const options = { ...call, clock, security, timeoutMs, signal, onOpen: () => {} }
  return onAnyBroker(cluster, async (address) => {
    const messages: ResponseOf<S, M>[] = []
    for await (const message of watchService(address, options)) messages.push(message)
    return messages
  })
}

async function onAnyBroker<T>(
  cluster: Cluster,
  send: (address: Address) => Promise<T>,
): Promise<T> {
  let lastError: NaruError | undefined
  for await (const address of grpcAddresses(cluster)) {
    try {
      return await send(address)
    } catch (error) {
      const isUnsent = NaruError.is(error, 'NARU_UNREACHABLE') && error.outcome === 'not-applied'
      if (!isUnsent) throw error
      lastError = error
    }
  }
  throw lastError ?? noGrpcError()
}

/**
 * Calls all brokers concurrently, and returns the responses of those that are available and have
 * the method. Rejects if there are none, or if a call fails for another reason.
 */
export async function callEachBroker<S extends ServiceName, M extends MethodName<S, 'Unary'>>(
  cluster: Cluster,
  call: Omit<GrpcCall<S, M>, 'clock' | 'timeoutMs' | 'signal'>,
): Promise<ResponseOf<S, M>[]> {
  const { callService } = await import('./grpc-client.ts')
  const { clock, security, requestTimeoutMs: timeoutMs, closed: signal } = cluster
  const calls: Promise<ResponseOf<S, M>>[] = []
  for await (const address of grpcAddresses(cluster)) {
    const response = callService(address, { ...call, clock, security, timeoutMs, signal })
    // The response is examined below.
    response.catch(() => {})
    calls.push(response)
  }
  const outcomes = await Promise.allSettled(calls)
  const responses = outcomes.filter((outcome) => outcome.status === 'fulfilled')
  const errors = outcomes.flatMap((outcome) =>
    outcome.status === 'rejected' ? outcome.reason : [],
  )
  for (const error of errors) if (!isBrokerMissing(error)) throw error
  if (responses.length === 0) throw errors[0] ?? noGrpcError()
  return responses.map(({ value }) => value)
}

/** A throttled call is retriable too, but its broker is healthy, and must not be left out. */
function isBrokerMissing(error: unknown): boolean {
  if (hasKafkaError(error, kafkaErrors.THROTTLING_QUOTA_EXCEEDED)) return false
  return isOutage(error) || NaruError.is(error, 'NARU_UNSUPPORTED')
}
