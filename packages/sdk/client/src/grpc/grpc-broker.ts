/** Calls `naru.admin.v1` on the brokers of a cluster. */

import type { Address } from '@naru/base'
import type { MethodName, ResponseOf, ServiceName } from '@naru/proto'
import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import { grpcAddresses, noGrpcError } from './grpc-address.ts'
import type { GrpcCall } from './grpc-client.ts'

/** Fails over to the next broker only if the request was never sent. */
export function callAnyBroker<S extends ServiceName, M extends MethodName<S, 'Unary'>>(
  cluster: Cluster,
  call: Omit<GrpcCall<S, M>, 'clock' | 'timeoutMs' | 'signal'>,
): Promise<ResponseOf<S, M>> {
  return onAnyBroker(cluster, (address) => callBroker(cluster, address, call))
}

async function callBroker<S extends ServiceName, M extends MethodName<S, 'Unary'>>(
  cluster: Cluster,
  address: Address,
  call: Omit<GrpcCall<S, M>, 'clock' | 'timeoutMs' | 'signal'>,
): Promise<ResponseOf<S, M>> {
  const { callService } = await import('./grpc-client.ts')
  const { clock, security, requestTimeoutMs: timeoutMs, closed: signal } = cluster
  return cluster.grpcCalls.run(address, () =>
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

/** Calls all brokers concurrently and returns the successful responses. Rejects if all fail. */
export async function callEachBroker<S extends ServiceName, M extends MethodName<S, 'Unary'>>(
  cluster: Cluster,
  call: Omit<GrpcCall<S, M>, 'clock' | 'timeoutMs' | 'signal'>,
): Promise<ResponseOf<S, M>[]> {
  const calls: Promise<ResponseOf<S, M>>[] = []
  for await (const address of grpcAddresses(cluster)) {
    const response = callBroker(cluster, address, call)
    // The response is examined below.
    response.catch(() => {})
    calls.push(response)
  }
  const outcomes = await Promise.allSettled(calls)
  const responses = outcomes.filter((outcome) => outcome.status === 'fulfilled')
  const [failed] = outcomes.filter((outcome) => outcome.status === 'rejected')
  if (responses.length === 0) throw failed?.reason ?? noGrpcError()
  return responses.map(({ value }) => value)
}
