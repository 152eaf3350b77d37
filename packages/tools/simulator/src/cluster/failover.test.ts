// Times are virtual, so they show which timers and how many round trips a failover waits for.

import { healthyNetwork } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import { healthyDisk, randomClusterOptions } from './cluster-options.ts'
import { SimulatedCluster } from './simulated-cluster.ts'

interface Size {
  readonly voters: number
  readonly observers: number
}

/** Kills a node of a healthy cluster, and returns the time until all others know it as fenced. */
async function failoverMs(seed: number, size: Size, role: 'controller' | 'follower') {
  const cluster = new SimulatedCluster(seed, (random) => ({
    ...randomClusterOptions(random),
    ...size,
    electionTimeoutMs: 600,
    olderVersionFraction: 0,
    logLimits: {},
    network: healthyNetwork,
    disk: healthyDisk,
  }))
  const { clock, nodes, random } = cluster
  for (const node of nodes) cluster.start(node)
  await cluster.runUntil(3_000 + random.below(200))
  const isController = role === 'controller'
  const { node } = random.pick(cluster.ready.filter(({ isLeader }) => isLeader === isController))
  const fencings = () =>
    cluster.ready.map(({ runtime }) => runtime?.image.brokers.get(node.id)?.isFenced)
  expect(fencings()).toEqual(nodes.map(() => false))
  const killedMs = clock.monotonic()
  cluster.kill(node, { isPowerLost: false })
  await cluster.runUntil(killedMs + 5_000, () => fencings().every(Boolean))
  return clock.monotonic() - killedMs
}

describe.each<Size>([
  { voters: 3, observers: 0 },
  { voters: 3, observers: 3 },
  { voters: 5, observers: 2 },
])('with $voters voters and $observers observers', (size) => {
  it.each([1, 2, 3, 4, 5, 6])(
    "a controller's exit waits for no further timer (seed %i)",
    async (seed) => {
      // With one seed, the sockets of both processes take equally long to close.
      const followerMs = await failoverMs(seed, size, 'follower')
      const controllerMs = await failoverMs(seed, size, 'controller')
      expect(controllerMs).toBeLessThan(followerMs + 10)
    },
  )
})
