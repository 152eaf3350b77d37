import { healthyNetwork } from '@naru/fakes'
import { expect, it } from 'vitest'
import { healthyDisk, randomClusterOptions } from './cluster-options.ts'
import { SimulatedCluster } from './simulated-cluster.ts'

it('stays within the stream limit while isolated nodes search for a leader', async () => {
  const cluster = new SimulatedCluster(1, (random) => ({
    ...randomClusterOptions(random),
    voters: 5,
    observers: 15,
    electionTimeoutMs: 300,
    network: healthyNetwork,
    disk: healthyDisk,
  }))
  const { network, nodes } = cluster
  for (const node of nodes) cluster.start(node)
  await cluster.runUntil(3_000)
  const connectedStreams = network.usage.streams

  for (const from of nodes)
    for (const to of nodes) if (from !== to) network.block(from.host, to.host)
  // Long enough to reach the limit if connection attempts did not expire.
  await cluster.runUntil(15_000)
  expect(network.usage.streams).toBeGreaterThan(connectedStreams)

  network.healAll()
  await cluster.runUntil(20_000)
  expect(cluster.leader).toBeDefined()
  expect(network.usage.streams).toBeLessThanOrEqual(connectedStreams)
})
