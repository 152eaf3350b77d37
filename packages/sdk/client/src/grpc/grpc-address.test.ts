import { kafkaErrors } from '@naru/model'
import { expect, it, vi } from 'vitest'
import type { Cluster } from '../cluster.ts'
import { closedError, NaruError } from '../errors.ts'
import { grpcAddresses } from './grpc-address.ts'

const name = 'naru.grpc.advertised.listeners'
const denial = { errorCode: kafkaErrors.CLUSTER_AUTHORIZATION_FAILED.code, configs: [] }
const timeout = new NaruError('NARU_TIMEOUT', 'The broker did not respond')

/** A fake cluster whose hosts `broker-1`, `broker-2`, ... advertise the given gRPC listeners. */
function clusterOf(advertised: readonly (string | typeof denial | NaruError)[]): Cluster {
  const cluster = {
    retry: (attempt: () => unknown) => attempt(),
    metadata: async () => ({ brokers: advertised.map((_, index) => ({ nodeId: index + 1 })) }),
    broker: async (nodeId: number) => ({
      address: { host: `broker-${nodeId}`, port: 9092 },
      request: async () => {
        const value = advertised[nodeId - 1]
        if (value instanceof NaruError) throw value
        return { results: [value === denial ? denial : { configs: [{ name, value }] }] }
      },
    }),
  }
  return cluster as unknown as Cluster
}

it("uses the Kafka connection's host when the advertised host is empty", async () => {
  const addresses = await Array.fromAsync(
    grpcAddresses(clusterOf(['a:1', ':9193', '', '[::1]:2', 'a:0', 'nonsense'])),
  )
  expect(addresses).toEqual([
    { host: 'a', port: 1 },
    { host: 'broker-2', port: 9193 },
    { host: '::1', port: 2 },
  ])
})

it('names the missing permission if a denial leaves no address', async () => {
  await expect(grpcAddresses(clusterOf([denial, ''])).next()).rejects.toThrow(
    /DESCRIBE_CONFIGS on the cluster.*CLUSTER_AUTHORIZATION_FAILED/,
  )
  expect(await Array.fromAsync(grpcAddresses(clusterOf([denial, 'a:1'])))).toHaveLength(1)
})

it('reports an outage, and not a missing listener, if no broker responds', async () => {
  await expect(grpcAddresses(clusterOf([timeout, timeout])).next()).rejects.toBe(timeout)
  expect(await Array.fromAsync(grpcAddresses(clusterOf([timeout, 'a:1'])))).toHaveLength(1)
  expect(await Array.fromAsync(grpcAddresses(clusterOf([timeout, ''])))).toEqual([])
})

it('does not skip a broker because the client has been closed', async () => {
  const addresses = Array.fromAsync(grpcAddresses(clusterOf(['a:1', closedError('client')])))
  await expect(addresses).rejects.toMatchObject({ code: 'NARU_CLOSED' })
})

it('asks a broker once for concurrent callers, and again for a later one', async () => {
  const cluster = clusterOf(['a:1'])
  const broker = vi.spyOn(cluster, 'broker')
  await Promise.all(Array.from({ length: 100 }, () => grpcAddresses(cluster).next()))
  expect(broker).toHaveBeenCalledTimes(1)
  await grpcAddresses(cluster).next()
  expect(broker).toHaveBeenCalledTimes(2)
})
