import { SimulatedClock } from '@naru/fakes'
import type { MetadataImage } from '@naru/metadata'
import { BrokerOperations } from '@naru/rpc/operations'
import { expect, it } from 'vitest'
import { fetchStoreRequests, storeRequestsOperation, toStoreRequests } from './store-requests.ts'

it('sums the requests of the brokers, and names those that are fenced or too old', async () => {
  const clock = new SimulatedClock()
  const nodeIds = [4, 3, 2, 1]
  const brokers = new Map(nodeIds.map((nodeId) => [nodeId, { isFenced: nodeId === 4 }]))
  const nodes = new Map<number, BrokerOperations>()
  for (const nodeId of nodeIds) {
    const operations = new BrokerOperations({
      nodeId,
      clock,
      peers: { callPeer: async (id, it) => nodes.get(id)?.dispatch(it.operation, it.payload) },
    })
    nodes.set(nodeId, operations)
    const put = { kind: 'PUT', count: nodeId, failures: 1, bytes: 10, perMonth: 100 }
    const quotas = { copy: { throttledMs: 1.5 }, fetch: { throttledMs: 50 } }
    const requests = toStoreRequests([put], quotas)
    if (nodeId !== 3) operations.register(storeRequestsOperation, async () => ({ requests }))
  }
  const metadata = { image: { brokers } as unknown as MetadataImage }
  const operations = nodes.get(1) as BrokerOperations
  expect(await fetchStoreRequests({ metadata, operations })).toEqual({
    requests: [
      { kind: 'PUT', count: 3n, failures: 2n, bytes: 20n, perMonth: 200n, throttledMs: 4n },
    ],
    uncountedBrokerIds: [3, 4],
  })
})
