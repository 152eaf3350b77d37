import { expect, it } from 'vitest'
import type { Cluster } from '../cluster.ts'
import { grpcAddresses } from './grpc-address.ts'

const name = 'naru.grpc.advertised.listeners'

/** A fake cluster whose hosts `broker-1`, `broker-2`, ... advertise the given gRPC listeners. */
function clusterOf(advertised: readonly string[]): Cluster {
  const cluster = {
    retry: (attempt: () => unknown) => attempt(),
    metadata: async () => ({ brokers: advertised.map((_, index) => ({ nodeId: index + 1 })) }),
    broker: async (nodeId: number) => ({
      address: { host: `broker-${nodeId}`, port: 9092 },
      request: async () => ({ results: [{ configs: [{ name, value: advertised[nodeId - 1] }] }] }),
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
