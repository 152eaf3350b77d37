import type { ClusterState } from '@naru/monitoring'
import { expect, it } from 'vitest'
import { healthOf } from './health.ts'

const leading = { leader: 1, voters: [], observers: [], impairedVoters: [] }

/** Each list is the replicas of a partition on a cluster of three brokers. 4 is being added. */
function health(down: number[], assignments: number[][], quorum: object = leading) {
  const brokers = [1, 2, 3].map((nodeId) => {
    const isFenced = down.includes(nodeId)
    return { nodeId, isFenced, state: isFenced ? 'fenced' : 'alive' } as const
  })
  const partitions = assignments.map((replicas, partition) => {
    const adding = replicas.filter((nodeId) => nodeId === 4)
    const isr = replicas.filter((nodeId) => ![...down, ...adding].includes(nodeId))
    return { partition, replicas, isr, adding, leader: isr[0] ?? -1 }
  })
  const state = { cluster: { brokers }, topics: [{ name: 'orders', partitions }], quorum, nowMs: 0 }
  return Object.values(healthOf(state as unknown as ClusterState, brokers)).join(': ')
}

it('summarizes the health in one sentence', () => {
  expect(health([], [[1, 2]])).toBe('healthy: 3 brokers alive, 1 partition, every replica in sync.')
  expect(
    health(
      [2],
      [
        [1, 2],
        [2, 3],
      ],
    ),
  ).toBe('degraded: Broker 2 is down; 2 of 2 partitions are under-replicated.')
  expect(health([2, 3], [[1], [2, 3]])).toBe(
    'critical: Brokers 2 and 3 are down; 1 of 2 partitions is offline.',
  )
  expect(health([], [[1]], { reason: 'no response', isFailure: true })).toMatch(
    'critical: The quorum is unavailable (no response)',
  )
})

it('is unknown if a check is denied, unless another one fails', () => {
  const denied = { reason: 'cannot check the quorum', isFailure: false, isDenied: true }
  expect(health([], [[1]], denied)).toBe(
    'unknown: No fault found: 3 brokers alive, 1 partition online. Cannot check the quorum.',
  )
  expect(health([2], [[1]], denied)).toBe('degraded: Broker 2 is down.')
})

it('does not count a replica that a reassignment is adding', () => {
  expect(
    health(
      [2],
      [
        [1, 4],
        [1, 2],
      ],
    ),
  ).toContain('1 of 2 partitions is under-replicated')
})
